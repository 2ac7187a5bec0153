"""Read the Applications and AppProjects from one version of the files under `argocd/`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache
from typing import Any, Final

from charts_py.application_sets.generators import expand_application_set
from charts_py.application_sets.templates import UnsupportedApplicationSetError
from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, text, texts, value_at
from charts_py.contract.argocd import records
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.argocd.objects import annotation_values, is_skipped
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.repository import ARGOCD, GENERATED, INSTALL
from charts_py.inputs.documents import parse_objects
from charts_py.resources.argocd import handover, rollout
from charts_py.resources.argocd.deployed import HUB, Deployed, DeployedApplication
from charts_py.resources.argocd.projects import API_VERSION, Destination, Grants

_HUB_DIRECTORIES: Final = ("applicationsets", rollout.DIRECTORY, INSTALL)
_PROGRAMS: Final = "|".join(map(re.escape, (rollout.FILE, records.FILE)))
_ROLLOUT_FILE: Final = re.compile(rf"{ARGOCD}/{rollout.DIRECTORY}/[^/]+/.+/(?:{_PROGRAMS})")
_ADD_ON_ROLLOUT_FILE: Final = re.compile(rf"{ARGOCD}/{rollout.DIRECTORY}/[^/]+/{names.ADD_ONS}/[^/]+")
_MIN_REGION_PATH_DEPTH: Final = 4
"""The minimum number of segments in the path of a file for a region's own Argo CD."""


def is_argocd_file(path: str) -> bool:
    """Return whether a file of the fleet repository can define Applications or AppProjects."""
    return path.startswith(f"{ARGOCD}/") and path.endswith((".yaml", rollout.FILE))


def is_rollout_file(path: str) -> bool:
    return _ROLLOUT_FILE.fullmatch(path) is not None


def is_in_rollout(path: str) -> bool:
    """Return whether a file has regions' Applications that a rollout or the parent of add-ons creates."""
    return is_rollout_file(path) or _ADD_ON_ROLLOUT_FILE.fullmatch(path) is not None


def instance_of(path: str) -> str:
    """Return the Argo CD that a file under `argocd/` belongs to: `HUB`, or `ENVIRONMENT/REGION`."""
    segments = path.split("/")
    if len(segments) < _MIN_REGION_PATH_DEPTH or segments[1] in _HUB_DIRECTORIES:
        return HUB
    return "/".join(segments[1:3])


def parse_deployed(files: Mapping[str, bytes]) -> Deployed:
    """Return what these files deploy. A file that cannot be read, as after a merge conflict, is skipped."""
    parsed = [_parse_file(path, content) for path, content in files.items()]
    return Deployed(
        applications={key: value for each in parsed for key, value in each.applications.items()},
        add_ons={key: value for each in parsed for key, value in each.add_ons.items()},
        projects={key: value for each in parsed for key, value in each.projects.items()},
        chart_repositories=frozenset(url for each in parsed for url in each.chart_repositories),
    )


@lru_cache(maxsize=1 << 14)
def _parse_file(path: str, content: bytes) -> Deployed:
    """Return what one file deploys. The result is cached, because versions share most files."""
    applications, add_ons, projects = {}, {}, {}
    repositories: frozenset[str] = frozenset()
    instance = instance_of(path)
    for manifest in (argocd_objects(path, content) or {}).values():
        name = text(manifest, "metadata", "name")
        if manifest.get("kind") == "AppProject":
            projects[instance, name] = Grants.of_project(manifest)
            if (instance, name) == (HUB, names.argocd_application(names.ADD_ONS)):
                urls = texts(manifest, "spec", "sourceRepos")
                repositories = frozenset(url for url in urls if "*" not in url)
            continue
        if manifest.get("kind") != "Application":
            continue
        object_labels = mapping(manifest, "metadata", "labels")
        if labels.REGION not in object_labels:
            continue
        application = _application(instance, manifest, in_rollout=is_in_rollout(path))
        if object_labels.get(labels.PART) == names.ADD_ONS:
            add_ons[name] = application
            continue
        # The path in Git starts with `argocd.folder`.
        region = f"{GENERATED}/{object_labels.get(labels.ENVIRONMENT)}/{object_labels[labels.REGION]}/"
        _, found, layer = text(manifest, "spec", "source", "path").rpartition(region)
        if found:
            applications[region + layer] = application
    return Deployed(
        applications=applications, add_ons=add_ons, projects=projects, chart_repositories=repositories
    )


def argocd_objects(path: str, content: bytes | None) -> Mapping[ObjectId, Manifest] | None:
    """Return the objects in a file, with the Applications that its rollout or ApplicationSets generate.

    Returns None if a YAML file is invalid.
    """
    if is_rollout_file(path):
        return _rollout_applications(content or b"")
    written = parse_objects(content)
    if written is None:
        return None
    objects = {identity: manifest for identity, manifest in written.items() if not is_skipped(manifest)}
    for owner, manifest in written.items():
        if owner.kind == "ApplicationSet":
            unowned = handover.unowned_applications(manifest)
            with suppress(UnsupportedApplicationSetError):
                for generated in expand_application_set(manifest):
                    if text(generated, "metadata", "name") in unowned:
                        continue
                    metadata = {**generated["metadata"], "namespace": owner.namespace}
                    application = {"apiVersion": API_VERSION, "kind": "Application", **generated}
                    application["metadata"] = metadata
                    objects[replace(owner, kind="Application", name=text(metadata, "name"))] = application
    return objects


def _rollout_applications(content: bytes) -> dict[ObjectId, Manifest]:
    try:
        applications = rollout.from_jsonnet(content.decode(errors="replace"))
        return {ObjectId.of(application): application for application in applications}
    except AttributeError, KeyError, TypeError, RecursionError:
        return {}


def _application(instance: str, manifest: Mapping[str, Any], *, in_rollout: bool) -> DeployedApplication:
    spec = mapping(manifest, "spec")
    annotations = mapping(manifest, "metadata", "annotations")
    wave = text(annotations, labels.REGULAR_WAVE) or text(annotations, labels.SYNC_WAVE)
    return DeployedApplication(
        name=text(manifest, "metadata", "name"),
        instance=instance,
        project=text(spec, "project"),
        destination=Destination.of(mapping(spec, "destination")),
        namespace=text(spec, "destination", "namespace"),
        is_emptied=value_at(spec, "syncPolicy", "automated", "allowEmpty") is True,
        prunes_removed=labels.PRUNES_REMOVED in annotations,
        rollout_wave=int(wave) if in_rollout and wave.isdecimal() else None,
        handovers=frozenset(annotation_values(manifest, labels.HANDOVER)),
        override=text(annotations, labels.OVERRIDE) or None,
        held_by=frozenset(annotation_values(manifest, labels.HELD_BY)),
        definition=ArgoApplication(manifest=dict(manifest)),
    )
