"""Record the workloads that run before a switch, and decide whether each has returned."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass

from charts_py.contract.accessors import integer, text, value_at
from charts_py.contract.manifest import Manifest
from charts_py.restore.decisions.controllers import (
    controller_of,
    is_ready,
    latest_warning,
    owner_of,
    waiting_reason,
)
from charts_py.restore.decisions.database_plan import has_condition
from charts_py.restore.decisions.inventory import is_terminating, mounted_claims, qualified_name, uid


@dataclass(frozen=True, kw_only=True)
class Running:
    """A workload that had a ready pod on a claim. The field names are a stored format."""

    title: str
    uid: str
    """The UID of the pod's controller, or of its owner: a Deployment outlasts its ReplicaSets."""
    claim: str
    ordinal: int | None
    """The position of a StatefulSet's pod."""
    has_template: bool
    """False for the pod of an operator, whose desired state is unknown."""


def observe(
    claims: Collection[str], pods: Iterable[Manifest], controllers: Sequence[Manifest]
) -> list[Running]:
    result = []
    for pod in pods:
        switched = [claim for claim in mounted_claims(pod) if claim in claims]
        if not switched or not is_ready(pod) or not owner_of(pod):
            continue
        controller = controller_of(pod, controllers)
        owner = owner_of(controller) or owner_of(pod)
        is_member = text(controller, "kind") == "StatefulSet"
        running = Running(
            title=f"{owner['kind']} {pod['metadata']['namespace']}/{text(owner, 'name')}",
            uid=owner["uid"],
            claim=switched[0],
            ordinal=int(qualified_name(pod).rpartition("-")[2]) if is_member else None,
            has_template=controller is not None,
        )
        result.append(running)
    return result


def is_down(running: Running, pods: Sequence[Manifest], controllers: Sequence[Manifest]) -> bool:
    """One ready pod suffices, because an autoscaler can change their number at any time."""
    for pod in _pods(running, pods, controllers):
        if is_ready(pod) or (not running.has_template and text(pod, "status", "phase") == "Succeeded"):
            return False
    return not running.has_template or any(_needs_pod(each, running) for each in _own(running, controllers))


def has_given_up(running: Running, controllers: Sequence[Manifest]) -> bool:
    """A Job counts a deleted pod as a failure, and may have no retries left."""
    return any(uid(each) == running.uid and has_condition(each, "Failed") for each in controllers)


def reason(
    running: Running, pods: Sequence[Manifest], controllers: Sequence[Manifest], events: Sequence[Manifest]
) -> str:
    for pod in _pods(running, pods, controllers):
        if not is_terminating(pod):
            return f"pod {qualified_name(pod)}: {waiting_reason(pod, events)}"
    return latest_warning(_own(running, controllers), events) or "it has no pod"


def _own(running: Running, controllers: Sequence[Manifest]) -> list[Manifest]:
    return [each for each in controllers if running.uid in (uid(each), owner_of(each).get("uid"))]


def _pods(running: Running, pods: Sequence[Manifest], controllers: Sequence[Manifest]) -> list[Manifest]:
    owners = {running.uid, *map(uid, _own(running, controllers))}
    users = [pod for pod in pods if running.claim in mounted_claims(pod)]
    if not running.has_template:
        # An operator may replace the pod's owner too, as KubeVirt does.
        return [pod for pod in users if controller_of(pod, controllers) is None]
    return [pod for pod in users if owner_of(pod).get("uid") in owners]


def _needs_pod(controller: Manifest, running: Running) -> bool:
    if controller["kind"] == "Job":
        # A CronJob keeps its failed Jobs, and runs again on its schedule.
        is_history = bool(owner_of(controller)) and has_condition(controller, "Failed")
        return not (
            is_history or has_condition(controller, "Complete") or value_at(controller, "spec", "suspend")
        )
    first = integer(controller, "spec", "ordinals", "start", default=0)
    return (running.ordinal or 0) < first + integer(controller, "spec", "replicas", default=1)
