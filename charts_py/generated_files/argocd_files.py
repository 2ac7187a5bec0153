"""Read the Applications and AppProjects from one version of the files under `argocd/`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, text, value_at
from charts_py.contract.argocd import objects as argo
from charts_py.contract.manifest import Manifest
from charts_py.contract.repository import ARGOCD, GENERATED, INSTALL
from charts_py.inputs.documents import parse_objects
from charts_py.resources.argocd import rollout
from charts_py.resources.argocd.deployed import HUB, Deployed, DeployedApplication
from charts_py.resources.argocd.projects import Destination, Grants
from charts_py.validation.application_sets.generators import expand_application_set
from charts_py.validation.application_sets.templates import UnsupportedApplicationSetError

_HUB_DIRECTORIES: Final = ("applicationsets", rollout.DIRECTORY, INSTALL)
_MIN_REGION_PATH_DEPTH: Final = 4
"""The minimum number of segments in the path of a file for a region's own Argo CD."""


def is_argocd_file(path: str) -> bool:
    """Return whether a file of the fleet repository can define Applications or AppProjects."""
    return path.startswith(f"{ARGOCD}/") and path.endswith((".yaml", rollout.FILE))


def instance_of(path: str) -> str:
    """Return the Argo CD that a file under `argocd/` belongs to: `HUB`, or `ENVIRONMENT/REGION`."""
    segments = path.split("/")
    if len(segments) < _MIN_REGION_PATH_DEPTH or segments[1] in _HUB_DIRECTORIES:
        return HUB
    return "/".join(segments[1:3])


def parse_deployed(files: Mapping[str, bytes]) -> Deployed:
    """Return what these files deploy. A file that cannot be read, as after a merge conflict, is skipped."""
    applications, add_ons, projects = {}, {}, {}
    for path, content in files.items():
        instance = instance_of(path)
        for manifest in _objects(path, content):
            name = text(manifest, "metadata", "name")
            if manifest.get("kind") == "AppProject":
                projects[instance, name] = Grants.of_project(mapping(manifest, "spec"))
                continue
            object_labels = mapping(manifest, "metadata", "labels")
            if labels.REGION not in object_labels or argo.is_skipped(manifest):
                continue
            application = _application(instance, manifest, in_rollout=path.endswith(rollout.FILE))
            if object_labels.get(labels.PART) == names.ADD_ONS:
                add_ons[name] = application
                continue
            # The path in Git starts with `argocd.folder`.
            region = f"{GENERATED}/{object_labels.get(labels.ENVIRONMENT)}/{object_labels[labels.REGION]}/"
            _, found, layer = text(manifest, "spec", "source", "path").rpartition(region)
            if found:
                applications[region + layer] = application
    return Deployed(applications=applications, add_ons=add_ons, projects=projects)


def _objects(path: str, content: bytes) -> Iterator[Mapping[str, Any]]:
    """Yield the objects in a file. An ApplicationSet is replaced by the Applications that it generates."""
    manifests: list[Manifest]
    if path.endswith(rollout.FILE):
        manifests = rollout.from_jsonnet(content.decode(errors="replace"))
    else:
        manifests = list((parse_objects(content) or {}).values())
    for manifest in manifests:
        if value_at(manifest, "kind") == "ApplicationSet":
            with suppress(UnsupportedApplicationSetError):
                yield from expand_application_set(manifest)
        elif isinstance(manifest, dict):
            yield manifest


def _application(instance: str, manifest: Mapping[str, Any], *, in_rollout: bool) -> DeployedApplication:
    spec = mapping(manifest, "spec")
    wave = text(manifest, "metadata", "annotations", labels.SYNC_WAVE)
    return DeployedApplication(
        name=text(manifest, "metadata", "name"),
        instance=instance,
        project=text(spec, "project"),
        destination=Destination.of(mapping(spec, "destination")),
        namespace=text(spec, "destination", "namespace"),
        is_emptied=value_at(spec, "syncPolicy", "automated", "allowEmpty") is True,
        prunes_removed=labels.PRUNES_REMOVED in mapping(manifest, "metadata", "annotations"),
        rollout_wave=int(wave) if in_rollout and wave.isdecimal() else None,
        handovers=frozenset(argo.annotation_values(manifest, labels.HANDOVER)),
    )
