"""List the layers of a region in deployment order, and the components in each layer.

To add a component, see this package's `README.md`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from types import MappingProxyType
from typing import Final, NamedTuple

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.repository import USER_COMPONENT
from charts_py.resources import (
    additions,
    external_secrets,
    federation,
    image_policy,
    namespaces,
    priority_classes,
    redis,
    volumes,
)
from charts_py.resources.access import access
from charts_py.resources.api import api
from charts_py.resources.backup import backup, drill
from charts_py.resources.consensus import consensus
from charts_py.resources.dashboards import config_maps as dashboards
from charts_py.resources.dwcp import dwcp
from charts_py.resources.mesh import mesh
from charts_py.resources.monitoring import monitoring, traces
from charts_py.resources.network import dns
from charts_py.resources.network import policies as network_policies
from charts_py.resources.nodes import nodes
from charts_py.resources.operator import operator
from charts_py.resources.postgresql import postgresql
from charts_py.resources.vms import vms


class ComponentEntry(NamedTuple):
    """A component's manifest function, and its row in the table in `docs/reference/features.md`."""

    manifests: Callable[[Region], list[Manifest]]
    """Returns the component's objects for a region, or none if the fleet file does not enable it."""
    description: str = ""
    """The description in the table, in Markdown. A component without one has no row."""
    enabled_by: str = ""
    """The YAML that enables the component in a fleet file."""
    variants: Mapping[str, str] = MappingProxyType({})
    """The descriptions of optional features, by the YAML that enables them. Each gets its own row."""


Components = Mapping[str, ComponentEntry]
"""Components by name. The name is also the directory in the generated manifests."""

_BACKUP: Final = "backup: {enabled: true, bucket: {name: backups, region: eu-west-1}}"
_CERT_MANAGER: Final = "security: {certificates: cert-manager, issuer: {name: novacron-ca}}"
_PROMETHEUS: Final = "monitoring: {prometheus: true}"
_PUBLIC: Final = "api: {host: api.eu-west-1.example.com}\nserviceMesh: {enabled: true}"

CORE: Final[Components] = {
    "namespaces": ComponentEntry(
        namespaces.manifests, "Namespaces with Pod Security levels, quotas and limit ranges"
    ),
    "priority-classes": ComponentEntry(priority_classes.manifests, "Priority classes"),
    "storage-classes": ComponentEntry(
        volumes.manifests, "Storage and volume snapshot classes", "provider: aws"
    ),
    "network-policies": ComponentEntry(
        network_policies.manifests,
        "Network policies that deny all traffic that NovaCron does not need",
    ),
    "secrets": ComponentEntry(
        external_secrets.manifests,
        "[Secrets](../guides/secrets.md) from the External Secrets Operator",
        "secrets: {aws: {}}",
    ),
    "nodes": ComponentEntry(
        nodes.manifests,
        "[Node autoscaling](../guides/nodes.md) with the Cluster Autoscaler or Karpenter",
        "provider: aws\nnodes: {autoscaler: cluster-autoscaler, groups: [{name: novacron, maxNodes: 80}]}",
    ),
    "operator": ComponentEntry(operator.manifests, "The operator, its CRDs and the fleet's custom resources"),
    "api": ComponentEntry(
        api.manifests,
        "The regional API and its autoscaler",
        variants={
            f"api: {{requestsPerSecond: 1000}}\n{_PROMETHEUS}": (
                "[Request rate](../guides/operations.md#autoscale-the-api-by-request-rate) as an HPA metric"
            ),
            "api: {recommender: true}": "Resource recommendations from the Vertical Pod Autoscaler",
            f"api: {{strategy: canary}}\n{_PROMETHEUS}": (
                "[Canary releases](../guides/canary-releases.md) of the API"
            ),
            f"api: {{strategy: blueGreen}}\n{_PROMETHEUS}": (
                "[Blue-green releases](../guides/canary-releases.md) of the API"
            ),
        },
    ),
    "consensus": ComponentEntry(
        consensus.manifests,
        "The etcd cluster, with a disruption budget that protects its quorum",
        "dwcp: {acp: {nodes: 7}}",
    ),
    "postgresql": ComponentEntry(
        postgresql.manifests,
        "[PostgreSQL](../guides/postgresql.md)",
        "postgresql: {}",
    ),
    "redis": ComponentEntry(redis.manifests, "[Redis](../guides/redis.md)", f"redis: {{}}\n{_CERT_MANAGER}"),
    "mesh": ComponentEntry(
        mesh.manifests,
        "Istio: mutual TLS, authorization, gateway, retries and failover",
        "serviceMesh: {enabled: true}",
    ),
    "dns": ComponentEntry(
        dns.manifests,
        "[Public DNS records](../guides/dns.md) and their certificates",
        f"dns: {{provider: route53, issuer: {{name: letsencrypt}}}}\n{_PUBLIC}",
        variants={
            "dns: {provider: route53, shared: {host: api.example.com, healthCheck: "
            f"0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c01}}}}\n{_PUBLIC}": "One host name with DNS failover"
        },
    ),
    "backup": ComponentEntry(
        backup.manifests,
        "[Backups](../guides/backups.md#backup-schedules-and-retention) with Velero",
        _BACKUP,
    ),
    "drill": ComponentEntry(
        drill.manifests,
        "[A monthly restore test](../guides/backups.md#restore-tests) of the newest backup",
        f"drill: {{}}\n{_BACKUP}",
    ),
    "vms": ComponentEntry(
        vms.manifests,
        "Replication of KubeVirt VMs [to another region](../guides/vm-replication.md#kubevirt)",
        f"vms: [{{select: {{namespace: shop}}, to: us-east-1}}]\n{_CERT_MANAGER}",
    ),
    "access": ComponentEntry(
        access.manifests,
        "[RBAC roles for your teams](../concepts/security-model.md#rbac-roles)",
        "access: {operators: [novacron-operators]}",
    ),
    "image-policy": ComponentEntry(
        image_policy.manifests, enabled_by="imagePolicy: {registries: [registry.example.com/team]}"
    ),
    USER_COMPONENT: ComponentEntry(additions.user_manifests),
}
"""The control plane, and everything that the region's cluster needs to run it."""

