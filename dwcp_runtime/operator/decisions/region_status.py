"""The status of a region, from what is wanted and what was observed."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.access import ports
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.dwcp import quorum
from charts_py.contract.settings.workloads import is_judged
from dwcp_runtime.consensus_client.status import GroupStatus
from dwcp_runtime.operator.decisions import workload_status
from dwcp_runtime.operator.decisions.conditions import Part, State, judged, moment, past, stamp
from dwcp_runtime.operator.decisions.membership_plan import Wanted, leading
from dwcp_runtime.operator.decisions.stuck_pods import Stuck, summary

CERTIFICATE_WARNING_SECONDS: Final = 14 * 86400.0


@dataclass(frozen=True, kw_only=True)
class Observed:
    """What there is of a region. None: it is not there."""

    stateful_set: Manifest | None
    daemon_set: Manifest | None
    deployment: Manifest | None
    rollout: Manifest | None = None
    """What runs the API's pods where new versions are judged. The Deployment has none there."""
    store: Manifest | None = None
    reports: tuple[GroupStatus, ...] = ()
    wanted: Wanted | None = None
    """How many voters there are to be; None before that was decided."""
    certificates: Mapping[str, float | None] = field(default_factory=dict)
    """When each ends, by its Secret, in seconds since 1970; None while there is none."""
    foreign: tuple[str, ...] = ()
    """Secrets that somebody else has put where new ones are due."""
    volume_problem: str | None = None
    volumes_growing: str | None = None
    blind: tuple[str, ...] = ()
    """Why something can't be observed."""
    stuck: tuple[Stuck, ...] = ()
    lost: Mapping[str, str] = field(default_factory=dict)
    """Volumes that are gone, by the claim that was bound to them."""
    links: Sequence[Mapping[str, Any]] | None = None
    """Of the store to other regions, as the status has them; None before the store was asked."""
    remark: Part | None = None
    """What else people must hear of."""
    wrong_clocks: Sequence[str] = ()
    """In words."""


def has_store(spec: Mapping[str, Any]) -> bool:
    """Whether there is to be a store: not without agents, and not where an older version has delivered the
    region. spec: of the NovaCronRegion."""
    return "store" in spec and spec["dwcp"].get("enabled", True)


def has_rollout(region: Manifest) -> bool:
    return is_judged(region["spec"].get("api", {}).get("strategy"))


_CALLED: Final = {
    names.CONSENSUS: "consensus",
    names.API: "API",
    names.DWCP: "agents",
    names.DWCP_STORE: "store",
}

_SAYS_MORE: Final = frozenset({"QuorumLost", "NotObserved", "VolumeLost", "ApiTakenBack"})
"""Reasons that stay when a pod is stuck, too."""


def status(region: Manifest, seen: Observed, now: float) -> dict[str, Any]:
    """The whole `status` of a NovaCronRegion. The same as before if nothing has changed."""
    spec, before = region["spec"], region.get("status") or {}
    kept = {"wanted": seen.wanted.document()} if seen.wanted else {}
    if seen.blind:
        # Of the rest the last observation stays.
        blind = [
            Part(State.BROKEN, "NotObserved", f"the operator cannot observe the region: {why}")
            for why in seen.blind
        ]
        members = {**(before.get("consensus") or {}), **kept}
        return {**before, **judged(region, blind, now), "consensus": members}
    nodes: int = spec["dwcp"]["acp"]["nodes"]
    voters = _voters(seen.wanted, nodes)
    with_agents: bool = spec["dwcp"].get("enabled", True)
    fewest: int = spec.get("api", {}).get("minReplicas", 1)
    api, judges = (
        (seen.rollout, workload_status.rollout)
        if has_rollout(region)
        else (seen.deployment, workload_status.deployment)
    )
    apps = {
        names.CONSENSUS: _consensus(voters, nodes, seen, before),
        names.API: judges(api, before, fewest),
        **({names.DWCP: workload_status.daemon_set(seen.daemon_set)} if with_agents else {}),
        **({names.DWCP_STORE: workload_status.store(seen.store, seen.lost)} if has_store(spec) else {}),
    }
    parts = [
        *(_explained(part, app, seen) for app, part in apps.items()),
        *_certificates(seen.certificates, now),
        *map(_foreign, seen.foreign),
        *_volumes(seen),
        *_versions(spec["version"], seen),
        *([seen.remark] if seen.remark else []),
        *(Part(State.READY, "ClocksDiffer", each, notable=True) for each in seen.wrong_clocks),
    ]
    ready = all(part.state is State.READY for part in parts)
    members = {**_members(seen, before), **kept}
    missing = abs(voters - members.get("members", 0))
    progress = {} if ready else _progress(_old_pods(seen) + missing, before, now)
    found: dict[str, Any] = {
        **judged(region, parts, now, progressed=progressed({"progress": progress})),
        "progress": progress,
        "consensus": members,
        "api": _counts(api, "replicas", "availableReplicas"),
        "agents": _counts(seen.daemon_set, "desiredNumberScheduled", "numberAvailable")
        if with_agents
        else {},
        "links": before.get("links") if seen.links is None else list(seen.links),
        "certificates": [
            {"name": secret, "end": stamp(end)}
            for secret, end in seen.certificates.items()
            if end is not None
        ],
        "version": spec["version"] if ready else before.get("version"),
    }
    return {key: value for key, value in found.items() if value not in (None, {}, [])}


