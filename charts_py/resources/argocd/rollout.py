"""Roll out a change to one region at a time with Argo CD sync waves.

One rollout Application creates the Applications of all regions, and pins them to the same commit. Argo CD
starts a sync wave when the previous wave has been Healthy once. `order_policy.py` checks all earlier waves.

An ApplicationSet's RollingSync is not used, because each of its Applications discovers a new commit
independently, so a region can start before the regions ahead of it. RollingSync also disables auto-sync, and
with it self-heal.

A failed rollout retries without limit. When a fix arrives, the mutating policy `end-superseded` terminates
the sync. Without the mutating policies, or if a user started the sync, each attempt fetches the newest commit
instead.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from itertools import repeat
from typing import TYPE_CHECKING, Any, Final

from charts_py.contract import labels
from charts_py.contract.accessors import mapping, text
from charts_py.contract.argocd import records, releases
from charts_py.contract.manifest import Manifest
from charts_py.resources.argocd.projects import git_source

if TYPE_CHECKING:
    from charts_py.contract.settings.delivery import ArgoCd

DIRECTORY: Final = "rollouts"
"""The directory under `argocd/` for rollouts. Each rollout has its own subdirectory, because Argo CD reads
every Jsonnet file in a directory.
"""

FILE: Final = "applications.jsonnet"

COMMIT_LENGTH: Final = 40
"""The length of a full SHA-1 commit hash, which is the form that Argo CD passes to the rollout."""

PINNED_ANNOTATIONS: Final = {"argocd.argoproj.io/manifest-generate-paths": "."}
"""Lets Argo CD reuse the manifests of a pinned Application if a commit leaves its directory unchanged.

A rollout must be rendered for each commit. An Application that follows a branch would treat a commit that
arrives during a sync as already attempted, so a fix for a failed sync would never start.
"""

IGNORE_REFRESH: Final = {
    "group": "argoproj.io",
    "kind": "Application",
    "jqPathExpressions": [f'.metadata.annotations."{labels.REFRESH}"'],
}
"""The `ignoreDifferences` entry of a rollout that refreshes its regions. Argo CD removes the annotation."""

_WITH_RELEASES: Final = f"""\
local resolve(fields, key) =
  if std.get(fields, key, "") in releases then {{[key]: releases[fields[key]]}} else {{}};
