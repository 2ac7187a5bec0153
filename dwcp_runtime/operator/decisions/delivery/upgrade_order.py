"""In which order a new version reaches regions, and inside a region its workloads."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest, ObjectId
from dwcp_runtime.operator.decisions.conditions import is_condition_true
from dwcp_runtime.operator.decisions.delivery.changes import LiveObject

WORKLOAD_ORDER: Final = ((names.CONSENSUS,), (names.DWCP, names.DWCP_STORE), (names.API,))
"""Workloads that get a new version together, one group after the other."""

_KINDS: Final = {
    names.CONSENSUS: "StatefulSet",
    names.DWCP: "DaemonSet",
    names.DWCP_STORE: "StatefulSet",
    names.API: "Deployment",
}


@dataclass(frozen=True, kw_only=True)
class UpgradeStep:
    """How far a region is with its version."""

    versions: Mapping[str, str]
    """What each workload is to have now, by its name. Everything else has the new version."""
    starting: tuple[str, ...] = ()
    """Workloads that get it with this step."""
    waits_for: tuple[str, ...] = ()
    """Workloads that have it and are not all new yet; the next ones wait for them."""


def workload_versions(live: Mapping[ObjectId, LiveObject]) -> dict[str, str]:
    return {
        identity.name: live_object.version
        for identity, live_object in live.items()
        if _KINDS.get(identity.name) == identity.kind and live_object.version is not None
    }


def next_upgrade_step(target: str, current: Mapping[str, str], rolled_out: Mapping[str, bool]) -> UpgradeStep:
    """The next one on the way to `target`. complete: of workloads that have it, whether all pods are new."""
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
    """The region's objects, those of each workload in its version. render: all objects in a version."""
    manifests = []
    for version in dict.fromkeys([target, *step.versions.values()]):
        for manifest in render(version):
            app = manifest["metadata"]["labels"]["app"]
            if step.versions.get(app, target) == version:
                manifests.append(manifest)
    return manifests


def is_rolled_out(workload: Manifest | None) -> bool:
    """Whether all pods of a workload are new and ready."""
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
    name: str
    spec_version: str | None
    """That of its NovaCronRegion; None if there is none yet."""
    status_version: str | None
    """That which last ran everywhere in it."""
    ready: bool


def target_versions(desired: str, regions: Sequence[RegionVersion]) -> dict[str, str]:
    """Which version each region is to have now: the new one, or for those that wait, their own.

    One region after the other, in their order. The next one begins when all that have begun are ready. A
    region that isn't ready gets a new version only if an earlier change of versions has brought it there:
    then it goes first, forwards or back.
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


def next_pod_to_replace(
    pods: Sequence[Manifest], stateful_set: Manifest, consensus: Mapping[str, Any]
) -> str | None:
    """The member whose pod is to be replaced now, None to wait: one at a time, the leader last, and none
    while another one is away. A pod that doesn't run can't get worse, so it doesn't wait.

    members: their StatefulSet. consensus: as the region's status has it.
    """
    status, replicas = stateful_set.get("status") or {}, stateful_set["spec"].get("replicas", 1)
    if status.get("observedGeneration") != stateful_set["metadata"]["generation"]:
        return None
    revision = status.get("updateRevision")
    outdated = [each for each in pods if each["metadata"].get("labels", {}).get(_REVISION_LABEL) != revision]
    by_ordinal: list[str] = sorted(
        (each["metadata"]["name"] for each in outdated), key=_ordinal, reverse=True
    )
    down = {each["metadata"]["name"] for each in pods if not _is_ready(each)}
    if broken := [name for name in by_ordinal if name in down]:
        return broken[0]
    voters = consensus.get("members", 0)
    # A pod that has just become ready may yet fail: it counts after `minReadySeconds`.
    if down or not by_ordinal or status.get("availableReplicas", 0) != replicas:
        return None
    if not voters or consensus.get("healthy", 0) != voters:
        return None
    leader = consensus.get("leader")
    return next((name for name in by_ordinal if name != leader), by_ordinal[0])


_REVISION_LABEL: Final = "controller-revision-hash"


def _ordinal(pod: str) -> int:
    return int(pod.rpartition("-")[2])


def _is_ready(pod: Manifest) -> bool:
    return "deletionTimestamp" not in pod["metadata"] and is_condition_true(pod.get("status"), "Ready")
