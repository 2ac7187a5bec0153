"""Generate NovaCron's namespaces, with their Pod Security levels, ResourceQuotas and LimitRanges."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from fractions import Fraction
from functools import partial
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

QUOTA_NAME: Final = "novacron-quota"
LIMIT_RANGE_NAME: Final = "novacron-defaults"

HEADROOM: Final = Fraction(1, 10)
"""The fraction of quota to add to the sum of all workloads, for terminating pods and debug pods."""

SURGE: Final = 1
"""The number of API pods that a rolling update adds to the autoscaler's maximum."""

SYSTEM_PODS: Final = 10
"""The pod quota of `novacron-system`: two operator pods, their replacements, and debug pods."""

_CONFIRM_DELETION: Final = {labels.SYNC_OPTIONS: "Prune=confirm,Delete=confirm"}
"""Deleting a namespace deletes all its contents, including PVCs, so Argo CD asks for confirmation."""

_NO_FLUX_PRUNING: Final = {"kustomize.toolkit.fluxcd.io/prune": "disabled"}
"""Flux cannot ask for confirmation, so it must never delete a namespace."""


_object: Final = partial(manifest, "v1", component="namespace")


@dataclass(frozen=True)
class QuotaShare:
    """The quota that one type of container needs."""

    name: str
    count: int
    """The maximum number of such containers."""
    resources: Resources
    is_pod: bool = True
    """Whether each container counts as a pod. A sidecar does not."""


def manifests(region: Region) -> list[Manifest]:
    """Return `novacron` and `novacron-system`, plus the drill and monitoring namespaces if they are used.

    Argo CD, Velero and Istio provide their own namespaces.
    """
    explanation = host_network.explanation_annotation(region)
    objects = [
        _namespace(region, names.NAMESPACE, host_network.enforced_level(region), annotations=explanation),
        *host_network.manifests(region),
        _quota(names.NAMESPACE, quota(region), {labels.EXPLANATION: _quota_explanation(region)}),
        _limit_range(names.NAMESPACE),
        _namespace(region, names.SYSTEM_NAMESPACE, "restricted"),
        _quota(names.SYSTEM_NAMESPACE, {"pods": str(SYSTEM_PODS)}, {}),
        _limit_range(names.SYSTEM_NAMESPACE),
    ]
    if region.drill is not None:
        objects.append(_namespace(region, names.DRILL_NAMESPACE, "restricted"))
    if region.monitoring.prometheus or traces.runs_jaeger(region):
        # Node exporters mount host paths, so a stricter level would prevent the monitoring stack from
        # starting.
        objects.append(_namespace(region, region.monitoring.namespace, "privileged", warn="baseline"))
    return objects


def shares(region: Region) -> list[QuotaShare]:
    """Return the quota share of every workload in `novacron`, each at its maximum size."""
    result = [
        QuotaShare(names.API, _api_pods(region), region.api.resources),
        QuotaShare(names.CONSENSUS, max(CONSENSUS_SIZES), region.consensus.resources),
    ]
    if region.dwcp.enabled:
        result.append(QuotaShare(names.DWCP, region.agent.max_nodes, region.agent.resources))
        result.append(QuotaShare(names.DWCP_STORE, 1, region.store.resources))
    if spare := spare_capacity.pod_count(region):
        result.append(QuotaShare("spare capacity", spare, region.api.resources))
    if region.backup.enabled:
        result.append(QuotaShare(names.CONSENSUS_BACKUP, 1, consensus_backup.RESOURCES))
    if region.postgresql is not None:
        result += _database_shares(region.postgresql)
    if region.redis is not None:
        servers = 2 * region.redis.masters
        result += [
            QuotaShare("redis", servers, region.redis.resources),
            QuotaShare("redis sidecars", 2 * servers, redis.SIDECAR_RESOURCES, is_pod=False),
        ]
    meshed = sum(share.count for share in result if sidecar.in_mesh(region, share.name))
    if meshed:
        result.append(QuotaShare("sidecars", meshed, sidecar.RESOURCES, is_pod=False))
    return result


def _api_pods(region: Region) -> int:
    """Return the most API pods. A canary or blue-green release runs both versions at full size."""
    maximum = region.api.max_replicas
    return 2 * maximum if region.api.is_judged else maximum + SURGE


def _database_shares(settings: Postgresql) -> list[QuotaShare]:
    """Return the shares of PostgreSQL's servers, their creation Job, archivers and poolers."""
    servers = 1 + settings.replicas + 1
    poolers = postgresql.POOLER_COUNT + 1
    return [
        QuotaShare("postgresql", servers, settings.resources),
        QuotaShare("archivers", servers, postgresql_archive.SIDECAR_RESOURCES, is_pod=False),
        QuotaShare("poolers", poolers, postgresql.POOLER_RESOURCES),
    ]


def quota(region: Region) -> dict[str, str]:
    """Return the `hard` limits of `novacron`: the sum of all shares plus the headroom."""
    all_shares = shares(region)
    return {
        "pods": str(math.ceil(sum(share.count for share in all_shares if share.is_pod) * (1 + HEADROOM))),
        "requests.cpu": _sum(all_shares, lambda resources: resources["requests"]["cpu"]),
        "requests.memory": _sum(all_shares, lambda resources: resources["requests"]["memory"]),
        "limits.memory": _sum(all_shares, lambda resources: resources["limits"]["memory"]),
    }


def _sum(all_shares: list[QuotaShare], amount: Callable[[dict[str, dict[str, str]]], str]) -> str:
    amounts = (parse(amount(share.resources.manifest())).times(share.count) for share in all_shares)
    return str(total(amounts).times(1 + HEADROOM).rounded_up())


def _quota_explanation(region: Region) -> str:
    counted = " + ".join(f"{share.count} {share.name}" for share in shares(region))
    return f"Sized for {counted} (each at its maximum), plus {int(HEADROOM * 100)}% headroom"


def _namespace(
    region: Region, name: str, enforce: str, warn: str = "restricted", annotations: Mapping[str, str] = {}
) -> Manifest:
    """Return a Namespace whose Pod Security levels are pinned to the Kubernetes version in the fleet file.

    A cluster upgrade therefore changes the enforced rules only when the fleet file is updated.
    """
    levels = {}
    for mode, level in (("enforce", enforce), ("audit", warn), ("warn", warn)):
        levels[f"pod-security.kubernetes.io/{mode}"] = level
        levels[f"pod-security.kubernetes.io/{mode}-version"] = f"v{region.kubernetes}"
    protection = _CONFIRM_DELETION if region.synced_by_argocd else _CONFIRM_DELETION | _NO_FLUX_PRUNING
    return _object("Namespace", name, labels=levels, annotations={**protection, **annotations})


def _quota(namespace: str, hard: Mapping[str, str], annotations: Mapping[str, str]) -> Manifest:
    spec = {"hard": dict(hard)}
    return _object("ResourceQuota", QUOTA_NAME, namespace=namespace, annotations=annotations, spec=spec)


def _limit_range(namespace: str) -> Manifest:
    """Return default resources for containers that set none, including injected ones.

    A quota rejects pods without requests. There is no default CPU limit, because it would throttle a
    container even on an idle node.
    """
    defaults = {"defaultRequest": {"cpu": "100m", "memory": "128Mi"}, "default": {"memory": "512Mi"}}
    spec = {"limits": [{"type": "Container", **defaults}]}
    return _object("LimitRange", LIMIT_RANGE_NAME, namespace=namespace, spec=spec)
