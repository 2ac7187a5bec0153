"""In which order a new version reaches regions, and inside a region its workloads."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest, ObjectId
from dwcp_runtime.operator.decisions.conditions import holds
from dwcp_runtime.operator.decisions.delivery.changes import Head

ORDER: Final = ((names.CONSENSUS,), (names.DWCP, names.DWCP_STORE), (names.API,))
"""Workloads that get a new version together, one group after the other."""

_KINDS: Final = {
    names.CONSENSUS: "StatefulSet",
    names.DWCP: "DaemonSet",
    names.DWCP_STORE: "StatefulSet",
    names.API: "Deployment",
}


@dataclass(frozen=True, kw_only=True)
class Step:
    """How far a region is with its version."""

    versions: Mapping[str, str]
    """What each workload is to have now, by its name. Everything else has the new version."""
    begins: tuple[str, ...] = ()
    """Workloads that get it with this step."""
    waits_for: tuple[str, ...] = ()
    """Workloads that have it and are not all new yet; the next ones wait for them."""


def running(live: Mapping[ObjectId, Head]) -> dict[str, str]:
    return {
        identity.name: head.version
        for identity, head in live.items()
        if _KINDS.get(identity.name) == identity.kind and head.version is not None
    }


def step(target: str, now: Mapping[str, str], complete: Mapping[str, bool]) -> Step:
    """The next one on the way to `target`. complete: of workloads that have it, whether all pods are new."""
    versions = dict(now)
    if all(version == target for version in now.values()):
        return Step(versions=versions)
    for group in ORDER:
        there = [name for name in group if name in now]
        behind = tuple(name for name in there if now[name] != target)
        if behind:
            return Step(versions={**versions, **dict.fromkeys(behind, target)}, begins=behind)
        if late := tuple(name for name in there if not complete.get(name, False)):
            return Step(versions=versions, waits_for=late)
    raise AssertionError("some workload is behind, and no group has it")


def composed(step: Step, target: str, render: Callable[[str], Sequence[Manifest]]) -> list[Manifest]:
    """The region's objects, those of each workload in its version. render: all objects in a version."""
    found = []
    for version in dict.fromkeys([target, *step.versions.values()]):
        for each in render(version):
            app = each["metadata"]["labels"]["app"]
            if step.versions.get(app, target) == version:
                found.append(each)
    return found


def is_complete(workload: Manifest | None) -> bool:
    """Whether all pods of a workload are new and ready."""
    if workload is None:
        return False
    status: Mapping[str, Any] = workload.get("status") or {}
    if status.get("observedGeneration") != workload["metadata"]["generation"]:
        return False
    if workload["kind"] == "DaemonSet":
        wanted = status.get("desiredNumberScheduled", 0)
        return bool(status.get("updatedNumberScheduled", 0) == status.get("numberAvailable", 0) == wanted)
    wanted = workload["spec"].get("replicas", 1)
    ready = status.get("availableReplicas", status.get("readyReplicas", 0))
    return bool(status.get("updatedReplicas", 0) == ready == status.get("replicas", 0) == wanted)


@dataclass(frozen=True, kw_only=True)
class Running:
    name: str
    asked: str | None
    """That of its NovaCronRegion; None if there is none yet."""
    settled: str | None
    """That which last ran everywhere in it."""
    ready: bool


def targets(wanted: str, regions: Sequence[Running]) -> dict[str, str]:
    """Which version each region is to have now: the new one, or for those that wait, their own.

    One region after the other, in their order. The next one begins when all that have begun are ready. A
    region that isn't ready gets a new version only if an earlier change of versions has brought it there:
    then it goes first, forwards or back.
    """
    found = {each.name: each.asked or wanted for each in regions}
    waiting = [each for each in regions if found[each.name] != wanted]
    if not waiting:
        return found
    stuck = [each for each in waiting if not each.ready and each.settled != each.asked]
    if stuck:
        return {**found, stuck[0].name: wanted}
    begun = [each for each in regions if found[each.name] == wanted and each.asked is not None]
    first = waiting[0]
    if first.ready and all(each.ready for each in begun):
        return {**found, first.name: wanted}
    return found


def next_pod(pods: Sequence[Manifest], members: Manifest, consensus: Mapping[str, Any]) -> str | None:
    """The member whose pod is to be replaced now, None to wait: one at a time, the leader last, and none
    while another one is away. A pod that doesn't run can't get worse, so it doesn't wait.

    members: their StatefulSet. consensus: as the region's status has it.
    """
    status, wanted = members.get("status") or {}, members["spec"].get("replicas", 1)
    if status.get("observedGeneration") != members["metadata"]["generation"]:
        return None
    revision = status.get("updateRevision")
    old = [each for each in pods if each["metadata"].get("labels", {}).get(_REVISION) != revision]
    by_ordinal: list[str] = sorted((each["metadata"]["name"] for each in old), key=_ordinal, reverse=True)
    down = {each["metadata"]["name"] for each in pods if not _is_ready(each)}
    if broken := [name for name in by_ordinal if name in down]:
        return broken[0]
    voters = consensus.get("members", 0)
    # A pod that has just become ready may yet fail: it counts after `minReadySeconds`.
    if down or not by_ordinal or status.get("availableReplicas", 0) != wanted:
        return None
    if not voters or consensus.get("healthy", 0) != voters:
        return None
    leader = consensus.get("leader")
    return next((name for name in by_ordinal if name != leader), by_ordinal[0])


_REVISION: Final = "controller-revision-hash"


def _ordinal(pod: str) -> int:
    return int(pod.rpartition("-")[2])


def _is_ready(pod: Manifest) -> bool:
    return "deletionTimestamp" not in pod["metadata"] and holds(pod.get("status"), "Ready")
