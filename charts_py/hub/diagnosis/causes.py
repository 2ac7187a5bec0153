"""Explain why an Application's objects are not healthy. No I/O.

Events outlive their causes by an hour, so an event only explains a problem that the status still shows.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from charts_py.contract.accessors import integer, mappings, number, text
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest
from charts_py.hub.diagnosis.ownership import controller_uid, uid
from charts_py.hub.diagnosis.pods import pod_cause
from charts_py.hub.diagnosis.result import Cause
from charts_py.hub.diagnosis.signals import best_event, condition, event_time

_BAD_CONDITIONS: Final = {
    "Ready": "False",
    "Degraded": "True",
    "ReplicaFailure": "True",
    "Failed": "True",
    "InvalidSpec": "True",
    "AbleToScale": "False",
    "ScalingActive": "False",
}

_FIRST_KINDS: Final = ("PersistentVolumeClaim", "Pod")
"""The problems of other objects often follow from these."""


def find_causes(owned: Sequence[Manifest], events: Sequence[Manifest]) -> list[Cause]:
    """Return the causes, with one entry for all pods of a workload that have the same reason."""
    events_by_uid = group_by(events, lambda event: text(event, "involvedObject", "uid"))
    children = group_by(owned, controller_uid)
    by_uid = {uid(each): each for each in owned}

    causes: dict[tuple[str, str], Cause] = {}
    for item in owned:
        if _is_obsolete(item, by_uid.get(controller_uid(item))):
            continue
        cause = _cause(item, events_by_uid.get(uid(item), []), children.get(uid(item), []))
        if cause is None:
            continue
        workload = controller_uid(item) if cause.kind == "Pod" else ""
        key = (f"pods of {workload}" if workload else uid(item), cause.reason)
        first = causes.get(key)
        causes[key] = replace(first, count=first.count + 1) if first else cause
    return sorted(causes.values(), key=lambda cause: cause.kind not in _FIRST_KINDS)


def _is_obsolete(item: Manifest, owner: Manifest | None) -> bool:
    """Return whether an object is being deleted, or is a failed pod that has been replaced."""
    if text(item, "metadata", "deletionTimestamp"):
        return True
    if item["kind"] != "Pod" or text(item, "status", "phase") != "Failed" or owner is None:
        return False
    return owner["kind"] != "Job" or bool(condition(owner, "Complete", "True"))


def _cause(item: Manifest, events: Sequence[Manifest], children: Sequence[Manifest]) -> Cause | None:
    kind = item["kind"]
    if kind == "Pod":
        return pod_cause(item, events)
    if kind == "PersistentVolumeClaim":
        phase = text(item, "status", "phase")
        return None if phase == "Bound" else _explained(item, phase, "it is not bound", events)
    if kind == "Ingress" or (kind == "Service" and text(item, "spec", "type") == "LoadBalancer"):
        if mappings(item, "status", "loadBalancer", "ingress"):
            return None
        return _explained(item, "Pending", "its load balancer has no address", events)
    if kind in ("Deployment", "Rollout"):
        # Their ReplicaFailure only repeats that of a ReplicaSet.
        stopped = condition(item, "InvalidSpec", "True") or condition(item, "Progressing", "False")
        return Cause.of(item, text(stopped, "reason"), text(stopped, "message")) if stopped else None
    if kind == "NovaCronRegion" and _is_unobserved(item):
        return Cause.of(item, "Pending", "the operator has not processed its current spec")
    return _condition_cause(item) or _refused_pods(item, events, children)


def _is_unobserved(item: Manifest) -> bool:
    return number(item, "status", "observedGeneration") != number(item, "metadata", "generation")


def _explained(item: Manifest, reason: str, problem: str, events: Sequence[Manifest]) -> Cause:
    detail = text(best_event(events), "message")
    return Cause.of(item, reason, f"{problem}: {detail}" if detail else problem)


def _condition_cause(item: Manifest) -> Cause | None:
    for name, status in _BAD_CONDITIONS.items():
        entry = condition(item, name, status)
        # An HPA reports ScalingDisabled for a workload that was scaled to zero on purpose.
        if entry and entry.get("reason") != "ScalingDisabled":
            return Cause.of(item, text(entry, "reason") or f"{name}={status}", text(entry, "message"))
    return None


def _refused_pods(item: Manifest, events: Sequence[Manifest], pods: Sequence[Manifest]) -> Cause | None:
    """StatefulSets, DaemonSets and Jobs report a refusal by a quota or a policy only in an event."""
    event = best_event(each for each in events if each.get("reason") == "FailedCreate")
    if not event or not _lacks_pods(item):
        return None
    if any(text(pod, "metadata", "creationTimestamp") > event_time(event) for pod in pods):
        return None
    return Cause.of(item, "FailedCreate", text(event, "message"))


def _lacks_pods(item: Manifest) -> bool:
    def count(field: str) -> int:
        return integer(item, "status", field, default=0)

    if item["kind"] == "StatefulSet":
        return count("replicas") < integer(item, "spec", "replicas", default=1)
    if item["kind"] == "DaemonSet":
        return _is_unobserved(item) or count("currentNumberScheduled") < count("desiredNumberScheduled")
    return item["kind"] == "Job" and not count("active") and not condition(item, "Complete", "True")
