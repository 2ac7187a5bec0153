"""Load the upstream CRDs of third-party kinds, so that a real API server can validate our objects."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from fnmatch import fnmatch
from pathlib import Path
from typing import Any

import yaml

from tests.harness.kubectl import CommandError, run
from tests.harness.toolchain import tool_source

_GROUP = re.compile(r"^ {2}group: (\S+)$", re.MULTILINE)

MODULES = Path(__file__).with_name("crds.json")


@dataclass(frozen=True, kw_only=True)
class CrdSet:
    """CustomResourceDefinitions, and a description of their source for the run's summary."""

    source: str
    objects: dict[str, dict[str, Any]]
    """Keyed by name, for example `certificates.cert-manager.io`."""

    def in_groups(self, groups: Collection[str]) -> list[dict[str, Any]]:
        return [crd for crd in self.objects.values() if crd["spec"]["group"] in groups]


def load_third_party_crds(groups: Collection[str], *, mirror: Path | None, go: Path | None) -> CrdSet:
    """Load the CRDs of the given API groups from a directory of upstream release files or from Go modules.

    Args:
        groups: API groups to load.
        mirror: Directory of `*.yaml` release files. If None, use the Go modules that `crds.json` pins, which
            are downloaded once.
        go: Go binary that downloads the modules.

    Raises:
        LookupError: The source has no CRD for one of the groups.
    """
    if mirror:
        source, texts = f"files in {mirror}", _read_files(sorted(mirror.glob("*.yaml")))
    else:
        source, texts = "upstream Go modules", _read_go_modules(groups, go)
    objects = {crd["metadata"]["name"]: crd for text in texts for crd in _parse_crds(text, groups)}
    missing = sorted(set(groups) - {crd["spec"]["group"] for crd in objects.values()})
    if missing:
        raise LookupError(
            f"no CustomResourceDefinition of {', '.join(missing)} in {source}; specify a CRD directory "
            "with --crds or NOVACRON_CRDS"
        )
    return CrdSet(source=source, objects=objects)


def external_secrets_crds() -> list[dict[str, Any]]:
    """Return the CRDs of the tests' External Secrets, which is older than the add-on."""
    bundle = (tool_source("external-secrets") / "deploy/crds/bundle.yaml").read_text()
    crds = list(_parse_crds(bundle, {"external-secrets.io", "generators.external-secrets.io"}))
    for crd in crds:
        # NovaCron uses only the stored version, so nothing needs the conversion webhook.
        crd["spec"].pop("conversion", None)
    return crds


def available_groups(groups: Collection[str], *, mirror: Path | None) -> set[str]:
    """Return the subset of `groups` that has CRDs in `mirror` or, without a mirror, a pin in `crds.json`."""
    if mirror:
        available = {
            name for text in _read_files(sorted(mirror.glob("*.yaml"))) for name in _GROUP.findall(text)
        }
        return set(groups) & available
    patterns = [pattern for module in json.loads(MODULES.read_text()) for pattern in module["groups"]]
    return {group for group in groups if any(fnmatch(group, pattern) for pattern in patterns)}


def mirror_directory(option: str | None) -> Path | None:
    """Return the CRD directory from `--crds` or `NOVACRON_CRDS`, or None if neither is set."""
    configured = option or os.environ.get("NOVACRON_CRDS")
    if not configured:
        return None
    directory = Path(configured)
    if not directory.is_dir():
        raise NotADirectoryError(f"--crds: {directory} is not a directory")
    return directory


def _read_files(paths: list[Path]) -> Iterator[str]:
    for path in paths:
        yield path.read_text() if path.suffix != ".go" else _kubevirt_crds(path.read_text())


def _kubevirt_crds(source: str) -> str:
    """Build KubeVirt's CRDs from the schemas in its Go source, as KubeVirt's operator does at run time."""
    crds = []
    for kind, group, version_name, has_status in (
        ("VirtualMachine", "kubevirt.io", "v1", True),
        ("VirtualMachineInstance", "kubevirt.io", "v1", False),
        ("VirtualMachineBackup", "backup.kubevirt.io", "v1alpha1", True),
        ("VirtualMachineBackupTracker", "backup.kubevirt.io", "v1alpha1", True),
    ):
        singular = kind.lower()
        schema = re.search(rf'^\t"{singular}": `(.*?)`,$', source, re.MULTILINE | re.DOTALL)
        assert schema, f"KubeVirt has no schema of {kind}"
        version = {
            "name": version_name,
            "served": True,
            "storage": True,
            "schema": yaml.load(schema[1], _Loader),
        }
        names = {"kind": kind, "plural": f"{singular}s", "singular": singular}
        crds.append(
            {
                "apiVersion": "apiextensions.k8s.io/v1",
                "kind": "CustomResourceDefinition",
                "metadata": {"name": f"{singular}s.{group}"},
                "spec": {
                    "group": group,
                    "names": names,
                    "scope": "Namespaced",
                    "versions": [version | ({"subresources": {"status": {}}} if has_status else {})],
                },
            }
        )
    return yaml.safe_dump_all(crds)


def _read_go_modules(groups: Collection[str], go: Path | None) -> Iterator[str]:
    for module in json.loads(MODULES.read_text()):
        if any(fnmatch(group, pattern) for group in groups for pattern in module["groups"]):
            yield from _read_files(sorted(module_directory(module["path"], go).glob(module["files"])))


def module_directory(path: str, go: Path | None) -> Path:
    """Return the source directory of a Go module that `crds.json` pins. Download the module if necessary."""
    if go is None:
        raise LookupError("third-party CRDs come from Go modules, but Go is not installed; see --crds")
    module = next(module for module in json.loads(MODULES.read_text()) if module["path"] == path)
    module_version = f"{module['path']}@{module['version']}"
    try:
        download = json.loads(
            run(
                [go, "mod", "download", "-json", module_version],
                environment={"GOTOOLCHAIN": "local"},
                cwd=Path("/"),
            )
        )
    except CommandError as error:
        raise LookupError(
            f"{module_version} could not be downloaded; check the network or GOPROXY, or supply "
            f"CRDs with --crds\n{error}"
        ) from None
    if download["Sum"] != module["sum"]:
        raise LookupError(f"{module_version} is not what {MODULES.name} pins: {download['Sum']}")
    return Path(download["Dir"])


def _parse_crds(text: str, groups: Collection[str]) -> Iterator[dict[str, Any]]:
    # Release files contain megabytes of schemas for other groups. Filtering before parsing saves most of the
    # time.
    for document in re.split(r"^---\s*$", text, flags=re.MULTILINE):
        if "kind: CustomResourceDefinition" not in document:
            continue
        group = _GROUP.search(document)
        if group is None or group[1] in groups:
            crd = yaml.load(document, Loader=_Loader)
            if crd["spec"]["group"] in groups:
                yield crd


class _Loader(getattr(yaml, "CSafeLoader", yaml.SafeLoader)):  # type: ignore[misc]  # chosen at run time
    """Parses a bare `=` as a string. Some CRDs use it as an enum value."""


_Loader.add_constructor("tag:yaml.org,2002:value", lambda _, node: node.value)
