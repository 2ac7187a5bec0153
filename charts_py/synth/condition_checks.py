"""Test the conditions that `charts_py/contract/settings/conditions.py` declares. No I/O."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Any, Final, NamedTuple

from charts_py.contract.region import Region
from charts_py.contract.schema.setting import Condition
from charts_py.contract.settings import conditions
from charts_py.contract.settings.environment import Environment
from charts_py.resources.volumes import has_volume_without_class


class Use(NamedTuple):
    """One value of a fleet file in one of the regions that it applies to."""

    path: tuple[str | int, ...]
    """The keys below `defaults`, the region or the top of the file."""
    value: Any
    region: Region
    environment: Environment
    installed_add_ons: Callable[[Region], Collection[str]]
    """Returns the keys of the add-ons that Argo CD installs in a region."""
    has_app: bool = False

    def installs(self, add_on: object) -> bool:
        return add_on in self.installed_add_ons(self.region)


def is_met(condition: Condition, use: Use) -> bool:
    return bool(CHECKS[condition](use))


def _is_hub(use: Use) -> bool:
    return use.environment.argocd.mode == "hub"


def _has_autoscaler(name: str) -> Callable[[Use], object]:
    return lambda use: use.region.nodes and use.region.nodes.autoscaler == name


def _is_routed_by(policy: str) -> Callable[[Use], object]:
    return lambda use: use.region.dns and use.region.dns.shared and use.region.dns.shared.by == policy


def _sets_autoscaler(use: Use) -> bool:
    """A federation has one autoscaler, which takes its targets from the first region."""
    if use.region.federation is None:
        return True
    first = next(region.api for region in use.environment.regions if region.federation)
    target = first.cpu_utilization if use.path[-1] == "cpuUtilization" else first.requests_per_second
    return bool(target == use.value)


def _restricts_senders(region: Region) -> bool:
    return all(sender.cidrs for sender in region.senders)


def _has_restricting_receiver(use: Use) -> bool:
    region = use.region
    vm_targets = {each.to for each in region.vms or ()}
    return any(
        (other.name in vm_targets or any(peer.region == region.name for peer in other.peers))
        and _restricts_senders(other)
        for other in use.environment.regions
    )


def _describes_cluster(use: Use) -> bool:
    return use.path[2:] == ("managed",) and not use.value


def _is_managed(use: Use) -> bool:
    return _describes_cluster(use) or bool(
        use.region.add_ons and use.region.add_ons[str(use.path[1])].managed
    )


CHECKS: Final[Mapping[Condition, Callable[[Use], object]]] = {
    conditions.RUNTIME: lambda use: use.region.runtime,
    conditions.REGISTRY: lambda use: use.region.images.registry,
    conditions.ARGOCD: lambda use: use.region.synced_by_argocd,
    conditions.HUB: _is_hub,
    conditions.ORDERED_BY_HUB: _is_hub,
    conditions.HUB_OR_RECOVERING: lambda use: _is_hub(use) or use.region.backup.recovering,
    conditions.SOAKED_BY_HUB: lambda use: (
        (_is_hub(use) and use.environment.argocd.region_by_region) or not use.environment.argocd.soak_seconds
    ),
    conditions.CLOUD: lambda use: use.region.cloud.is_cloud,
    conditions.AZURE: lambda use: use.region.provider == "azure",
    conditions.BACKUPS: lambda use: use.region.backup.enabled,
    conditions.BACKUPS_MESH_OR_DNS: lambda use: (
        is_met(conditions.BACKUPS, use) or is_met(conditions.MESH, use) or use.region.dns or not use.value
    ),
    conditions.CROSS_REGION_BUCKET: lambda use: use.region.backup.cross_region,
    conditions.POSTGRESQL_ARCHIVE: lambda use: (
        use.region.postgresql and (is_met(conditions.BACKUPS, use) or use.region.postgresql_origin)
    ),
    conditions.CERT_MANAGER: lambda use: use.region.security.certificates == "cert-manager",
    conditions.PROMETHEUS: lambda use: use.region.monitoring.prometheus,
    conditions.PROMETHEUS_OR_JAEGER: lambda use: (
        is_met(conditions.PROMETHEUS, use) or (use.region.traces and is_met(conditions.JAEGER, use))
    ),
    conditions.JAEGER: lambda use: not (use.region.traces and use.region.traces.endpoint),
    conditions.OWN_AUTOSCALER: _sets_autoscaler,
    conditions.MESH: lambda use: use.region.service_mesh.enabled,
    conditions.PLAIN_HTTP: lambda use: not is_met(conditions.MESH, use),
    conditions.API_HOST: lambda use: use.region.api.host,
    conditions.PUBLIC_HOSTS: lambda use: use.region.api.host or use.has_app,
    conditions.PUBLISHED_NAMES: lambda use: (
        (is_met(conditions.MESH, use) and is_met(conditions.PUBLIC_HOSTS, use))
        or (is_met(conditions.DWCP, use) and is_met(conditions.DWCP_ENDPOINT, use))
        or use.installs("externalDns")
    ),
    conditions.ROUTE_53: lambda use: use.region.dns and use.region.dns.provider == "route53",
    conditions.RESTRICTED_DNS: lambda use: not use.region.network.dns_anywhere,
    conditions.DWCP: lambda use: use.region.dwcp.enabled,
    conditions.DWCP_OR_NODE_GROUPS: lambda use: (
        is_met(conditions.DWCP, use) or (use.region.nodes and use.region.nodes.groups)
    ),
    conditions.DWCP_ENDPOINT: lambda use: use.region.network.dwcp_endpoint,
    # A `maxStreams` below the default of `minStreams` is valid only if both are set.
    conditions.NO_RATE_LIMIT: lambda use: (
        not (
            use.region.dwcp.networking.rate_limit
            and use.region.dwcp.amst.max_streams >= conditions.DEFAULT_MIN_STREAMS
        )
    ),
    conditions.NO_AGENT_PVC: lambda use: not use.region.agent.volume.size,
    conditions.RESTRICTED_SENDERS: lambda use: _restricts_senders(use.region),
    conditions.RESTRICTING_RECEIVER: _has_restricting_receiver,
    conditions.SHARED_GROUP: lambda use: (
        [host.group for host in use.region.store.hosts].count(use.value) > 1
        or any(quota.group == use.value for quota in use.region.store.quotas or ())
    ),
    conditions.OWN_STORAGE_CLASS: lambda use: has_volume_without_class(use.region),
    conditions.OWN_STORE_CLASS: lambda use: use.region.store.volume.storage_class is None,
    conditions.MANAGED: _is_managed,
    conditions.NOT_FROM_PROVIDER: lambda use: _describes_cluster(use) or use.installs(use.path[1]),
    conditions.autoscaler("cluster-autoscaler"): _has_autoscaler("cluster-autoscaler"),
    conditions.autoscaler("karpenter"): _has_autoscaler("karpenter"),
    conditions.routed_by("latency"): _is_routed_by("latency"),
    conditions.routed_by("weight"): _is_routed_by("weight"),
    conditions.routed_by("place"): _is_routed_by("place"),
}
