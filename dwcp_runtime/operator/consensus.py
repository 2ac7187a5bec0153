"""Scale the region's etcd cluster to the desired number of voters and update its pods, one step at a time.

The reconciler also records the etcd cluster's volumes in a ConfigMap in the operator's namespace, which
outlives the members' namespace. That record reveals when the etcd cluster was re-initialized.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.consensus_client.status import ClusterStatus
from dwcp_runtime.operator.caches import Caches, all_synced, single_object
from dwcp_runtime.operator.decisions import etcd_cluster_record, issued_secrets
from dwcp_runtime.operator.decisions.cluster_status import GITOPS
from dwcp_runtime.operator.decisions.etcd_cluster_record import EtcdClusterRecord
from dwcp_runtime.operator.decisions.membership_plan import (
    DesiredVoters,
    HeldScaleDown,
    ScaleStatefulSet,
    desired_voters,
    held_scale_down,
    members_with_place,
    next_step,
    recorded_voters,
)
from dwcp_runtime.operator.decisions.update_plan import Wait
from dwcp_runtime.operator.decisions.zone_balance import Imbalance, ZoneLayout, find_imbalance, zone_layout
from dwcp_runtime.operator.events import record_event
from dwcp_runtime.operator.kube.client import FIELD_MANAGER
from dwcp_runtime.operator.kube.kind import STATEFUL_SETS, SYSTEM_CONFIG_MAPS
from dwcp_runtime.operator.member_updates import may_need_update, update_next_member
from dwcp_runtime.operator.pod_client import PodClient, PodError

IDLE_INTERVAL_SECONDS: Final = 10.0
"""How often the members are polled while membership is stable."""

BUSY_INTERVAL_SECONDS: Final = 1.0
"""How often the members are polled during a membership change. Their agents take one step per second."""

STATUS_WRITE_DELAY_SECONDS: Final = 0.1
"""Time allowed for writing the region's status."""


class ConsensusReconciler:
    def __init__(self, caches: Caches, pod_client: PodClient) -> None:
        self.reports: tuple[ClusterStatus, ...] | None = None
        """The latest status from each agent that responded, or None before the first poll."""
        self.desired: DesiredVoters | None = None
        """The desired number of voters. It is persisted in the region's status."""
        self.update_wait: Wait | None = None
        """Why the next outdated pod is not being replaced."""
        self.held: HeldScaleDown | None = None
        """Why the cluster keeps more voters than desired."""
        self.imbalance: Imbalance | None = None
        """How the running members are unbalanced."""
        self._layout = ZoneLayout()
        self._caches = caches
        self._pod_client = pod_client

    @property
    def etcd_record(self) -> EtcdClusterRecord | None:
        """Return the record that is stored in the ConfigMap, if there is a valid one."""
        return etcd_cluster_record.parse_record(
            (single_object(self._caches.etcd_record) or {}).get("data") or {}
        )

    async def run(self) -> float:
        """Poll the agents, take one scaling or update step, and return the seconds until the next run."""
        # Read them before the poll. With an older report's epoch, restored volumes would count as empty.
        pvcs = list(self._caches.pvcs.objects.values())
        try:
            requeue_after = await self._scale()
        except PodError:
            # The member that failed the request may need the new template.
            await self._update_pods()
            raise
        await self._update_pods()
        await self._update_etcd_record(pvcs)
        return min(requeue_after, BUSY_INTERVAL_SECONDS) if self.update_wait else requeue_after

    async def _update_pods(self) -> None:
        stateful_set, region = single_object(self._caches.stateful_set), self._caches.region
        wait = None
        is_managed = region is not None and region["spec"].get("management") == GITOPS
        if is_managed and region and self.desired and stateful_set and may_need_update(stateful_set):
            voters = (self.held or self.desired).voters
            wait = await update_next_member(
                self._caches.kube, region, self.reports or (), voters, self._layout
            )
        self.update_wait = wait

    async def _scale(self) -> float:
        caches = self._caches
        if not all_synced(caches.stateful_set, caches.pods, caches.nodes, caches.pvcs):
            return BUSY_INTERVAL_SECONDS
        self.reports = reports = await self._pod_client.reports(list(caches.pods.objects.values()))
        stateful_set, region = single_object(caches.stateful_set), caches.region
        if stateful_set is None or region is None or region["spec"].get("management") != GITOPS:
            return IDLE_INTERVAL_SECONDS
        nodes, pods = region["spec"]["dwcp"]["acp"]["nodes"], stateful_set["spec"].get("replicas", 1)
        recorded = recorded_voters(region)
        self.desired = desired_voters(recorded, nodes=nodes, pods=pods, reports=reports)
        self._layout = zone_layout(stateful_set, caches.pods.objects.values(), caches.nodes.objects)
        self.held = held_scale_down(self.desired.voters, reports, self._layout)
        voters = (self.held or self.desired).voters
        # While the number changes, the members that remain afterwards count.
        self.imbalance = find_imbalance(self._layout, voters)
        if recorded is None or (recorded.voters, recorded.nodes) != (self.desired.voters, nodes):
            # Wait until the status records the decision. Otherwise, the next leader could mistake our scaling
            # for a manual change.
            return STATUS_WRITE_DELAY_SECONDS
        placed = members_with_place(caches.pods.objects.values(), caches.pvcs.objects.values())
        step = next_step(desired=voters, pods=pods, reports=reports, placed=placed)
        if isinstance(step, ScaleStatefulSet):
            scale = {"spec": {"replicas": step.pods}}
            path = STATEFUL_SETS.object_path(names.CONSENSUS, "scale")
            # Pass the resourceVersion that the decision was based on, so that a delayed write from a previous
            # leader has no effect.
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

    async def _update_etcd_record(self, pvcs: list[Manifest]) -> None:
        """Update the record of the etcd cluster's volumes.

        An administrator accepts the running cluster as the right one by deleting the ConfigMap.
        """
        caches = self._caches
        if not all_synced(caches.pvcs, caches.etcd_record):
            return
        config_map = single_object(caches.etcd_record)
        if config_map is not None and not issued_secrets.is_managed_by_operator(config_map["metadata"]):
            return
        current, previous = (
            etcd_cluster_record.running_cluster(self.reports or (), pvcs),
            self.etcd_record,
        )
        if current is None or (updated := etcd_cluster_record.updated_record(previous, current)) == previous:
            return
        object_labels = {
            **labels.standard(names.OPERATOR, component="group"),
            labels.MANAGED_BY_KEY: FIELD_MANAGER,
        }
        await caches.etcd_record.write(
            SYSTEM_CONFIG_MAPS.manifest(names.ETCD_CLUSTER_RECORD, object_labels, data=updated.to_data())
        )
