"""The operator's process: it waits to become the leader and then runs the reconcilers for its region."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Final

from charts_py.contract.processes import metrics as contract
from charts_py.contract.processes.backup_drill import BackupDrillResult
from dwcp_runtime.operator import backup_coverage, backup_drill, postgresql_replicas
from dwcp_runtime.operator.caches import ALL_PODS, Caches
from dwcp_runtime.operator.certificates import CertificateReconciler, StoreTokenReconciler
from dwcp_runtime.operator.consensus import ConsensusReconciler
from dwcp_runtime.operator.decisions.conditions import is_condition_true
from dwcp_runtime.operator.kube.client import KubeClient
from dwcp_runtime.operator.kube.workqueue import WorkQueue
from dwcp_runtime.operator.links import LinkMonitor
from dwcp_runtime.operator.manager import Manager, ManagerOptions
from dwcp_runtime.operator.pod_client import PodClient, member_tls_context
from dwcp_runtime.operator.statuses import StatusReconciler
from dwcp_runtime.operator.vm_replication import VmReconciler
from dwcp_runtime.operator.volumes import VolumeReconciler
from dwcp_runtime.process.metrics import MetricSamples

CERTIFICATES: Final = "certificates"
CONSENSUS: Final = "consensus"
VOLUMES: Final = "volumes"
STORE_TOKEN: Final = "store-token"
LINKS: Final = "links"
VMS: Final = "vms"
COVERAGE: Final = backup_coverage.WORK
REPLICAS: Final = postgresql_replicas.WORK
DRILL: Final = "drill"
STATUS: Final = "status"

RECONCILERS_BY_KIND: Final[dict[str, tuple[str, ...]]] = {
    "novacronregions": (CERTIFICATES, CONSENSUS, VOLUMES, VMS, COVERAGE, REPLICAS, STATUS),
    "novacronclusters": (STATUS,),
    "statefulsets": (CERTIFICATES, CONSENSUS, VOLUMES, STATUS),
    "daemonsets": (CERTIFICATES, STORE_TOKEN, STATUS),
    "deployments": (CERTIFICATES, STATUS),
    "rollouts": (STATUS,),
    "pods": (CONSENSUS,),
    # The consensus reconciler polls often enough, and nodes change all the time in a large cluster.
    "nodes": (),
    "persistentvolumeclaims": (VOLUMES,),
    "secrets": (CERTIFICATES, STATUS),
    "configmaps": (CONSENSUS,),
    ALL_PODS: (STATUS,),
}

DRILL_POLL_SECONDS: Final = 60.0


@dataclass(frozen=True, kw_only=True)
class OperatorOptions(ManagerOptions):
    environment: str
    region: str
    drills: bool = False
    """Whether the region runs restore tests, whose results are exported as metrics."""


class RegionController:
    """Runs the caches and reconcilers for the local region while this replica is the leader."""

    def __init__(
        self,
        kube: KubeClient,
        pod_client: PodClient,
        options: OperatorOptions,
        runs: Counter[tuple[str, str]],
    ) -> None:
        self._queue = WorkQueue(self._reconcile, runs)
        self._caches = caches = Caches(
            kube, self._on_change, environment=options.environment, region=options.region
        )
        self._certificates = CertificateReconciler(caches)
        self._consensus = ConsensusReconciler(caches, pod_client)
        volumes, links = VolumeReconciler(caches), LinkMonitor(caches, pod_client)
        statuses = StatusReconciler(caches, self._certificates, self._consensus, volumes, links)
        self._coverage = backup_coverage.CoverageMonitor(kube)
        replicas = postgresql_replicas.ReplicaReconciler(kube)
        self._last_drill: BackupDrillResult | None = None
        self._reconcilers: dict[str, Callable[[], Awaitable[float | None]]] = {
            CERTIFICATES: lambda: self._certificates.run(self._consensus.reports),
            CONSENSUS: self._consensus.run,
            VOLUMES: volumes.run,
            STORE_TOKEN: StoreTokenReconciler(caches).run,
            LINKS: links.run,
            VMS: VmReconciler(caches).run,
            COVERAGE: lambda: self._coverage.run(caches.region),
            REPLICAS: lambda: replicas.run(caches.region),
            STATUS: statuses.run,
        }
        if options.drills:
            self._reconcilers[DRILL] = self._read_drill

    async def run(self) -> None:
        for name in self._reconcilers:
            self._queue.add(name)
        async with asyncio.TaskGroup() as group:
            group.create_task(self._caches.run())
            group.create_task(self._queue.run())

    def metric_values(self) -> MetricSamples:
        watches: dict[str, bool] = {}
        for each in self._caches:
            watches[each.kind.plural] = watches.get(each.kind.plural, True) and each.problem is None
        statuses = {name: each.get("status") for name, each in self._caches.regions.objects.items()}
        etcd_record, expiries = self._consensus.etcd_record, self._certificates.expiry_times()
        return {
            contract.OPERATOR_WATCHES: [((kind,), float(up)) for kind, up in watches.items()],
            contract.REGION_READY: [
                ((name,), float(is_condition_true(each, "Ready"))) for name, each in statuses.items()
            ],
            contract.REGION_DEGRADED: [
                ((name,), float(is_condition_true(each, "Degraded"))) for name, each in statuses.items()
            ],
            contract.CONSENSUS_REINITIALIZED: []
            if etcd_record is None
            else [((), float(bool(etcd_record.former_volumes)))],
            contract.ZONES_UNBALANCED: [((), float(self._consensus.imbalance is not None))],
            contract.ISSUED_CERTIFICATE_EXPIRY: [
                ((secret,), expires_at) for secret, expires_at in expiries.items() if expires_at is not None
            ],
            **self._coverage.metric_values(),
            **backup_drill.metric_values(self._last_drill),
        }

    async def _read_drill(self) -> float:
        self._last_drill = await backup_drill.read_last_result(self._caches.kube)
        return DRILL_POLL_SECONDS

    def _on_change(self, plural: str) -> None:
        for name in RECONCILERS_BY_KIND[plural]:
            self._queue.add(name)

    async def _reconcile(self, name: str) -> float | None:
        requeue_after = await self._reconcilers[name]()
        if name != STATUS:
            # The responses to our own writes are already cached, so no watch event would trigger this.
            self._queue.add(STATUS)
        return requeue_after


class Operator(Manager):
    """One replica of a region's operator."""

    def __init__(self, options: OperatorOptions) -> None:
        super().__init__(KubeClient(options.server), options, scope=options.region)
        self._options = options
        self._pod_client = PodClient(lambda: member_tls_context(self._kube))
        self._controller: RegionController | None = None

    async def _lead(self) -> None:
        self._controller = RegionController(self._kube, self._pod_client, self._options, self.runs)
        try:
            await self._controller.run()
        finally:
            self._controller = None

    def _leader_metric_values(self) -> MetricSamples:
        return self._controller.metric_values() if self._controller is not None else {}

    async def _close(self) -> None:
        await self._pod_client.close()
