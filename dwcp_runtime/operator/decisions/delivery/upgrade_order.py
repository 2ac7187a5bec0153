"""Decide the order of an upgrade: across regions, and across a region's workloads."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest, ObjectId
from dwcp_runtime.operator.decisions.delivery.changes import LiveObject

WORKLOAD_ORDER: Final = ((names.CONSENSUS,), (names.DWCP, names.DWCP_STORE), (names.API,))
"""Groups of workloads in upgrade order. The workloads in one group are upgraded together."""

_KINDS: Final = {
    names.CONSENSUS: "StatefulSet",
    names.DWCP: "DaemonSet",
    names.DWCP_STORE: "StatefulSet",
    names.API: "Deployment",
}


@dataclass(frozen=True, kw_only=True)
class UpgradeStep:
    """The current stage of one region's upgrade."""

    versions: Mapping[str, str]
    """The version that each workload should have now, by name. All other objects get the target version."""
    starting: tuple[str, ...] = ()
    """The workloads that get the target version in this step."""
    waits_for: tuple[str, ...] = ()
    """The workloads that are still rolling out the target version. Later groups wait for them."""


def workload_versions(live: Mapping[ObjectId, LiveObject]) -> dict[str, str]:
    """Return the version label of each existing workload, by name."""
    return {
        identity.name: live_object.version
        for identity, live_object in live.items()
        if _KINDS.get(identity.name) == identity.kind and live_object.version is not None
    }


def next_upgrade_step(target: str, current: Mapping[str, str], rolled_out: Mapping[str, bool]) -> UpgradeStep:
    """Return the next step toward the version `target`.

    Args:
        current: The version of each workload, by name.
        rolled_out: For each workload that has the target version, whether all its pods are updated.
    """
    versions = dict(current)
    if all(version == target for version in current.values()):
        return UpgradeStep(versions=versions)
    for group in WORKLOAD_ORDER:
        present = [name for name in group if name in current]
        behind = tuple(name for name in present if current[name] != target)
        if behind:
            return UpgradeStep(versions={**versions, **dict.fromkeys(behind, target)}, starting=behind)
        if unfinished := tuple(name for name in present if not rolled_out.get(name, False)):
            return UpgradeStep(versions=versions, waits_for=unfinished)
    raise AssertionError("some workload is behind, and no group has it")


def render_step(
    step: UpgradeStep, target: str, render: Callable[[str], Sequence[Manifest]]
) -> list[Manifest]:
    """Return the region's objects, with each workload's objects in the version that the step assigns to it.

    Args:
        render: Returns all objects of the region for a given version.
    """
    manifests = []
    for version in dict.fromkeys([target, *step.versions.values()]):
        for manifest in render(version):
            app = manifest["metadata"]["labels"]["app"]
            if step.versions.get(app, target) == version:
                manifests.append(manifest)
    return manifests


def is_rolled_out(workload: Manifest | None) -> bool:
    """Return whether all pods of a workload are updated and ready."""
    if workload is None:
        return False
    status: Mapping[str, Any] = workload.get("status") or {}
    if status.get("observedGeneration") != workload["metadata"]["generation"]:
        return False
    if workload["kind"] == "DaemonSet":
        desired = status.get("desiredNumberScheduled", 0)
        return bool(status.get("updatedNumberScheduled", 0) == status.get("numberAvailable", 0) == desired)
    desired = workload["spec"].get("replicas", 1)
    ready = status.get("availableReplicas", status.get("readyReplicas", 0))
    return bool(status.get("updatedReplicas", 0) == ready == status.get("replicas", 0) == desired)


@dataclass(frozen=True, kw_only=True)
class RegionVersion:
    """The version and readiness of one region."""

    name: str
    spec_version: str | None
    """The version in the spec of the NovaCronRegion, or None if that does not exist yet."""
    status_version: str | None
    """The last version that ran in all of the region's workloads."""
    ready: bool


def target_versions(desired: str, regions: Sequence[RegionVersion]) -> dict[str, str]:
    """Return the version that each region should have now: `desired`, or its current version if it must wait.

    Regions are upgraded one at a time, in order. The next region starts when all regions that have started
    are ready. A region that is not ready gets a new version only if an earlier version change left it in that
    state. It then goes first, whether the change is an upgrade or a rollback.
    """
    versions = {each.name: each.spec_version or desired for each in regions}
    waiting = [each for each in regions if versions[each.name] != desired]
    if not waiting:
        return versions
    stuck = [each for each in waiting if not each.ready and each.status_version != each.spec_version]
    if stuck:
        return {**versions, stuck[0].name: desired}
    started = [each for each in regions if versions[each.name] == desired and each.spec_version is not None]
    first = waiting[0]
    if first.ready and all(each.ready for each in started):
        return {**versions, first.name: desired}
    return versions
