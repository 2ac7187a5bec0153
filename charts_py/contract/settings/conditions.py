"""The conditions under which a setting takes effect. A setting lists its own in `only_if`."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from charts_py.contract.accessors import value_at
from charts_py.contract.schema.setting import Condition, to_plain_data

if TYPE_CHECKING:
    from charts_py.contract.region import Region
    from charts_py.contract.settings.environment import Environment

DEFAULT_MIN_STREAMS: Final = 32


class Use(NamedTuple):
    """One value of a fleet file in one of the regions that it applies to."""

    path: tuple[str | int, ...]
    """The keys below `defaults`, the region or the top of the file."""
    value: Any
    region: Region
    environment: Environment
    installed_add_ons: Callable[[Region], Collection[str]]
    """Returns the keys of the add-ons that Argo CD installs in a region."""

    def installs(self, add_on: object) -> bool:
        return add_on in self.installed_add_ons(self.region)


def _equals(key: str, value: str, is_met: Callable[[Use], object]) -> Condition:
    return Condition(text=f"`{key}` is `{value}`", fix=f"Set {key} to {value}", is_met=is_met)


def _is_set(key: str, is_met: Callable[[Use], object]) -> Condition:
    return Condition(text=f"`{key}` is set", fix=f"Set {key}", is_met=is_met)


def _is_unset(key: str, is_set: Callable[[Use], object]) -> Condition:
    return Condition(text=f"`{key}` is not set", fix=f"Remove {key}", is_met=lambda use: not is_set(use))


RUNTIME: Final = Condition(text="`runtime` is `true`", fix="", is_met=lambda use: use.region.runtime)
REGISTRY: Final = _is_set("images.registry", lambda use: use.region.images.registry)
ARGOCD: Final = Condition(
    text="`argocd.mode` is not `none`",
    fix="Set argocd.mode to hub or per-cluster",
    is_met=lambda use: use.region.synced_by_argocd,
)
HUB: Final = _equals("argocd.mode", "hub", lambda use: use.environment.argocd.mode == "hub")
ORDERED_BY_HUB: Final = replace(HUB, includes_default=True)
HUB_OR_RECOVERING: Final = Condition(
    text="`argocd.mode` is `hub`, or the region has `backup.recovering`",
    fix=HUB.fix,
    is_met=lambda use: HUB.is_met(use) or use.region.backup.recovering,
)
SOAKED_BY_HUB: Final = Condition(
    text="`argocd.mode` is `hub` and `argocd.regionByRegion` is `true`",
    fix="Set both, so that regions wait for each other",
    is_met=lambda use: (
        (HUB.is_met(use) and use.environment.argocd.region_by_region)
        or not use.environment.argocd.soak_seconds
    ),
)

CLOUD: Final = Condition(
    text="`provider` is a cloud provider", fix="Set provider", is_met=lambda use: use.region.cloud.is_cloud
)
AZURE: Final = _equals("provider", "azure", lambda use: use.region.provider == "azure")
CLOUD_OR_SPARE_PODS: Final = Condition(
    text="`provider` is a cloud provider or `nodes.sparePods` is set",
    fix="Set one of them",
    is_met=lambda use: use.region.cloud.is_cloud or (use.region.nodes and use.region.nodes.spare_pods),
)


def autoscaler(name: str) -> Condition:
    return _equals(
        "nodes.autoscaler", name, lambda use: use.region.nodes and use.region.nodes.autoscaler == name
    )


BACKUPS: Final = _equals("backup.enabled", "true", lambda use: use.region.backup.enabled)
BACKUPS_MESH_OR_DNS: Final = Condition(
    text="the region has backups, a mesh or `dns`",
    fix=BACKUPS.fix,
    is_met=lambda use: BACKUPS.is_met(use) or MESH.is_met(use) or use.region.dns or not use.value,
)
CROSS_REGION_BUCKET: Final = _is_set("backup.crossRegion", lambda use: use.region.backup.cross_region)
POSTGRESQL_ARCHIVE: Final = Condition(
    text="`postgresql` has backups or replicates another region",
    fix="Set postgresql and backup.enabled",
    is_met=lambda use: use.region.postgresql and (BACKUPS.is_met(use) or use.region.postgresql_origin),
)
CERT_MANAGER: Final = _equals(
    "security.certificates", "cert-manager", lambda use: use.region.security.certificates == "cert-manager"
)

PROMETHEUS: Final = _equals("monitoring.prometheus", "true", lambda use: use.region.monitoring.prometheus)
PROMETHEUS_OR_JAEGER: Final = Condition(
    text="`monitoring.prometheus` is `true` or `traces` deploys Jaeger",
    fix=PROMETHEUS.fix,
    is_met=lambda use: PROMETHEUS.is_met(use) or (use.region.traces and JAEGER.is_met(use)),
)
JAEGER: Final[Condition] = _is_unset(
    "traces.endpoint", lambda use: use.region.traces and use.region.traces.endpoint
)


def _sets_autoscaler(use: Use) -> bool:
    """A federation has one autoscaler, which takes its targets from the first region."""
    if use.region.federation is None:
        return True
    first = next(region.api for region in use.environment.regions if region.federation)
    target = first.cpu_utilization if use.path[-1] == "cpuUtilization" else first.requests_per_second
    return bool(target == use.value)


OWN_AUTOSCALER: Final = Condition(
    text="the region is outside the `federation`, or is its first region",
    fix="Set the value in the federation's first region",
    is_met=_sets_autoscaler,
    includes_default=True,
)


def _has_gateway(region: Region) -> bool:
    return region.service_mesh.enabled and region.api.host is not None


MESH: Final[Condition] = _equals("serviceMesh.enabled", "true", lambda use: use.region.service_mesh.enabled)
PLAIN_HTTP: Final = Condition(
    text="`serviceMesh.enabled` is `false`", fix="", is_met=lambda use: not MESH.is_met(use)
)
"""Disabling the mesh for `consensus.plainKeys` would open etcd to clients without a certificate."""
RIGHTS: Final = _is_set("consensus.rights", lambda use: use.region.consensus.rights is not None)
RIGHTS_ENFORCED: Final = Condition(
    text="`serviceMesh.enabled` is `false` or `consensus.rightsInMesh` is `true`",
    fix="Every client that may connect to etcd can read and write all keys. List each client's "
    "ServiceAccount with name and namespace, and set consensus.rightsInMesh to true",
    is_met=lambda use: not MESH.is_met(use) or use.region.has_mesh_rights,
    in_every_region=True,
)
API_HOST: Final = _is_set("api.host", lambda use: use.region.api.host)

PUBLISHED_NAMES: Final = Condition(
    text="the region has `network.dwcpEndpoint`, `api.host` in a mesh, or the external-dns add-on",
    fix="Add one of them",
    is_met=lambda use: (
        _has_gateway(use.region)
        or (DWCP.is_met(use) and DWCP_ENDPOINT.is_met(use))
        or use.installs("externalDns")
    ),
)
ROUTE_53: Final = Condition(
    text="`dns.provider` is `route53`",
    fix="Other providers take their routing from the load balancer that you create. Use Route 53",
    is_met=lambda use: use.region.dns and use.region.dns.provider == "route53",
    includes_default=True,
)


def routed_by(policy: str) -> Condition:
    def is_met(use: Use) -> bool:
        dns = use.region.dns
        return dns is not None and dns.shared is not None and dns.shared.by == policy

    return _equals("dns.shared.by", policy, is_met)


RESTRICTED_DNS: Final = _is_unset("network.dnsAnywhere", lambda use: use.region.network.dns_anywhere)

DWCP: Final[Condition] = _equals("dwcp.enabled", "true", lambda use: use.region.dwcp.enabled)
DWCP_OR_NODE_GROUPS: Final = Condition(
    text="`dwcp.enabled` is `true` or `nodes.groups` is set",
    fix=DWCP.fix,
    is_met=lambda use: DWCP.is_met(use) or (use.region.nodes and use.region.nodes.groups),
)
DWCP_ENDPOINT: Final[Condition] = _is_set(
    "network.dwcpEndpoint", lambda use: use.region.network.dwcp_endpoint
)
NO_RATE_LIMIT: Final = _is_unset(
    "dwcp.networking.rateLimit",
    # A `maxStreams` below the default of `minStreams` is valid only if both are set.
    lambda use: (
        use.region.dwcp.networking.rate_limit and use.region.dwcp.amst.max_streams >= DEFAULT_MIN_STREAMS
    ),
)
NO_AGENT_PVC: Final = _is_unset("agent.volume.size", lambda use: use.region.agent.volume.size)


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


RESTRICTED_SENDERS: Final = Condition(
    text="every host and region that sends to this region states its networks",
    fix="One sender without networks opens the DWCP port to every address. Set cidrs in all store.hosts and "
    "network.dwcpCIDRs in the other regions",
    is_met=lambda use: _restricts_senders(use.region),
)
RESTRICTING_RECEIVER: Final = Condition(
    text="this region sends to another one, all of whose senders state their networks",
    fix="Set network.dwcpEndpoint and network.dwcpCIDRs in each region, and cidrs in all store.hosts",
    is_met=_has_restricting_receiver,
)
SHARED_GROUP: Final = Condition(
    text="another host or a quota has the same group",
    fix="Check the spelling of the group",
    is_met=lambda use: (
        [host.group for host in use.region.store.hosts].count(use.value) > 1
        or any(quota.group == use.value for quota in use.region.store.quotas or ())
    ),
)


def _has_own_storage_class(use: Use) -> bool:
    region = use.region
    volumes = [region.consensus.volume, *([region.store.volume] if region.dwcp.enabled else [])]
    return any(volume.storage_class is None for volume in volumes)


OWN_STORAGE_CLASS: Final = Condition(
    text="etcd or the replica store uses NovaCron's StorageClass",
    fix="Remove storageClass from consensus.volume or store.volume before the first deployment",
    is_met=_has_own_storage_class,
)
OWN_STORE_CLASS: Final = Condition(
    text="`store.volume.storageClass` is not set",
    fix="Your StorageClass determines the file system. Use NovaCron's class in a new region",
    is_met=lambda use: use.region.store.volume.storage_class is None,
)


def _configures_add_on(use: Use) -> bool:
    # `novacron init` records these facts about a cluster before the region needs the add-on.
    describes_cluster = use.path[2:] == ("managed",) and not use.value
    return describes_cluster or use.path[-2:] == ("global", "platform") or use.installs(use.path[1])


def _is_managed(use: Use) -> bool:
    if _configures_add_on(use):
        return True
    return value_at(to_plain_data(use.region.add_ons), str(use.path[1]), "managed") is not False


MANAGED: Final = Condition(
    text="the add-on is `managed`",
    fix="Move the value to your own installation of the add-on",
    is_met=_is_managed,
    includes_default=True,
)


def add_on_installed(needed_by: str) -> Condition:
    return Condition(
        text=f"the add-on is not built into the provider and is needed by {needed_by}",
        fix="Enable that feature",
        is_met=_configures_add_on,
        includes_default=True,
    )
