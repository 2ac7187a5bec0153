"""The conditions under which a setting takes effect. A setting lists its own in `only_if`.

`charts_py/synth/condition_checks.py` tests them, because that needs a `Region`, which consists of settings.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from charts_py.contract.schema.setting import Condition

DEFAULT_MIN_STREAMS: Final = 32


def _equals(key: str, value: str) -> Condition:
    return Condition(text=f"`{key}` is `{value}`", fix=f"Set {key} to {value}")


def _is_set(key: str) -> Condition:
    return Condition(text=f"`{key}` is set", fix=f"Set {key}")


def _is_unset(key: str) -> Condition:
    return Condition(text=f"`{key}` is not set", fix=f"Remove {key}")


RUNTIME: Final = Condition(text="`runtime` is `true`", fix="")
REGISTRY: Final = _is_set("images.registry")
ARGOCD: Final = Condition(text="`argocd.mode` is not `none`", fix="Set argocd.mode to hub or per-cluster")
HUB: Final = _equals("argocd.mode", "hub")
ORDERED_BY_HUB: Final = replace(HUB, includes_default=True)
HUB_OR_RECOVERING: Final = Condition(
    text="`argocd.mode` is `hub`, or the region has `backup.recovering`", fix=HUB.fix
)
SOAKED_BY_HUB: Final = Condition(
    text="`argocd.mode` is `hub` and `argocd.regionByRegion` is `true`",
    fix="Set both, so that regions wait for each other",
)

CLOUD: Final = Condition(text="`provider` is a cloud provider", fix="Set provider")
AZURE: Final = _equals("provider", "azure")


def autoscaler(name: str) -> Condition:
    return _equals("nodes.autoscaler", name)


BACKUPS: Final = _equals("backup.enabled", "true")
BACKUPS_MESH_OR_DNS: Final = Condition(text="the region has backups, a mesh or `dns`", fix=BACKUPS.fix)
CROSS_REGION_BUCKET: Final = _is_set("backup.crossRegion")
POSTGRESQL_ARCHIVE: Final = Condition(
    text="`postgresql` has backups or replicates another region", fix="Set postgresql and backup.enabled"
)
CERT_MANAGER: Final = _equals("security.certificates", "cert-manager")

PROMETHEUS: Final = _equals("monitoring.prometheus", "true")
PROMETHEUS_OR_JAEGER: Final = Condition(
    text="`monitoring.prometheus` is `true` or `traces` deploys Jaeger", fix=PROMETHEUS.fix
)
JAEGER: Final = _is_unset("traces.endpoint")

OWN_AUTOSCALER: Final = Condition(
    text="the region is outside the `federation`, or is its first region",
    fix="Set the value in the federation's first region",
    includes_default=True,
)

MESH: Final = _equals("serviceMesh.enabled", "true")
PLAIN_HTTP: Final = Condition(text="`serviceMesh.enabled` is `false`", fix="")
"""Disabling the mesh for `consensus.plainKeys` would open etcd to clients without a certificate."""
API_HOST: Final = _is_set("api.host")
PUBLIC_HOSTS: Final = Condition(
    text="`api.host` is set or the fleet has an app", fix="Set api.host, or call expose in an app"
)

PUBLISHED_NAMES: Final = Condition(
    text="the region has `network.dwcpEndpoint`, a mesh with `api.host` or an app, or the external-dns "
    "add-on",
    fix="Add one of them",
)
ROUTE_53: Final = Condition(
    text="`dns.provider` is `route53`",
    fix="Other providers take their routing from the load balancer that you create. Use Route 53",
    includes_default=True,
)


def routed_by(policy: str) -> Condition:
    return _equals("dns.shared.by", policy)


RESTRICTED_DNS: Final = _is_unset("network.dnsAnywhere")

DWCP: Final = _equals("dwcp.enabled", "true")
DWCP_OR_NODE_GROUPS: Final = Condition(text="`dwcp.enabled` is `true` or `nodes.groups` is set", fix=DWCP.fix)
DWCP_ENDPOINT: Final = _is_set("network.dwcpEndpoint")
NO_RATE_LIMIT: Final = _is_unset("dwcp.networking.rateLimit")
NO_AGENT_PVC: Final = _is_unset("agent.volume.size")

RESTRICTED_SENDERS: Final = Condition(
    text="every host and region that sends to this region states its networks",
    fix="One sender without networks opens the DWCP port to every address. Set cidrs in all store.hosts and "
    "network.dwcpCIDRs in the other regions",
)
RESTRICTING_RECEIVER: Final = Condition(
    text="this region sends to another one, all of whose senders state their networks",
    fix="Set network.dwcpEndpoint and network.dwcpCIDRs in each region, and cidrs in all store.hosts",
)
SHARED_GROUP: Final = Condition(
    text="another host or a quota has the same group", fix="Check the spelling of the group"
)

OWN_STORAGE_CLASS: Final = Condition(
    text="etcd, the replica store or PostgreSQL uses NovaCron's StorageClass",
    fix="Remove storageClass from consensus.volume or store.volume before the first deployment",
)
OWN_STORE_CLASS: Final = Condition(
    text="`store.volume.storageClass` is not set",
    fix="Your StorageClass determines the file system. Use NovaCron's class in a new region",
)

MANAGED: Final = Condition(
    text="the add-on is `managed`",
    fix="Move the value to your own installation of the add-on",
    includes_default=True,
)
NOT_FROM_PROVIDER: Final = Condition(
    text="the provider's clusters do not include it", fix="", includes_default=True
)