def progressed(status: Mapping[str, Any]) -> float:
    """When a region that is not ready last got further, in seconds since 1970; 0 if it has not."""
    at = (status.get("progress") or {}).get("at")
    return 0.0 if at is None else moment(at)


def _progress(left: int, before: Mapping[str, Any], now: float) -> dict[str, Any]:
    """What the status keeps of it. left: pods that are to be replaced, and voters that are to come or go."""
    known: Mapping[str, Any] = before.get("progress") or {}
    at = stamp(now) if left < known.get("left", left) else known.get("at")
    return {"left": left} if at is None else {"left": left, "at": past(at, now)}


def _old_pods(seen: Observed) -> int:
    """How many pods are yet to be replaced. Those that a new node or an autoscaler adds don't change it."""
    found: int = 0
    for workload in (seen.stateful_set, seen.store, seen.deployment, seen.rollout):
        status = workload_status.status_of(workload)
        found += max(0, status.get("replicas", 0) - status.get("updatedReplicas", 0))
    agents = workload_status.status_of(seen.daemon_set)
    found += max(0, agents.get("currentNumberScheduled", 0) - agents.get("updatedNumberScheduled", 0))
    return found


def _voters(wanted: Wanted | None, nodes: int) -> int:
    """How many there are to be. What was decided on another number of the fleet is out of date."""
    return wanted.voters if wanted is not None and wanted.nodes == nodes else nodes


def _explained(part: Part, app: str, seen: Observed) -> Part:
    """The same with the workload's name, and with what keeps its pods from running. One that is ready needs
    none of them."""
    reason, message = part.reason, f"{_CALLED[app]}: {part.message}"
    stuck = summary(seen.stuck, app)
    if stuck is not None and part.state is not State.READY and reason != "VolumeLost":
        reason, message = reason if reason in _SAYS_MORE else stuck[0], f"{message}; {stuck[1]}"
    return Part(part.state, reason, message)


def _consensus(wanted: int, nodes: int, seen: Observed, before: Mapping[str, Any]) -> Part:
    if seen.stateful_set is None:
        return Part(State.CHANGING, "ConsensusMissing", "the StatefulSet does not exist yet")
    leader = leading(seen.reports)
    if _is_out_of_reach(seen, before):
        return Part(
            State.BROKEN,
            "NotObserved",
            "the operator cannot reach any member, although Kubernetes reports the pods as ready. Check "
            f"whether a network policy or a service mesh blocks port {ports.CONSENSUS_HTTP.number}",
        )
    if leader is None:
        return _without_leader(seen, founded=bool((before.get("consensus") or {}).get("members")))
    voters, learners = leader.voters, len(leader.members) - len(leader.voters)
    # A learner that doesn't answer yet is on its way.
    away = [member.name for member in voters if not member.reachable]
    missing = f"{', '.join(away)} cannot be reached" if away else "not all pods are updated and ready"
    counted = f"{len(voters)} of {wanted} voters"
    if len(voters) > wanted:
        counted = f"{len(voters)} voters ({wanted} desired)"
    if wanted != nodes:
        counted += f" (the StatefulSet was scaled; the fleet file specifies {nodes})"
    if lost := [name for name in away if names.consensus_claim(name) in seen.lost]:
        return Part(State.BROKEN, "VolumeLost", f"{counted}. {_replacement(lost[0], seen)}")
    if away and workload_status.has_one_revision(seen.stateful_set):
        return Part(State.BROKEN, "MembersAway", f"{counted}, and {missing}")
    if len(voters) != wanted or learners:
        waits = f": {'; '.join(leader.waiting_for)}" if leader.waiting_for else ""
        joining = f", {learners} joining" if learners else ""
        return Part(State.CHANGING, "MembersChange", f"{counted}{joining}{waits}")
    if (
        not workload_status.is_complete(seen.stateful_set)
        or workload_status.replicas(seen.stateful_set) != wanted
    ):
        return Part(State.CHANGING, "ConsensusRollsOut", f"{counted}, and {missing}")
    return Part(State.READY, "ConsensusReady", counted)


