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
from dwcp_runtime.consensus_client.status import ClusterStatus
from dwcp_runtime.operator.decisions.conditions import ComponentHealth, Health
from dwcp_runtime.operator.decisions.membership_plan import leader_report

FIRST_EPOCH: Final = 1
"""Of a group that was founded. Each recovery and each restore makes a later one."""

_MAX_VOLUMES_IN_MESSAGE: Final = 3
"""Volumes in a message."""


@dataclass(frozen=True, kw_only=True)
class RunningEtcdCluster:
    """The group that has a leader now."""

    epoch: int
    volumes: frozenset[str]
    """Those of its voters."""


@dataclass(frozen=True, kw_only=True)
class EtcdClusterRecord:
    volumes: frozenset[str]
    """Those of its voters, when they last changed."""
    former_volumes: frozenset[str] = frozenset()
    """Those of the group in whose place it was founded. Empty if there was none, or somebody knows of it."""

    def to_data(self) -> dict[str, str]:
        return {
            "volumes": " ".join(sorted(self.volumes)),
            "formerVolumes": " ".join(sorted(self.former_volumes)),
        }


def parse_record(data: Mapping[str, str]) -> EtcdClusterRecord | None:
    """The reverse of `data`; None for anything else."""
    volumes, former = (frozenset(data.get(key, "").split()) for key in ("volumes", "formerVolumes"))
    return EtcdClusterRecord(volumes=volumes, former_volumes=former) if volumes else None


def running_cluster(
    reports: Iterable[ClusterStatus], pvcs: Collection[Manifest]
) -> RunningEtcdCluster | None:
    """None while there is no leader, or while a voter's volume isn't known."""
    leader = leader_report(reports)
    if leader is None:
        return None
    volume_by_pvc = {each["metadata"]["name"]: each["spec"].get("volumeName") for each in pvcs}
    volumes = [volume_by_pvc.get(names.consensus_claim(member.name)) for member in leader.voters]
    bound = frozenset(volume for volume in volumes if volume)
    if not bound or len(bound) != len(volumes):
        return None
    return RunningEtcdCluster(epoch=leader.epoch or FIRST_EPOCH, volumes=bound)


def updated_record(previous: EtcdClusterRecord | None, current: RunningEtcdCluster) -> EtcdClusterRecord:
    """What is to be kept from now on. before: None where there was no group, or where somebody has deleted
    the record to say that all is right."""
    record = EtcdClusterRecord(volumes=current.volumes)
    if previous is None or current.volumes & previous.former_volumes:
        # With one of its old volumes the members have the old keys, too.
        return record
    if current.volumes & previous.volumes:
        return EtcdClusterRecord(volumes=current.volumes, former_volumes=previous.former_volumes)
    if current.epoch > FIRST_EPOCH:
        return record
    return EtcdClusterRecord(
        volumes=current.volumes, former_volumes=previous.former_volumes | previous.volumes
    )


def reinitialized_notice(
    record: EtcdClusterRecord | None, *, environment: str, region: str
) -> ComponentHealth | None:
    """What the region's status says of a group that was founded anew. The region works, so it is ready:
    whoever restores it needs that."""
    if record is None or not record.former_volumes:
        return None
    volumes = sorted(record.former_volumes)
    suffix = (
        f" and {len(volumes) - _MAX_VOLUMES_IN_MESSAGE} more"
        if len(volumes) > _MAX_VOLUMES_IN_MESSAGE
        else ""
    )
    restore_command = f"novacron restore plan {region} --environment {environment} --after namespace"
    accept_command = f"kubectl delete configmap {names.OPERATOR_KNOWN_GROUP} -n {names.SYSTEM_NAMESPACE}"
    return ComponentHealth(
        Health.READY,
        "FoundedAnew",
        "the etcd cluster was re-initialized and has none of the previous cluster's keys. The previous "
        f"volumes were {', '.join(volumes[:_MAX_VOLUMES_IN_MESSAGE])}{suffix}. To restore a backup, run `{restore_command}` and see "
        f"docs/runbooks/novacron-consensus-founded-anew.md. If this was intended, run `{accept_command}`",
        notable=True,
    )
