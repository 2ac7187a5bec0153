"""Our namespaces: their Pod Security level, their quota, and the defaults for containers."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from fractions import Fraction
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.schema.quantity import parse, total
from charts_py.contract.settings.compute import Resources
from charts_py.contract.settings.databases import Postgresql
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES
from charts_py.resources import redis
from charts_py.resources.backup import consensus as consensus_backup
from charts_py.resources.dwcp import host_network
from charts_py.resources.mesh import sidecar
from charts_py.resources.monitoring import traces
from charts_py.resources.nodes import spare_capacity
from charts_py.resources.objects import manifest
from charts_py.resources.postgresql import archive as postgresql_archive
from charts_py.resources.postgresql import postgresql

QUOTA: Final = "novacron-quota"
LIMITS: Final = "novacron-defaults"

HEADROOM: Final = Fraction(1, 10)
"""Share of the quota beyond the sum of all workloads: for pods that are shutting down, and for debug pods."""

SURGE: Final = 1
"""How many API pods an update adds to the autoscaler's maximum, where they roll."""

SYSTEM_PODS: Final = 10
"""Quota of `novacron-system`: the operator's two pods, their successors in an update, and debug pods."""

_KEEP: Final = {labels.SYNC_OPTIONS: "Prune=confirm,Delete=confirm"}
"""Argo CD asks before it deletes a namespace, because all that is in it would go, too, even volume claims."""


@dataclass(frozen=True, kw_only=True)
class Share:
    """What one kind of container may take of a quota."""

    name: str
    count: int
    """How many there are at most."""
    resources: Resources
    """Of each."""
    pods: bool = True
    """Whether each is a pod of its own; a sidecar is not."""


def manifests(region: Region) -> list[Manifest]:
    """`novacron` and `novacron-system`, `monitoring` where there is Prometheus or Jaeger, and that of the
    drills. Argo CD, Velero and Istio bring namespaces of their own."""
    made = [
        _namespace(
            names.NAMESPACE,
            _pod_security(region, enforce=host_network.enforced_level(region)),
            host_network.explanation(region),
        ),
        *host_network.manifests(region),
        _quota(names.NAMESPACE, quota(region), {labels.EXPLANATION: _arithmetic(region)}),
        _limit_range(names.NAMESPACE),
        _namespace(names.SYSTEM_NAMESPACE, _pod_security(region, enforce="restricted"), {}),
        _quota(names.SYSTEM_NAMESPACE, {"pods": str(SYSTEM_PODS)}, {}),
        _limit_range(names.SYSTEM_NAMESPACE),
    ]
    if region.drill is not None:
        made.append(_namespace(names.DRILL_NAMESPACE, _pod_security(region, enforce="restricted"), {}))
    if region.monitoring.prometheus or traces.runs_here(region):
        # Node exporters mount their host: a stricter level would keep the monitoring stack from starting.
        levels = _pod_security(region, enforce="privileged", advise="baseline")
        made.append(_namespace(region.monitoring.namespace, levels, {}))
    return made


def shares(region: Region) -> list[Share]:
    """Everything that may run in `novacron`, each workload at its upper bound."""
    found = [
        Share(name=names.API, count=_api_pods(region), resources=region.api.resources),
        Share(name=names.CONSENSUS, count=max(CONSENSUS_SIZES), resources=region.consensus.resources),
    ]
    if region.dwcp.enabled:
        found.append(Share(name=names.DWCP, count=region.agent.max_nodes, resources=region.agent.resources))
        found.append(Share(name=names.DWCP_STORE, count=1, resources=region.store.resources))
    if spare := spare_capacity.count(region):
        found.append(Share(name="spare capacity", count=spare, resources=region.api.resources))
    if region.backup.enabled:
        found.append(Share(name=names.CONSENSUS_BACKUP, count=1, resources=consensus_backup.RESOURCES))
    if region.postgresql is not None:
        found += _database_shares(region.postgresql)
    if region.redis is not None:
        servers = 2 * region.redis.masters
        found += [
            Share(name="redis", count=servers, resources=region.redis.resources),
            Share(name="redis sidecars", count=2 * servers, resources=redis.BESIDE, pods=False),
        ]
    meshed = sum(share.count for share in found if sidecar.in_mesh(region, share.name))
    if meshed:
        found.append(Share(name="sidecars", count=meshed, resources=sidecar.RESOURCES, pods=False))
    return found


def _api_pods(region: Region) -> int:
    """A new version that is judged has as many pods as the old one, which stays until the end."""
    most = region.api.max_replicas
    return 2 * most if region.api.is_judged else most + SURGE


def _database_shares(settings: Postgresql) -> list[Share]:
    """PostgreSQL's servers and the job that makes a new one, each with its archiver, and the poolers."""
    servers = 1 + settings.replicas + 1
    poolers = postgresql.POOLER_COUNT + 1
    return [
        Share(name="postgresql", count=servers, resources=settings.resources),
        Share(name="archivers", count=servers, resources=postgresql_archive.SIDECAR, pods=False),
        Share(name="poolers", count=poolers, resources=postgresql.POOLER_RESOURCES),
    ]


def quota(region: Region) -> dict[str, str]:
    """The `hard` limits of `novacron`: the sum of all shares and the headroom."""
    parts = shares(region)
    return {
        "pods": str(math.ceil(sum(share.count for share in parts if share.pods) * (1 + HEADROOM))),
        "requests.cpu": _sum(parts, lambda resources: resources["requests"]["cpu"]),
        "requests.memory": _sum(parts, lambda resources: resources["requests"]["memory"]),
        "limits.memory": _sum(parts, lambda resources: resources["limits"]["memory"]),
    }


def _sum(parts: list[Share], amount: Callable[[dict[str, dict[str, str]]], str]) -> str:
    each = (parse(amount(share.resources.manifest())).times(share.count) for share in parts)
    return str(total(each).times(1 + HEADROOM).rounded_up())


def _arithmetic(region: Region) -> str:
    counted = " + ".join(f"{share.count} {share.name}" for share in shares(region))
    return f"Sized for {counted} (each at its maximum), plus {int(HEADROOM * 100)}% headroom"


def _pod_security(region: Region, *, enforce: str, advise: str = "restricted") -> dict[str, str]:
    """Pinned to the cluster's version, so that an upgrade of the cluster changes what is enforced only when
    the fleet says so."""
    found = {}
    for mode, level in (("enforce", enforce), ("audit", advise), ("warn", advise)):
        found[f"pod-security.kubernetes.io/{mode}"] = level
        found[f"pod-security.kubernetes.io/{mode}-version"] = f"v{region.kubernetes}"
    return found


def _namespace(name: str, more: Mapping[str, str], annotations: Mapping[str, str]) -> Manifest:
    return manifest(
        "v1", "Namespace", name, component="namespace", labels=more, annotations={**_KEEP, **annotations}
    )


def _quota(namespace: str, hard: Mapping[str, str], annotations: Mapping[str, str]) -> Manifest:
    return manifest(
        "v1",
        "ResourceQuota",
        QUOTA,
        namespace=namespace,
        component="namespace",
        annotations=annotations,
        spec={"hard": dict(hard)},
    )


def _limit_range(namespace: str) -> Manifest:
    """For containers that say nothing, injected ones included: a quota refuses pods without requests. No CPU
    limit, because it would throttle on an idle node."""
    spec = {
        "limits": [
            {
                "type": "Container",
                "defaultRequest": {"cpu": "100m", "memory": "128Mi"},
                "default": {"memory": "512Mi"},
            }
        ]
    }
    return manifest("v1", "LimitRange", LIMITS, namespace=namespace, component="namespace", spec=spec)