local withReleases(application) = application + {{
  metadata+: {{annotations+: resolve(application.metadata.annotations, "{labels.AFTER_RELEASE}")}},
  spec+: {{source+: resolve(application.spec.source, "name")}},
}};
"""


def refreshes_regions(argocd: ArgoCd) -> bool:
    """Return whether each attempt of a rollout makes Argo CD compare the regions without its cache.

    That shows whether a soaking region is reachable. Without the mutating policies, it also repeats a failed
    comparison.
    """
    return argocd.soak_seconds > 0 or not argocd.has_mutating_policies


def directory(environment: str, layer: str) -> str:
    return f"{DIRECTORY}/{environment}/{layer}"


def release_reference(environment: str) -> str:
    """Return the text that the rollout's program replaces with the ID of the layer's release there."""
    return f"release of {environment}"


def first_wave(regions: Collection[str], previous_waves: Mapping[str, int]) -> int:
    """Return the sync wave of the first region, given the wave of each region in earlier commits.

    Argo CD prunes Applications in the waves that they had. The rollout starts after those waves, because the
    old and the new Application of a renamed region would otherwise revert each other's changes.
    """
    remaining = [wave for region, wave in previous_waves.items() if region in regions]
    after_removed = [wave + 1 for region, wave in previous_waves.items() if region not in regions]
    return max([min(remaining, default=0), *after_removed])


def group_regions(argocd: ArgoCd, regions: Sequence[str]) -> list[list[str]]:
    """Return the regions of each wave. Lost regions are left out, so they never fill the first wave."""
    remaining = [region for region in regions if region not in argocd.lost_regions]
    sizes = iter(argocd.wave_sizes) if argocd.wave_sizes else repeat(1)
    groups = []
    while remaining:
        size = next(sizes, len(remaining))
        groups.append(remaining[:size])
        del remaining[:size]
    return groups


def region_waves(argocd: ArgoCd, regions: Sequence[str], previous_waves: Mapping[str, int]) -> dict[str, int]:
    """Return the sync wave of each region. Lost regions share the last wave, for which no sync waits."""
    first = first_wave(regions, previous_waves)
    groups = group_regions(argocd, regions) if argocd.region_by_region else []
    waves = dict.fromkeys(regions, first + len(groups))
    for wave, group in enumerate(groups, start=first):
        waves |= dict.fromkeys(group, wave)
    return waves


def source(argocd: ArgoCd, path: str) -> dict[str, Any]:
    """Return the `source` of a rollout Application, which evaluates the Jsonnet file in `path`."""
    # Argo CD substitutes the commit that it is rolling out.
    commit = {"name": "commit", "value": "$ARGOCD_APP_REVISION"}
    return git_source(argocd, path, {"jsonnet": {"tlas": [commit]}})


def to_jsonnet(applications: Sequence[Manifest]) -> str:
    """Return a Jsonnet function that takes a commit and returns these Applications, pinned to that commit.

    Argo CD evaluates Jsonnet natively. Shared fields are written once, so that changing a setting for many
    regions changes one line. An Application with an override keeps its own commit.
    """
    pinned = "std.mergePatch(common, region) + {spec+: {source+: {targetRevision: commit}}}"
    if any("targetRevision" in mapping(application, "spec", "source") for application in applications):
        pinned = "std.mergePatch({spec: {source: {targetRevision: commit}}}, std.mergePatch(common, region))"

    definitions = _release_definitions(applications)
    if definitions:
        pinned = f"withReleases({pinned})"

    common = _common(applications)
    differences = [_without(application, common) for application in applications]
    is_record = text(common, "kind") == records.KIND
    subject = "The record of the rollout" if is_record else "One Application per region, in rollout order"
    return (
        f"// {subject}.\n"
        f"local common = {_json(common)};\n"
        f"local regions = {_json(differences)};\n"
        f"{definitions}"
        "function(commit) [\n"
        f"  {pinned}\n"
        "  for region in regions\n"
        "]\n"
    )


def _release_definitions(applications: Sequence[Manifest]) -> str:
    """Return the Jsonnet function that resolves each `release_reference`, or "" if there is none."""
    if not any(text(application, "spec", "source", "name") for application in applications):
        return ""

    own_labels = mapping(applications[0], "metadata", "labels")
    layer = "/".join(text(own_labels, key) for key in (labels.PART, labels.CHART) if key in own_labels)
    environments = {
        text(application, "metadata", "labels", key)
        for application in applications
        for key in (labels.ENVIRONMENT, labels.AFTER)
    }
    to_rollouts = "../" * (layer.count("/") + 2)
    imports = ""
    for name in sorted(environments - {""}):
        path = f"{to_rollouts}{name}/{layer}/{releases.FILE}"
        imports += f"  {_json(release_reference(name))}: import {_json(path)},\n"
    return f"local releases = {{\n{imports}}};\n{_WITH_RELEASES}"


def from_jsonnet(program: str) -> list[Manifest]:
    """Parse the output of `to_jsonnet`, or return []. Only overridden Applications have a commit."""
    try:
        common, regions = (
            json.JSONDecoder().raw_decode(program.partition(f"local {name} = ")[2])[0]
            for name in ("common", "regions")
        )
        return [_with(common, region) for region in regions]
    except ValueError:
        return []


def _json(value: Any) -> str:
    return json.dumps(value, indent=2, ensure_ascii=False)


def _common(values: Sequence[dict[str, Any]]) -> dict[str, Any]:
    """Return the fields, at any depth, that are equal in all `values`. A list is compared as one value."""
    first, *others = values
    shared: dict[str, Any] = {}
    for key, value in first.items():
        other_values = [other.get(key) for other in others]
        if all(each == value for each in other_values):
            shared[key] = value
        elif isinstance(value, dict) and all(isinstance(each, dict) for each in other_values):
            shared[key] = _common([value, *(each for each in other_values if isinstance(each, dict))])
    return {key: value for key, value in shared.items() if value != {}}


def _without(value: dict[str, Any], common: dict[str, Any]) -> dict[str, Any]:
    return {
        key: _without(entry, common[key]) if key in common and isinstance(entry, dict) else entry
        for key, entry in value.items()
        if key not in common or common[key] != entry
    }


def _with(common: Mapping[str, Any], difference: dict[str, Any]) -> dict[str, Any]:
    """Return the value from which `_without` made `difference`."""
    merged = dict(common)
    for key, entry in difference.items():
        merged[key] = _with(mapping(common, key), entry) if isinstance(entry, dict) else entry
    return merged
