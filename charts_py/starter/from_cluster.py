"""Convert a running NovaCronCluster into a fleet file, so that GitOps can take it over unchanged."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from charts_py.contract.manifest import Manifest
from charts_py.contract.repository import EDITOR_SCHEMA
from charts_py.contract.schema.load import load
from charts_py.contract.schema.setting import to_plain_data
from charts_py.contract.settings.cluster_region import ClusterRegion
from charts_py.contract.settings.crds import NovaCronClusterSpec
from charts_py.output.canonical import to_yaml

_HEADER_COMMENT: Final = "Created from the spec and status of the running NovaCronCluster."
_MESH_COMMENT: Final = "Every region that has a dwcpEndpoint exchanges data with every other one."
_ADD_ON_KEYS: Final = ("monitoring", "serviceMesh", "dashboards", "traces")


def render_fleet_file(cluster: Manifest, federations: Iterable[Manifest] = ()) -> str:
    """Return the text of a fleet file that describes the running deployment.

    Args:
        cluster: The NovaCronCluster, with the status that its operator has written.
        federations: The DWCPFederations in the same namespace.
    """
    name: str = cluster["metadata"]["name"]
    federation_specs = _federation_specs(name, federations)
    spec = load(NovaCronClusterSpec, cluster["spec"])

    regions = _regions(spec, cluster.get("status") or {}, federation_specs)
    defaults = {
        "dwcp": to_plain_data(spec.dwcp),
        "consensus": to_plain_data(spec.consensus) or None,
        "security": to_plain_data(spec.security) if spec.security else None,
    }
    _move_shared_add_ons(regions, defaults)
    fleet = {
        "environment": name,
        "version": spec.version,
        "applications": "separate",
        "defaults": _without_unset(defaults),
        "regions": [_without_unset(region) for region in regions],
    }

    text = to_yaml(fleet, f"yaml-language-server: $schema=../{EDITOR_SCHEMA}").decode()
    schema_line, body = text.split("\n", 1)
    widens_topology = any(federation.get("topology", "Mesh") != "Mesh" for federation in federation_specs)
    comment = f"{_HEADER_COMMENT} {_MESH_COMMENT}" if widens_topology else _HEADER_COMMENT
    return f"{schema_line}\n# {comment}\n{body}"


def _federation_specs(cluster_name: str, federations: Iterable[Manifest]) -> list[Mapping[str, Any]]:
    """Return the specs of the cluster's federations. `spec.cluster` defaults to a federation's name."""
    specs = []
    for federation in federations:
        owner = federation["spec"].get("cluster") or federation["metadata"]["name"]
        if owner == cluster_name:
            specs.append(federation["spec"])
    return specs


def _regions(
    spec: NovaCronClusterSpec, status: Mapping[str, Any], federation_specs: Iterable[Mapping[str, Any]]
) -> list[dict[str, Any]]:
    """Return the settings of each region, with None for those that are unset."""
    peers = {peer["region"]: peer for federation in federation_specs for peer in federation["peers"]}
    missing_add_ons = {region["name"]: region.get("without") for region in status.get("regions") or ()}

    regions = []
    for region in spec.regions:
        settings = {
            "name": region.name,
            "api": _api(region),
            "dwcp": {"acp": to_plain_data(region.acp)} if region.acp else None,
            "network": _network(peers.get(region.name)),
        }
        regions.append(settings | _add_ons(spec, missing_add_ons.get(region.name) or ()))
    return regions


def _move_shared_add_ons(regions: Sequence[dict[str, Any]], defaults: dict[str, Any]) -> None:
    """Move each add-on setting that is equal in all regions to `defaults`."""
    for key in _ADD_ON_KEYS:
        if all(region[key] == regions[0][key] for region in regions):
            for region in regions:
                defaults[key] = region.pop(key)


def _api(region: ClusterRegion) -> dict[str, Any]:
    settings = {
        "minReplicas": region.min_replicas or region.replicas,
        "maxReplicas": region.max_replicas,
        "resources": to_plain_data(region.resources),
    }
    return _without_unset(settings)


def _network(peer: Mapping[str, Any] | None) -> dict[str, Any] | None:
    """Return the settings by which other regions reach this one, from its entry in a DWCPFederation."""
    if peer is None:
        return None
    return _without_unset({"dwcpEndpoint": peer["endpoint"], "dwcpCIDRs": peer.get("cidrs")})


def _add_ons(spec: NovaCronClusterSpec, without: Any) -> dict[str, Any]:
    """Return the region's add-on settings, with None for those that its status lists under `without`."""
    settings = {
        "monitoring": {"prometheus": True} if spec.monitoring.prometheus else None,
        "serviceMesh": {"enabled": True} if spec.service_mesh.enabled else None,
        "dashboards": {} if spec.monitoring.grafana else None,
        "traces": {} if spec.monitoring.jaeger else None,
    }
    return {key: None if key in without else value for key, value in settings.items()}


def _without_unset(settings: Mapping[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in settings.items() if value not in (None, [])}