MONITORING: Final[Components] = {
    "monitoring": ComponentEntry(
        monitoring.manifests,
        "Prometheus monitors and alerts, with [runbooks](../README.md#runbooks)",
        _PROMETHEUS,
    ),
    "dashboards": ComponentEntry(
        dashboards.manifests,
        "Grafana [dashboards](../guides/monitoring.md)",
        f"dashboards: {{}}\n{_PROMETHEUS}",
    ),
    "traces": ComponentEntry(traces.manifests, "[Tracing](../guides/tracing.md) with Jaeger", "traces: {}"),
}


def _runtime_manifests(component: ComponentEntry, region: Region) -> list[Manifest]:
    return component.manifests(region) if region.runtime else []


def _only_with_runtime(layers: Mapping[str, Components]) -> Mapping[str, Components]:
    """Return `layers` with every component but the user's manifests empty in a region without the runtime."""
    result = {layer: dict(components) for layer, components in layers.items()}
    for layer, components in layers.items():
        for name, component in components.items():
            if name != USER_COMPONENT:
                result[layer][name] = component._replace(manifests=partial(_runtime_manifests, component))
    return result


_LAYERS: Final[Mapping[str, Components]] = {
    "core": CORE,
    "dwcp": {
        "dwcp": ComponentEntry(
            dwcp.manifests,
            "[Node agents](../reference/node-agent.md) and "
            "[the replica store](../reference/node-agent.md#replica-store)",
        )
    },
    "monitoring": MONITORING,
    names.FEDERATION: {
        "api": ComponentEntry(
            federation.manifests,
            "[One API across several regions](../guides/federation.md) with Karmada",
            "federation: {karmada: karmada}",
        )
    },
}

LAYERS: Final = _only_with_runtime(_LAYERS)
"""The layers in deployment order. The agents roll out separately, and the last layer goes to Karmada."""


def manifests(region: Region) -> dict[str, dict[str, list[Manifest]]]:
    """Return the objects of a region by layer and component, omitting empty layers and components."""
    result: dict[str, dict[str, list[Manifest]]] = {}
    for layer, components in LAYERS.items():
        for name, component in components.items():
            if objects := additions.with_additions(region, component.manifests(region)):
                result.setdefault(layer, {})[name] = objects
    return result
