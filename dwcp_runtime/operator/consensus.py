"""Brings the members of the region's group to the number that is wanted, one step at a time, and remembers
the group in the operator's own namespace, which outlives its members'."""

from __future__ import annotations

from typing import Final

from charts_py.contract import labels, names
from dwcp_runtime.consensus_client.status import GroupStatus
from dwcp_runtime.operator.caches import Caches, known, only
from dwcp_runtime.operator.decisions import etcd_cluster_record, issued_secrets
from dwcp_runtime.operator.decisions.cluster_status import GITOPS
from dwcp_runtime.operator.decisions.etcd_cluster_record import KnownGroup
from dwcp_runtime.operator.decisions.membership_plan import Scale, Wanted, next_step, recorded, wanted_voters
from dwcp_runtime.operator.events import tell
from dwcp_runtime.operator.kube.client import FIELD_MANAGER
from dwcp_runtime.operator.kube.kind import OWN_CONFIG_MAPS, STATEFUL_SETS
from dwcp_runtime.operator.pod_client import PodClient

CALM_SECONDS: Final = 10.0
"""How often members are asked while nothing changes."""

BUSY_SECONDS: Final = 1.0
"""The same while members come or go: their agents take a step a second."""

WRITTEN_SECONDS: Final = 0.1
"""How long the region's status takes to be written."""


class Consensus:
    def __init__(self, caches: Caches, pods: PodClient) -> None:
        self.reports: tuple[GroupStatus, ...] | None = None
        """What the agents said last that answered; None before they were asked."""
        self.wanted: Wanted | None = None
        """How many voters there are to be. The region's status keeps it."""
        self._caches = caches
        self._pods = pods

    @property
    def group(self) -> KnownGroup | None:
        """The one that is remembered."""
        return etcd_cluster_record.parse((only(self._caches.known_group) or {}).get("data") or {})

    async def run(self) -> float:
        """Ask the agents and take one step; in how many seconds to look again."""
        after = await self._step()
        await self._remember()
        return after

    async def _step(self) -> float:
        caches = self._caches
        if not known(caches.stateful_set, caches.pods):
            return BUSY_SECONDS
        self.reports = reports = await self._pods.reports(list(caches.pods.objects.values()))
        stateful_set, region = only(caches.stateful_set), caches.region
        if stateful_set is None or region is None or region["spec"].get("management") != GITOPS:
            return CALM_SECONDS
        nodes, pods = region["spec"]["dwcp"]["acp"]["nodes"], stateful_set["spec"].get("replicas", 1)
        before = recorded(region)
        self.wanted = wanted_voters(before, nodes=nodes, pods=pods, reports=reports)
        wanted = self.wanted.voters
        if before is None or (before.voters, before.nodes) != (wanted, nodes):
            # Nothing is done that the next leader would take for somebody else's doing.
            return WRITTEN_SECONDS
        step = next_step(wanted=wanted, pods=pods, reports=reports)
        if isinstance(step, Scale):
            scale = {"spec": {"replicas": step.pods}}
            path = STATEFUL_SETS.one(names.CONSENSUS, "scale")
            # With the version that this was decided on: a late write of an earlier leader changes nothing.
            await caches.kube.merge(path, scale, version=stateful_set["metadata"]["resourceVersion"])
            await tell(
                caches.kube, region, "MembersScaled", f"scaled from {pods} to {step.pods} pods: {step.why}"
            )
        elif step is not None and (pod := caches.pods.objects.get(step.through)) is not None:
            await self._pods.want_voters(pod, step.voters)
            await tell(
                caches.kube,
                region,
                "VotersWanted",
                f"set the desired number of consensus voters to {step.voters}",
            )
        settled = step is None and all(
            report.held and len(report.voters) == len(report.members) == wanted for report in reports
        )
        return CALM_SECONDS if settled and reports else BUSY_SECONDS

    async def _remember(self) -> None:
        """Keep what is new of the group. Whoever deletes the ConfigMap says that the one that runs is
        right."""
        caches = self._caches
        if not known(caches.claims, caches.known_group):
            return
        kept = only(caches.known_group)
        if kept is not None and not issued_secrets.by_operator(kept["metadata"]):
            return
        now, before = (
            etcd_cluster_record.running(self.reports or (), caches.claims.objects.values()),
            self.group,
        )
        if now is None or (after := etcd_cluster_record.compared(before, now)) == before:
            return
        marks = {**labels.standard(names.OPERATOR, component="group"), labels.MANAGED_BY_KEY: FIELD_MANAGER}
        await caches.known_group.write(
            OWN_CONFIG_MAPS.made(names.OPERATOR_KNOWN_GROUP, marks, data=after.data())
        )
