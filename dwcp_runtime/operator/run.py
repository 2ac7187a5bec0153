"""The operator's process: it waits for its turn to lead, then keeps its region as the fleet asks for."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Final

from charts_py.contract.processes import metrics as contract
from charts_py.contract.processes.backup_drill import BackupDrillResult
from dwcp_runtime.operator import backup_drill
from dwcp_runtime.operator.caches import ALL_PODS, Caches
from dwcp_runtime.operator.certificates import Certificates, StoreToken
from dwcp_runtime.operator.consensus import Consensus
from dwcp_runtime.operator.decisions.conditions import holds
from dwcp_runtime.operator.kube.client import Kube
from dwcp_runtime.operator.kube.workqueue import WorkQueue
from dwcp_runtime.operator.links import Links
from dwcp_runtime.operator.manager import Manager, ManagerOptions
from dwcp_runtime.operator.pod_client import PodClient, member_context
from dwcp_runtime.operator.statuses import Statuses
from dwcp_runtime.operator.vm_replication import Vms
from dwcp_runtime.operator.volumes import Volumes
from dwcp_runtime.process.metrics import Figures

CERTIFICATES: Final = "certificates"
CONSENSUS: Final = "consensus"
VOLUMES: Final = "volumes"
STORE_TOKEN: Final = "store-token"
LINKS: Final = "links"
VMS: Final = "vms"
DRILL: Final = "drill"
STATUS: Final = "status"

WORK_AFTER: Final[dict[str, tuple[str, ...]]] = {
    "novacronregions": (CERTIFICATES, CONSENSUS, VOLUMES, VMS, STATUS),
    "novacronclusters": (STATUS,),
    "statefulsets": (CERTIFICATES, CONSENSUS, VOLUMES, STATUS),
    "daemonsets": (CERTIFICATES, STORE_TOKEN, STATUS),
    "deployments": (CERTIFICATES, STATUS),
    "rollouts": (STATUS,),
    "pods": (CONSENSUS,),
    "persistentvolumeclaims": (VOLUMES,),
    "secrets": (CERTIFICATES, STATUS),
    "configmaps": (CONSENSUS,),
    ALL_PODS: (STATUS,),
}

DRILL_SECONDS: Final = 60.0


@dataclass(frozen=True, kw_only=True)
class OperatorOptions(ManagerOptions):
    environment: str
    region: str
    drills: bool = False
    """Whether the region has recovery drills, of which the metrics tell."""


class Region:
    """The work for the region of one cluster, while this replica leads there."""

    def __init__(
        self, kube: Kube, pods: PodClient, options: OperatorOptions, runs: Counter[tuple[str, str]]
    ) -> None:
        self._queue = WorkQueue(self._work, runs)
        self._caches = caches = Caches(
            kube, self._changed, environment=options.environment, region=options.region
        )
        self._certificates = Certificates(caches)
        self._consensus = Consensus(caches, pods)
        volumes, links = Volumes(caches), Links(caches, pods)
        statuses = Statuses(caches, self._certificates, self._consensus, volumes, links)
        self._last_drill: BackupDrillResult | None = None
        self._works: dict[str, Callable[[], Awaitable[float | None]]] = {
            CERTIFICATES: lambda: self._certificates.run(self._consensus.reports),
            CONSENSUS: self._consensus.run,
            VOLUMES: volumes.run,
            STORE_TOKEN: StoreToken(caches).run,
            LINKS: links.run,
            VMS: Vms(caches).run,
            STATUS: statuses.run,
        }
        if options.drills:
            self._works[DRILL] = self._read_drill

    async def run(self) -> None:
        for name in self._works:
            self._queue.add(name)
        async with asyncio.TaskGroup() as group:
            group.create_task(self._caches.run())
            group.create_task(self._queue.run())

    def figures(self) -> Figures:
        watches: dict[str, bool] = {}
        for each in self._caches:
            watches[each.kind.plural] = watches.get(each.kind.plural, True) and each.problem is None
        statuses = {name: each.get("status") for name, each in self._caches.regions.objects.items()}
        group, ends = self._consensus.group, self._certificates.ends()
        return {
            contract.OPERATOR_WATCHES: [((kind,), float(up)) for kind, up in watches.items()],
            contract.REGION_READY: [
                ((name,), float(holds(each, "Ready"))) for name, each in statuses.items()
            ],
            contract.REGION_DEGRADED: [
                ((name,), float(holds(each, "Degraded"))) for name, each in statuses.items()
            ],
            contract.FOUNDED_ANEW: [] if group is None else [((), float(bool(group.former)))],
            contract.CERTIFICATES_END: [((secret,), end) for secret, end in ends.items() if end is not None],
            **backup_drill.figures(self._last_drill),
        }

    async def _read_drill(self) -> float:
        self._last_drill = await backup_drill.last(self._caches.kube)
        return DRILL_SECONDS

    def _changed(self, plural: str) -> None:
        for name in WORK_AFTER[plural]:
            self._queue.add(name)

    async def _work(self, name: str) -> float | None:
        after = await self._works[name]()
        if name != STATUS:
            # The answers to own writes are in the caches already, so no watch asks for this.
            self._queue.add(STATUS)
        return after


class Operator(Manager):
    def __init__(self, options: OperatorOptions) -> None:
        super().__init__(Kube(options.server), options, about=options.region)
        self._options = options
        self._pods = PodClient(lambda: member_context(self._kube))
        self._region: Region | None = None

    async def _lead(self) -> None:
        self._region = Region(self._kube, self._pods, self._options, self.runs)
        try:
            await self._region.run()
        finally:
            self._region = None

    def _figures(self) -> Figures:
        return self._region.figures() if self._region is not None else {}

    async def _close(self) -> None:
        await self._pods.close()
