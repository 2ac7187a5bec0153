"""Generate the EnvoyFilters with the timeouts of the API's transfers, for which Istio has no other setting.

Istio disables Envoy's idle timeout, so a stalled transfer would never end.

Envoy closes a connection after the response if the client sent `Connection: close`, or if the proxy's pod is
terminating. It then discards its buffer as soon as it cannot write for one second, which is normal with a
slow client.
"""

from __future__ import annotations

from functools import partial
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.access import http_paths
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.mesh.envoy_filter import http_settings
from charts_py.resources.network import dns

_HTTP_SETTINGS: Final = {
    # The API server waits as long for a client that does not read.
    "delayed_close_timeout": "60s",
    # Longer than the limits of the API server and the scripts, whose errors are more specific.
    "stream_idle_timeout": f"{3 * http_paths.STALL_SECONDS}s",
}
_envoy_filter: Final = partial(http_settings, _HTTP_SETTINGS)


def manifests(region: Region) -> list[Manifest]:
    objects = [_envoy_filter(names.API, names.NAMESPACE, labels.selector(names.API), "SIDECAR_INBOUND")]
    if hosts := dns.api_hosts(region):
        # Other applications may share the gateway. One filter chain serves all hosts of the API.
        gateway = {"istio": region.service_mesh.gateway}
        objects.append(
            _envoy_filter(
                f"{names.API}-gateway", names.ISTIO_NAMESPACE, gateway, "GATEWAY", sni=min(hosts.values())
            )
        )
    return objects
