"""Read the generated files under `argocd/` that belong to one Argo CD."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract import labels, names, path_checks
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import ARGOCD, INSTALL
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.read import read_fleet
from charts_py.generated_files.argocd_files import argocd_objects, instance_of, is_argocd_file
from charts_py.output.ownership import has_header
from charts_py.resources.argocd.deployed import HUB


@dataclass(frozen=True, kw_only=True)
class HubFiles:
    instance: str
    """`HUB`, or `ENVIRONMENT/REGION` for a region's own Argo CD."""
    namespace: str
    required_version: tuple[int, ...]
    settings: Manifest
    """The ConfigMap `argocd-cm` with NovaCron's keys."""
    policies: list[Manifest]
    """The admission policies and their bindings."""
    definitions: Sequence[Manifest] = ()
    """The CRD that tells the rollouts that the hub has these policies."""
    roots: Mapping[str, list[Manifest]]
    """The root Application of each layer and its AppProject."""
    applications: list[Manifest]
    """Every Application, including those that Argo CD creates."""
    paths: Mapping[str, str]
    """The file that defines each Application, by the Application's name."""
    fleet: Sequence[Environment]

    @property
    def has_mutating_policies(self) -> bool:
        return any(policy["kind"].startswith("Mutating") for policy in self.policies)

    def command(self, name: str) -> str:
        """Return the `novacron` command line that addresses this Argo CD."""
        return f"novacron {name}" if self.instance == HUB else f"novacron {name} {self.instance}"


def read_hub_files(root: Path, region: str = "") -> HubFiles:
    """Return the files of the fleet's hub, or those of the Argo CD that `region` runs itself."""
    instance = _select_instance(root, region)
    roots = {}
    for file in sorted(path_checks.glob(_directory(root, instance), f"{names.PRODUCT}-*.yaml")):
        objects = _read(root, file)
        for manifest in objects:
            if layer := text(manifest, "metadata", "labels", labels.PART):
                roots[layer] = objects

    applications = []
    paths = {}
    for path, application in _applications_with_paths(root, instance):
        applications.append(application)
        paths[application["metadata"]["name"]] = path

    namespace = text(applications[0], "metadata", "namespace") if applications else ""
    installed = []
    for file in sorted(path_checks.glob(root / ARGOCD / INSTALL, "*.yaml")):
        installed += _read(root, file)
    settings = [each for each in installed if text(each, "metadata", "namespace") == namespace]
    if not roots or not settings:
        raise UserError(f"{root / ARGOCD} is incomplete; run `novacron synth`")

    fleet = read_fleet(root / "fleet")
    return HubFiles(
        instance=instance,
        namespace=namespace,
        required_version=_required_version(fleet, applications),
        settings=settings[0],
        policies=[each for each in installed if "Admission" in each["kind"]],
        definitions=[each for each in installed if each["kind"] == "CustomResourceDefinition"],
        roots=roots,
        applications=applications,
        paths=paths,
        fleet=fleet,
    )


def read_applications(root: Path, region: str = "") -> list[Manifest]:
    """Return `HubFiles.applications`, without reading the fleet files."""
    return [application for _, application in _applications_with_paths(root, _select_instance(root, region))]


def _directory(root: Path, instance: str) -> Path:
    return root / ARGOCD if instance == HUB else root / ARGOCD / instance


def _applications_with_paths(root: Path, instance: str) -> Iterator[tuple[str, Manifest]]:
    for file in sorted(path_checks.rglob(_directory(root, instance), "*")):
        path = file.relative_to(root).as_posix()
        is_installed = file.is_relative_to(root / ARGOCD / INSTALL)
        if is_argocd_file(path) and instance_of(path) == instance and not is_installed:
            for manifest in _read(root, file):
                yield from ((path, application) for application in _applications_of(manifest))


def _required_version(fleet: Sequence[Environment], applications: list[Manifest]) -> tuple[int, ...]:
    synced = {text(each, "metadata", "labels", labels.ENVIRONMENT) for each in applications}
    versions = [each.argocd.required_version for each in fleet if each.name in synced]
    return max(versions, default=ArgoCd().required_version)


def parse_applications(path: str, content: bytes) -> list[Manifest]:
    """Return the Applications that a version of a generated file defines, or none if it is invalid."""
    applications = []
    for manifest in (argocd_objects(path, content) or {}).values():
        applications += _applications_of(manifest)
    return applications


def _applications_of(manifest: Manifest) -> list[Manifest]:
    """Return a generated Application itself, or the regions' Applications that an ApplicationSet creates."""
    if not text(manifest, "metadata", "labels", labels.PART):
        return []
    if manifest["kind"] == "Application":
        # The previous owner of an Application keeps a skipped copy, which has no override.
        annotations = mapping(manifest, "metadata", "annotations")
        is_copy = labels.HOOK in annotations and labels.HELD_BY not in annotations
        return [] if is_copy else [manifest]
    if not text(manifest, "spec", "template", "metadata", "labels", labels.REGION):
        return []

    applications = []
    for generator in mappings(manifest, "spec", "generators"):
        for element in mappings(generator, "list", "elements"):
            template = json.dumps(mapping(generator, "list", "template") or manifest["spec"]["template"])
            for key, value in element.items():
                template = template.replace("{{." + key + "}}", value)
            application = {
                "apiVersion": manifest["apiVersion"],
                "kind": "Application",
                **json.loads(template),
            }
            application["metadata"]["namespace"] = manifest["metadata"]["namespace"]
            applications.append(application)
    return applications


def find_instances(root: Path) -> set[str]:
    """Return each Argo CD that has a root Application: `HUB`, or `ENVIRONMENT/REGION`."""
    instances = set()
    for pattern in (f"{ARGOCD}/{names.PRODUCT}-*.yaml", f"{ARGOCD}/*/*/{names.PRODUCT}-*.yaml"):
        instances |= {
            instance_of(file.relative_to(root).as_posix()) for file in path_checks.glob(root, pattern)
        }
    return instances


def _select_instance(root: Path, region: str) -> str:
    instances = find_instances(root)
    if not instances:
        raise UserError(
            f"{root / ARGOCD} has no root Application. In the fleet repository, set argocd.mode and "
            "argocd.repoURL, and run `novacron synth`"
        )
    if not region and HUB in instances:
        return HUB

    regions = sorted(instances - {HUB})
    matching = [each for each in regions if region in ("", each, each.partition("/")[2])]
    if len(matching) == 1:
        return matching[0]
    if not regions:
        raise UserError(f"one Argo CD syncs all regions of this fleet; omit {region}")
    raise UserError(f"specify a region that has its own Argo CD, one of: {', '.join(regions)}")


def _read(root: Path, file: Path) -> list[Manifest]:
    # Git can check files out with CRLF line endings.
    content = file.read_bytes().replace(b"\r\n", b"\n")
    objects = argocd_objects(file.relative_to(root).as_posix(), content)
    if objects is None and not has_header(content):
        return []  # Hand-written Applications can share the directory, with files such as a kustomization.
    if objects is None or (not objects and file.suffix == ".jsonnet"):
        raise UserError(f"{file} cannot be parsed; run `novacron synth`")
    return list(objects.values())
