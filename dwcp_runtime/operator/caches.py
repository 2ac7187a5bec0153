"""Everything that the operator looks at in one cluster, each kind followed by a watch of its own."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions import stuck_pods
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.kube.client import Kube
from dwcp_runtime.operator.kube.informer import Informer
from dwcp_runtime.operator.kube.kind import Kind

ALL_PODS = "all-pods"
"""What `changed` gets for a pod of any workload, beside `pods` for those of consensus members."""

TLS_SECRETS = tuple(names.tls_secret(app) for app in (names.CONSENSUS, names.DWCP, names.API))


class Caches:
    """The informers. `changed` gets the plural of a kind whose objects have changed.

    What has a known name is asked for by that name: the operator's role allows no more.
    """

    def __init__(self, kube: Kube, changed: Callable[[str], None], *, environment: str, region: str) -> None:
        self.kube = kube
        self.environment = environment
        self.region_name = region
        self._changed = changed
        self.regions = self._all(kind.REGIONS)
        self.clusters = self._all(kind.CLUSTERS)
        self.stateful_set = self._one(kind.STATEFUL_SETS, names.CONSENSUS)
        self.store = self._one(kind.STATEFUL_SETS, names.DWCP_STORE)
        self.daemon_set = self._one(kind.DAEMON_SETS, names.DWCP)
        self.deployment = self._one(kind.DEPLOYMENTS, names.API)
        self.rollout = self._one(kind.ROLLOUTS, names.API)
        self.pods = self._all(kind.PODS, labelSelector=f"{labels.APP}={names.CONSENSUS}")
        of_region = f"{labels.APP} in ({names.API},{names.CONSENSUS},{names.DWCP},{names.DWCP_STORE})"
        self.all_pods = Informer(
            kube,
            kind.PODS,
            changed=lambda: changed(ALL_PODS),
            selector={"labelSelector": of_region},
            keep=stuck_pods.kept,
        )
        """Only what tells why they don't run."""
        with_claims = f"{labels.APP} in ({names.CONSENSUS},{names.DWCP_STORE})"
        self.claims = self._all(kind.CLAIMS, labelSelector=with_claims)
        self.secrets = {name: self._one(kind.SECRETS, name) for name in TLS_SECRETS}
        self.host_secret = self._one(kind.SECRETS, names.DWCP_HOSTS)
        self.authority = self._one(kind.OWN_SECRETS, names.OPERATOR_AUTHORITY)
        self.known_group = self._one(kind.OWN_CONFIG_MAPS, names.OPERATOR_KNOWN_GROUP)
        self._group = asyncio.TaskGroup()
        self._following: dict[Informer, asyncio.Task[None]] = {}

    @property
    def region(self) -> Manifest | None:
        """The own NovaCronRegion."""
        return self.regions.objects.get(self.region_name)

    def __iter__(self) -> Iterator[Informer]:
        """Those that are followed now."""
        return iter(tuple(self._following))

    async def run(self) -> None:
        workloads = (self.stateful_set, self.daemon_set, self.deployment)
        async with self._group:
            of_pods = (self.pods, self.all_pods, self.claims, self.known_group)
            for informer in (self.regions, self.clusters, *workloads, *of_pods):
                self.follow(informer)
            await asyncio.Event().wait()

    def follow(self, informer: Informer, *, wanted: bool = True) -> None:
        """Follow one more, or stop it. The operator's role lets it look at nothing that its region lacks."""
        if wanted and informer not in self._following:
            self._following[informer] = self._group.create_task(informer.run())
        elif not wanted and informer in self._following:
            self._following.pop(informer).cancel()

    def _all(self, of: Kind, **selector: str) -> Informer:
        return Informer(self.kube, of, changed=lambda: self._changed(of.plural), selector=selector)

    def _one(self, of: Kind, name: str) -> Informer:
        return self._all(of, fieldSelector=f"metadata.name={name}")


def known(*informers: Informer) -> bool:
    """Whether these have read their objects once. When they do, whatever looks at them is asked to look."""
    return all(informer.synced.is_set() for informer in informers)


def only(informer: Informer) -> Manifest | None:
    """The object of an informer that asks for one by its name."""
    return next(iter(informer.objects.values()), None)