def _replacement(member: str, seen: Observed) -> str:
    """How a member gets a new disk. Only for a group that has its quorum without it."""
    claim = names.consensus_claim(member)
    return (
        f"The volume {seen.lost[claim]} of {member} was lost, but the other members have the data. To "
        f"replace it, run `kubectl delete pvc {claim} -n {names.NAMESPACE} --wait=false`, then `kubectl "
        f"delete pod {member} -n {names.NAMESPACE}`"
    )


def _is_out_of_reach(seen: Observed, before: Mapping[str, Any]) -> bool:
    """Whether a group works that the operator can't ask: a member is ready only while it takes writes."""
    founded = (before.get("consensus") or {}).get("members")
    return bool(
        founded and workload_status.status_of(seen.stateful_set).get("readyReplicas", 0) and not seen.reports
    )


def _without_leader(seen: Observed, *, founded: bool) -> Part:
    waits = dict.fromkeys(f"{report.name}: {why}" for report in seen.reports for why in report.waiting_for)
    why = f": {'; '.join(waits)}" if waits else ""
    members = {member.name: member.reachable for report in seen.reports for member in report.members}
    if members and sum(members.values()) >= quorum(len(members)):
        return Part(State.CHANGING, "ConsensusElects", f"no leader is known yet{why}")
    if members or founded:
        return Part(
            State.BROKEN,
            "QuorumLost",
            f"the etcd cluster has lost its quorum and rejects all writes{why}. Do not delete volumes; see "
            "docs/runbooks/novacron-consensus-quorum-lost.md",
        )
    return Part(State.CHANGING, "ConsensusStarts", f"no member is responding yet{why}")


def _certificates(ends: Mapping[str, float | None], now: float) -> Iterator[Part]:
    for secret, end in ends.items():
        if end is None:
            yield Part(State.CHANGING, "CertificateMissing", f"certificate {secret}: not issued yet")
        elif end - now < CERTIFICATE_WARNING_SECONDS:
            yield Part(State.BROKEN, "CertificateEnds", f"certificate {secret}: expires at {stamp(end)}")


def _foreign(secret: str) -> Part:
    told = (
        f"certificate {secret}: a new certificate is due, but the operator does not own the Secret. Delete "
        f"the Secret, or label it {labels.MANAGED_BY_KEY}={names.OPERATOR}"
    )
    return Part(State.BROKEN, "SecretOfOthers", told)


def _volumes(seen: Observed) -> Iterator[Part]:
    if seen.volume_problem is not None:
        yield Part(State.BROKEN, "VolumesCannotGrow", f"volumes: {seen.volume_problem}")
    if seen.volumes_growing is not None:
        yield Part(State.CHANGING, "VolumesGrow", f"volumes: {seen.volumes_growing}")


def _versions(wanted: str, seen: Observed) -> Iterator[Part]:
    there = (seen.stateful_set, seen.store, seen.daemon_set, seen.deployment, seen.rollout)
    found = {each["metadata"].get("labels", {}).get(labels.VERSION) for each in there if each is not None}
    if others := sorted(found - {wanted, None}):
        told = f"version: {wanted} is desired, but {', '.join(others)} is running"
        yield Part(State.CHANGING, "VersionChanges", told)


def _members(seen: Observed, before: Mapping[str, Any]) -> dict[str, Any]:
    """Without a leader the members stay as they were last known."""
    leader = leading(seen.reports)
    selector = f"{labels.APP}={names.CONSENSUS}"
    known: Mapping[str, Any] = before.get("consensus") or {}
    if _is_out_of_reach(seen, before):
        return dict(known)
    if leader is None:
        last = {key: known[key] for key in ("members", "quorum") if key in known}
        return {**last, "healthy": 0, "selector": selector}
    voters = leader.voters
    return {
        "members": len(voters),
        "quorum": quorum(len(voters)),
        "healthy": sum(member.reachable for member in voters),
        "leader": leader.name,
        "selector": selector,
    }


def _counts(found: Manifest | None, desired: str, ready: str) -> dict[str, int]:
    status = workload_status.status_of(found)
    return {} if found is None else {"desired": status.get(desired, 0), "ready": status.get(ready, 0)}
