"""Turn a NovaCronCluster into the effective settings of each of its regions.

If a region's cluster lacks an add-on, the dependent features are disabled so that the rest of the region can
still start.
"""

from __future__ import annotations

from collections.abc import Mapping, Set
from dataclasses import dataclass, replace
from typing import Any, Final

from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.region import Region
from charts_py.contract.schema.load import load
from charts_py.contract.schema.patterns import REGION_NAME
from charts_py.contract.schema.setting import matches
from charts_py.contract.settings.cluster_region import ClusterRegion
from charts_py.contract.settings.crds import NovaCronClusterSpec
from charts_py.contract.settings.images import Images
from charts_py.contract.settings.platform import Dashboards, Monitoring, Security, ServiceMesh, Traces
from charts_py.contract.settings.workloads import Api, Consensus

ISTIO: Final = frozenset({"networking.istio.io", "security.istio.io", "telemetry.istio.io"})
PROMETHEUS: Final = "monitoring.coreos.com"
OPEN_TELEMETRY: Final = "opentelemetry.io"
CERT_MANAGER: Final = "cert-manager.io"

_MAX_NAME_LENGTH: Final = 31

LOCAL_IMAGES: Final = Images()
"""Without a registry, nodes run only the images that were loaded into them."""


def images_from_environment(variables: Mapping[str, str]) -> Images:
    """Return where regions get their images, which is where the delivery operator got its own."""
    return Images(
        registry=variables.get(commands.REGISTRY_VARIABLE) or None,
        flat=variables.get(commands.FLAT_IMAGES_VARIABLE) == "true",
    )


def regions_from_cluster(cluster: Manifest, images: Images = LOCAL_IMAGES) -> tuple[Region, ...]:
    """Return the regions in the order of the spec.

    Raises:
        ValueError: The object's name is not a valid environment name.
    """
    name: str = cluster["metadata"]["name"]
    if not matches(REGION_NAME, name) or len(name) > _MAX_NAME_LENGTH:
        raise ValueError(
            f"{name!r} is not a valid environment name: use at most {_MAX_NAME_LENGTH} lowercase letters, "
            "digits and single hyphens, starting with a letter. Recreate the object with another name"
        )
    spec = load(NovaCronClusterSpec, cluster["spec"])
    return tuple(
        _build_region(name, spec, each, position, images) for position, each in enumerate(spec.regions)
    )


def _build_region(
    environment: str, spec: NovaCronClusterSpec, entry: ClusterRegion, position: int, images: Images
) -> Region:
    return Region(
        environment=environment,
        name=entry.name,
        cluster=entry.name,
        version=spec.version,
        images=images,
        position=position,
        api=_api_settings(entry),
        consensus=Consensus(rights=spec.consensus.rights if spec.consensus else None),
        dwcp=replace(spec.dwcp, acp=entry.acp or spec.dwcp.acp),
        monitoring=Monitoring(prometheus=spec.monitoring.prometheus),
        dashboards=Dashboards() if spec.monitoring.grafana else None,
        traces=Traces() if spec.monitoring.jaeger else None,
        service_mesh=ServiceMesh(enabled=spec.service_mesh.enabled),
        security=spec.security or Security(),
    )


def _api_settings(entry: ClusterRegion) -> Api:
    defaults = Api()
    max_replicas = entry.max_replicas or defaults.max_replicas
    min_replicas = entry.min_replicas or entry.replicas or min(defaults.min_replicas, max_replicas)
    return Api(
        min_replicas=min_replicas,
        max_replicas=max(min_replicas, max_replicas),
        resources=entry.resources or defaults.resources,
    )


@dataclass(frozen=True, kw_only=True)
class SkippedSetting:
    """A setting that is disabled because the region's cluster lacks an add-on."""

    setting: str
    """The setting's key in a fleet file."""
    reason: str


def without_missing_add_ons(
    region: Region, groups: Set[str], running_spec: Mapping[str, Any] | None
) -> tuple[Region, tuple[SkippedSetting, ...]]:
    """Return the region without the features whose add-ons are missing, and the settings that were skipped.

    A region that is already in the service mesh stays in it, because its etcd members rely on the sidecars.

    Args:
        groups: The API groups that the cluster serves.
        running_spec: The `spec` of the existing NovaCronRegion.
    """
    skipped = []

    def skip(setting: str, reason: str) -> None:
        skipped.append(SkippedSetting(setting=setting, reason=reason))

    in_mesh = bool(((running_spec or {}).get("serviceMesh") or {}).get("enabled"))
    if region.service_mesh.enabled and not in_mesh and not groups >= ISTIO:
        region = replace(region, service_mesh=ServiceMesh())
        skip("serviceMesh", "Istio is not installed, so NovaCron's own certificates protect the connections")
    if region.monitoring.prometheus and PROMETHEUS not in groups:
        region = replace(region, monitoring=Monitoring())
        skip("monitoring", "the Prometheus Operator is not installed, so no metrics are scraped")
    if region.dashboards is not None and not region.monitoring.prometheus:
        region = replace(region, dashboards=None)
        skip("dashboards", "dashboards are skipped, because they need Prometheus")
    if region.traces is not None and OPEN_TELEMETRY not in groups:
        region = replace(region, traces=None)
        skip("traces", "the OpenTelemetry operator is not installed, so Jaeger is skipped")
    return region, tuple(skipped)
