"""The operator's informers: one cache, with its own watch, for each kind of object that it reads."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions import stuck_pods, zone_balance
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.kube.client import KubeClient
from dwcp_runtime.operator.kube.informer import Informer
from dwcp_runtime.operator.kube.kind import Kind

ALL_PODS = "all-pods"
"""The key that `on_change` receives for a pod of any workload. The key `pods` covers only consensus pods."""

TLS_SECRETS = tuple(names.tls_secret(app) for app in (names.CONSENSUS, names.DWCP, names.API))


class Caches:
    """The informers for one region. `on_change` is called with the plural name of each kind that changes.

    Objects with a fixed name are selected by that name, because the operator's RBAC role allows nothing
    broader.
    """

    def __init__(
        self, kube: KubeClient, on_change: Callable[[str], None], *, environment: str, region: str
    ) -> None:
        self.kube = kube
        self.environment = environment
        self.region_name = region
        self._on_change = on_change
        self.regions = self._informer(kind.REGIONS)
        self.clusters = self._informer(kind.CLUSTERS)
        self.stateful_set = self._named_informer(kind.STATEFUL_SETS, names.CONSENSUS)
        self.store = self._named_informer(kind.STATEFUL_SETS, names.DWCP_STORE)
        self.daemon_set = self._named_informer(kind.DAEMON_SETS, names.DWCP)
        self.deployment = self._named_informer(kind.DEPLOYMENTS, names.API)
        self.rollout = self._named_informer(kind.ROLLOUTS, names.API)
        self.pods = self._informer(kind.PODS, labelSelector=f"{labels.APP}={names.CONSENSUS}")
        workload_selector = f"{labels.APP} in ({names.API},{names.CONSENSUS},{names.DWCP},{names.DWCP_STORE})"
        self.all_pods = Informer(
            kube,
            kind.PODS,
            on_change=lambda: on_change(ALL_PODS),
            selector={"labelSelector": workload_selector},
            transform=stuck_pods.trim_pod,
        )
        """The pods of all workloads, reduced to the fields that explain why a pod is not running."""
        self.nodes = Informer(
            kube,
            kind.NODES,
            on_change=lambda: on_change(kind.NODES.plural),
            selector={"labelSelector": labels.ZONE},
            transform=zone_balance.trim_node,
        )
        """The nodes that are in a zone, reduced to their labels and taints."""
        pvc_selector = f"{labels.APP} in ({names.CONSENSUS},{names.DWCP_STORE})"
        self.pvcs = self._informer(kind.PVCS, labelSelector=pvc_selector)
        self.secrets = {name: self._named_informer(kind.SECRETS, name) for name in TLS_SECRETS}
        self.host_secret = self._named_informer(kind.SECRETS, names.DWCP_HOSTS)
        self.ca_secret = self._named_informer(kind.SYSTEM_SECRETS, names.OPERATOR_AUTHORITY)
        self.etcd_record = self._named_informer(kind.SYSTEM_CONFIG_MAPS, names.ETCD_CLUSTER_RECORD)
        self._task_group = asyncio.TaskGroup()
        self._watch_tasks: dict[Informer, asyncio.Task[None]] = {}

    @property
    def region(self) -> Manifest | None:
        """Return this cluster's NovaCronRegion, or None if it does not exist."""
        return self.regions.objects.get(self.region_name)

    def __iter__(self) -> Iterator[Informer]:
        """Iterate over the informers that are currently running."""
        return iter(tuple(self._watch_tasks))

    async def run(self) -> None:
        workloads = (self.stateful_set, self.daemon_set, self.deployment)
        async with self._task_group:
            pod_informers = (self.pods, self.all_pods, self.nodes, self.pvcs, self.etcd_record)
            for informer in (self.regions, self.clusters, *workloads, *pod_informers):
                self.set_watching(informer)
            await asyncio.Event().wait()

    def set_watching(self, informer: Informer, *, enabled: bool = True) -> None:
        """Start or stop an informer.

        Optional informers must run only when needed: the operator's role grants no access to components that
        the region does not have.
        """
        if enabled and informer not in self._watch_tasks:
            self._watch_tasks[informer] = self._task_group.create_task(informer.run())
        elif not enabled and informer in self._watch_tasks:
            self._watch_tasks.pop(informer).cancel()

    def _informer(self, object_kind: Kind, **selector: str) -> Informer:
        return Informer(
            self.kube, object_kind, on_change=lambda: self._on_change(object_kind.plural), selector=selector
        )

    def _named_informer(self, object_kind: Kind, name: str) -> Informer:
        return self._informer(object_kind, fieldSelector=f"metadata.name={name}")


def all_synced(*informers: Informer) -> bool:
    """Return whether all informers have completed their first list.

    A reconciler can return early if they have not, because the first list enqueues it again.
    """
    return all(informer.synced.is_set() for informer in informers)


def single_object(informer: Informer) -> Manifest | None:
    """Return the object of an informer that selects by name, or None if it does not exist."""
    return next(iter(informer.objects.values()), None)
