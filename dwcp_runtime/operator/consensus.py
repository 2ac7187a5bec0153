"""Brings the members of the region's group to the number that is wanted, one step at a time, and remembers
the group in the operator's own namespace, which outlives its members'."""

from __future__ import annotations

from typing import Final

from charts_py.contract import labels, names
from dwcp_runtime.consensus_client.status import ClusterStatus
from dwcp_runtime.operator.caches import Caches, all_synced, single_object
from dwcp_runtime.operator.decisions import etcd_cluster_record, issued_secrets
from dwcp_runtime.operator.decisions.cluster_status import GITOPS
from dwcp_runtime.operator.decisions.etcd_cluster_record import EtcdClusterRecord
from dwcp_runtime.operator.decisions.membership_plan import (
    DesiredVoters,
    ScaleStatefulSet,
    desired_voters,
    next_step,
    recorded_voters,
)
from dwcp_runtime.operator.events import record_event
from dwcp_runtime.operator.kube.client import FIELD_MANAGER
from dwcp_runtime.operator.kube.kind import STATEFUL_SETS, SYSTEM_CONFIG_MAPS
from dwcp_runtime.operator.pod_client import PodClient

IDLE_INTERVAL_SECONDS: Final = 10.0
"""How often members are asked while nothing changes."""

BUSY_INTERVAL_SECONDS: Final = 1.0
"""The same while members come or go: their agents take a step a second."""

STATUS_WRITE_DELAY_SECONDS: Final = 0.1
"""How long the region's status takes to be written."""


class ConsensusReconciler:
    def __init__(self, caches: Caches, pod_client: PodClient) -> None:
        self.reports: tuple[ClusterStatus, ...] | None = None
        """What the agents said last that answered; None before they were asked."""
        self.desired: DesiredVoters | None = None
        """How many voters there are to be. The region's status keeps it."""
        self._caches = caches
        self._pod_client = pod_client

    @property
    def etcd_record(self) -> EtcdClusterRecord | None:
        """The one that is remembered."""
        return etcd_cluster_record.parse_record(
            (single_object(self._caches.etcd_record) or {}).get("data") or {}
        )

    async def run(self) -> float:
        """Ask the agents and take one step; in how many seconds to look again."""
        requeue_after = await self._scale()
        await self._update_etcd_record()
        return requeue_after

    async def _scale(self) -> float:
        caches = self._caches
        if not all_synced(caches.stateful_set, caches.pods):
            return BUSY_INTERVAL_SECONDS
        self.reports = reports = await self._pod_client.reports(list(caches.pods.objects.values()))
        stateful_set, region = single_object(caches.stateful_set), caches.region
        if stateful_set is None or region is None or region["spec"].get("management") != GITOPS:
            return IDLE_INTERVAL_SECONDS
        nodes, pods = region["spec"]["dwcp"]["acp"]["nodes"], stateful_set["spec"].get("replicas", 1)
        recorded = recorded_voters(region)
        self.desired = desired_voters(recorded, nodes=nodes, pods=pods, reports=reports)
        voters = self.desired.voters
        if recorded is None or (recorded.voters, recorded.nodes) != (voters, nodes):
            # Nothing is done that the next leader would take for somebody else's doing.
            return STATUS_WRITE_DELAY_SECONDS
        step = next_step(desired=voters, pods=pods, reports=reports)
        if isinstance(step, ScaleStatefulSet):
            scale = {"spec": {"replicas": step.pods}}
            path = STATEFUL_SETS.object_path(names.CONSENSUS, "scale")
            # With the version that this was decided on: a late write of an earlier leader changes nothing.
            await caches.kube.merge(path, scale, version=stateful_set["metadata"]["resourceVersion"])
            await record_event(
                caches.kube, region, "MembersScaled", f"scaled from {pods} to {step.pods} pods: {step.reason}"
            )
        elif step is not None and (pod := caches.pods.objects.get(step.member)) is not None:
            await self._pod_client.set_desired_voters(pod, step.voters)
            await record_event(
                caches.kube,
                region,
                "VotersWanted",
                f"set the desired number of consensus voters to {step.voters}",
            )
        settled = step is None and all(
            report.has_quorum and len(report.voters) == len(report.members) == voters for report in reports
        )
        return IDLE_INTERVAL_SECONDS if settled and reports else BUSY_INTERVAL_SECONDS

    async def _update_etcd_record(self) -> None:
        """Keep what is new of the group. Whoever deletes the ConfigMap says that the one that runs is
        right."""
        caches = self._caches
        if not all_synced(caches.pvcs, caches.etcd_record):
            return
        config_map = single_object(caches.etcd_record)
        if config_map is not None and not issued_secrets.is_managed_by_operator(config_map["metadata"]):
            return
        current, previous = (
            etcd_cluster_record.running_cluster(self.reports or (), caches.pvcs.objects.values()),
            self.etcd_record,
        )
        if current is None or (updated := etcd_cluster_record.updated_record(previous, current)) == previous:
            return
        object_labels = {
            **labels.standard(names.OPERATOR, component="group"),
            labels.MANAGED_BY_KEY: FIELD_MANAGER,
        }
        await caches.etcd_record.write(
            SYSTEM_CONFIG_MAPS.manifest(names.OPERATOR_KNOWN_GROUP, object_labels, data=updated.to_data())
        )
