"""Whether the consensus group is the one that the region had, or was founded anew in its place.

etcd can't tell: the ids of a group follow from its members' addresses. But a group never changes all of its
volumes at once. So the operator keeps their names where they outlive the workloads' namespace. A group that
has none of them, and that nobody made from a snapshot, begins without any key.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.consensus_client.status import GroupStatus
from dwcp_runtime.operator.decisions.conditions import Part, State
from dwcp_runtime.operator.decisions.membership_plan import leading

FIRST_EPOCH: Final = 1
"""Of a group that was founded. Each recovery and each restore makes a later one."""

_MOST_NAMED: Final = 3
"""Volumes in a message."""


@dataclass(frozen=True, kw_only=True)
class RunningGroup:
    """The group that has a leader now."""

    epoch: int
    volumes: frozenset[str]
    """Those of its voters."""


@dataclass(frozen=True, kw_only=True)
class KnownGroup:
    volumes: frozenset[str]
    """Those of its voters, when they last changed."""
    former: frozenset[str] = frozenset()
    """Those of the group in whose place it was founded. Empty if there was none, or somebody knows of it."""

    def data(self) -> dict[str, str]:
        return {"volumes": " ".join(sorted(self.volumes)), "formerVolumes": " ".join(sorted(self.former))}


def parse(data: Mapping[str, str]) -> KnownGroup | None:
    """The reverse of `data`; None for anything else."""
    volumes, former = (frozenset(data.get(key, "").split()) for key in ("volumes", "formerVolumes"))
    return KnownGroup(volumes=volumes, former=former) if volumes else None


def running(reports: Iterable[GroupStatus], claims: Collection[Manifest]) -> RunningGroup | None:
    """None while there is no leader, or while a voter's volume isn't known."""
    leader = leading(reports)
    if leader is None:
        return None
    volume_of = {each["metadata"]["name"]: each["spec"].get("volumeName") for each in claims}
    volumes = [volume_of.get(names.consensus_claim(member.name)) for member in leader.voters]
    known = frozenset(volume for volume in volumes if volume)
    if not known or len(known) != len(volumes):
        return None
    return RunningGroup(epoch=leader.epoch or FIRST_EPOCH, volumes=known)


def compared(before: KnownGroup | None, now: RunningGroup) -> KnownGroup:
    """What is to be kept from now on. before: None where there was no group, or where somebody has deleted
    the record to say that all is right."""
    group = KnownGroup(volumes=now.volumes)
    if before is None or now.volumes & before.former:
        # With one of its old volumes the members have the old keys, too.
        return group
    if now.volumes & before.volumes:
        return KnownGroup(volumes=now.volumes, former=before.former)
    if now.epoch > FIRST_EPOCH:
        return group
    return KnownGroup(volumes=now.volumes, former=before.former | before.volumes)


def remark(group: KnownGroup | None, *, environment: str, region: str) -> Part | None:
    """What the region's status says of a group that was founded anew. The region works, so it is ready:
    whoever restores it needs that."""
    if group is None or not group.former:
        return None
    listed = sorted(group.former)
    more = f" and {len(listed) - _MOST_NAMED} more" if len(listed) > _MOST_NAMED else ""
    plan = f"novacron restore plan {region} --environment {environment} --after namespace"
    right = f"kubectl delete configmap {names.OPERATOR_KNOWN_GROUP} -n {names.SYSTEM_NAMESPACE}"
    return Part(
        State.READY,
        "FoundedAnew",
        "the etcd cluster was re-initialized and has none of the previous cluster's keys. The previous "
        f"volumes were {', '.join(listed[:_MOST_NAMED])}{more}. To restore a backup, run `{plan}` and see "
        f"docs/runbooks/novacron-consensus-founded-anew.md. If this was intended, run `{right}`",
        notable=True,
    )
