"""Build an EnvoyFilter for the HTTP settings of a proxy that Istio's own API does not offer."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from charts_py.contract.manifest import Manifest
from charts_py.resources.objects import add_on

_HTTP_FILTER: Final = {"name": "envoy.filters.network.http_connection_manager"}
_HTTP_TYPE: Final = (
    "type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager"
)


def http_settings(
    settings: Mapping[str, Any],
    name: str,
    namespace: str,
    pod_labels: Mapping[str, str],
    context: str,
    **chain: Any,
) -> Manifest:
    """Return an EnvoyFilter that merges `settings` into the HTTP connection managers of some pods."""
    patch = {
        "applyTo": "NETWORK_FILTER",
        "match": {"context": context, "listener": {"filterChain": {**chain, "filter": _HTTP_FILTER}}},
        "patch": {"operation": "MERGE", "value": {"typed_config": {"@type": _HTTP_TYPE, **settings}}},
    }
    # The negative priority lets the user's own EnvoyFilters override this one.
    spec = {"workloadSelector": {"labels": dict(pod_labels)}, "priority": -1, "configPatches": [patch]}
    return add_on(
        "networking.istio.io/v1alpha3",
        "EnvoyFilter",
        name,
        component="mesh",
        namespace=namespace,
        spec=spec,
    )
