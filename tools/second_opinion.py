"""kubeconform over the published tree: a second opinion, beside the validator that a run itself uses.

`make check` runs it. It takes the same schemas, reads the files as kubectl will, and skips none.
"""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Final

import yaml

from charts_py.contract.repository import ARGOCD, GENERATED, SCHEMAS, TOOLS
from charts_py.fleet.read import read_sources
from charts_py.tree.schemas.catalog import Catalog, minor_version
from charts_py.tree.schemas.structural import GroupVersionKind, SchemaError, schemas_from_crd

ROOT: Final = Path(__file__).parents[1]
_SCHEMA_LOCATION: Final = "{{.Group}}/{{.ResourceKind}}_{{.ResourceAPIVersion}}.json"
"""Where kubeconform looks for a schema. `GroupVersionKind.schema_path` fills it in."""


def main(root: Path = ROOT) -> int:
    """1 if kubeconform refuses a published object, or didn't see all of them."""
    checked, rejected = 0, {}
    for version, directories in _directories_by_version(root).items():
        manifests = {
            file: [each for each in yaml.load_all(file.read_bytes(), yaml.CSafeLoader) if each]
            for directory in directories
            for file in directory.rglob("*.yaml")
        }
        errors = find_invalid_files(
            directories, (each for objects in manifests.values() for each in objects), version
        )
        checked += sum(map(len, manifests.values()))
        rejected |= errors
    for file, message in sorted(rejected.items()):
        print(f"{file}: {message}")
    print(f"kubeconform: {checked} objects, {len(rejected)} refused")
    return 1 if rejected else 0


def find_invalid_files(
    paths: Iterable[Path], manifests: Iterable[Mapping[str, Any]], kubernetes: str
) -> dict[str, str]:
    """What kubeconform says of each file below `paths` that it refuses. `manifests` are the objects in them.

    Raises ValueError if it didn't answer for every object.
    """
    objects = list(manifests)
    with tempfile.TemporaryDirectory(prefix="novacron-schemas-") as directory:
        write_schemas(Path(directory), objects, kubernetes)
        program = os.environ.get("NOVACRON_KUBECONFORM") or str(ROOT / TOOLS / "kubeconform")
        command = [program, "-strict", "-summary", "-output", "json", "-n", "2"]
        result = subprocess.run(
            [*command, "-schema-location", f"{directory}/{_SCHEMA_LOCATION}", *paths],
            capture_output=True,
            text=True,
            check=False,
        )
    if not result.stdout:
        raise ValueError(f"kubeconform gave no report: {result.stderr}")
    report = json.loads(result.stdout)
    reported = report["summary"]["valid"] + len(report["resources"])
    if reported != len(objects) or report["summary"]["skipped"]:
        raise ValueError(f"kubeconform answered for {reported} of {len(objects)} objects")
    return {each["filename"]: each["msg"] for each in report["resources"]}


def write_schemas(directory: Path, manifests: Iterable[Mapping[str, Any]], kubernetes: str) -> None:
    """The schema of each kind in `manifests`, where kubeconform looks for it."""
    catalog, installed, kinds = Catalog(kubernetes, ROOT / SCHEMAS), {}, set()
    for manifest in manifests:
        kinds.add(GroupVersionKind.from_manifest(manifest))
        if manifest["kind"] == "CustomResourceDefinition":
            with contextlib.suppress(SchemaError):
                installed |= schemas_from_crd(manifest)
    for gvk in kinds:
        path = directory / gvk.schema_path
        path.parent.mkdir(exist_ok=True)
        path.write_text(json.dumps(catalog.schema(gvk, installed)))


def _directories_by_version(root: Path) -> dict[str, list[Path]]:
    """The published folders by the version of Kubernetes that runs them."""
    regions = [region for source in read_sources(root / "fleet") for region in source.environment.regions]
    by_version: dict[str, list[Path]] = {minor_version(regions[0].kubernetes): [root / ARGOCD]}
    for region in regions:
        by_version.setdefault(minor_version(region.kubernetes), []).append(root / GENERATED / region.path)
    return by_version


if __name__ == "__main__":
    sys.exit(main())
