"""Define the metrics that show what the ingress gateway serves to the API's clients.

Responses have two possible sources. Envoy's own statistics work with any telemetry settings, but Istio drops
them unless the pod has `pod_annotations`. `istio_requests_total` needs no annotation, but only Istio's build
of Envoy has it. Both count a request once, with its status after all retries. That includes the gateway's own
503 or 504 for a failed connection, a reset, a timeout or a Service without endpoints.

The scrape gives both sources one new name. Under Istio's name, every request would count twice in a
Prometheus that already scrapes the gateway.
"""

from __future__ import annotations

import json
import re
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.region import Region
from charts_py.resources.monitoring.promql import select

JOB: Final = f"{names.PRODUCT}-gateway"
PORT: Final = "http-envoy-prom"

RESPONSES: Final = "novacron_gateway_responses_total"
REPORTING: Final = "novacron_gateway_reporting"
"""Exists if the gateway counts responses, even before the first one. Its value has no meaning."""
CERTIFICATE_EXPIRY: Final = "novacron_gateway_certificate_end_timestamp_seconds"

ALL_SERVICES: Final = f"{names.API}|{names.API_CANARY}"
SERVER_ERROR: Final = "5.."

_API_HOST: Final = f"({ALL_SERVICES})[.]{names.NAMESPACE}[.]svc[.][^;]+"
_OUTBOUND: Final = "outbound[|][0-9]+[|][|]"
_EXPIRY: Final = "expiration_unix_time_seconds"


def is_scraped(region: Region) -> bool:
    has_public_api = region.runtime and region.service_mesh.enabled and region.api.host is not None
    return has_public_api and region.monitoring.prometheus


def pod_annotations() -> dict[str, str]:
    """Return the annotations that make a gateway pod keep the Envoy statistics that NovaCron reads."""
    statistics = [
        f"cluster[.]{_OUTBOUND}{_API_HOST};[.](upstream_rq_[0-9]+|membership_total)",
        f"listener[.].+[.]{_EXPIRY}",
    ]
    return {"proxy.istio.io/config": json.dumps({"proxyStatsMatcher": {"inclusionRegexps": statistics}})}


def metric_relabelings(region: Region) -> list[dict[str, Any]]:
    """Return the PodMonitor rules that rename the gateway's series about the API, and drop all others."""
    secret = re.sub(r"\W", "_", region.service_mesh.gateway_secret)
    name, name_and_service = ["__name__"], ["__name__", "service"]
    return [
        _replace(name, "(.+)", "source", "$1"),
        _replace(["cluster_name"], _OUTBOUND + _API_HOST, "service", "$1"),
        _replace(["destination_service"], _API_HOST, "service", "$1"),
        _replace(
            name_and_service, "(envoy_cluster_upstream_rq|istio_requests_total);.+", "__name__", RESPONSES
        ),
        _replace(name_and_service, "envoy_cluster_membership_total;.+|istio_build;", "__name__", REPORTING),
        _replace(name, f"envoy_listener_.*kubernetes_+{secret}_{_EXPIRY}", "__name__", CERTIFICATE_EXPIRY),
        {"action": "keep", "sourceLabels": name, "regex": f"{RESPONSES}|{REPORTING}|{CERTIFICATE_EXPIRY}"},
    ]


def _replace(sources: list[str], regex: str, target: str, replacement: str) -> dict[str, Any]:
    return {
        "action": "replace",
        "sourceLabels": list(sources),
        "regex": regex,
        "targetLabel": target,
        "replacement": replacement,
    }


def responses(services: str, codes: str = "[1-5]..") -> str:
    """Return a selector for the response counters. Both arguments are regular expressions."""
    return select(RESPONSES, f'service=~"{services}"', f'response_code=~"{codes}"')


def total(expression: str) -> str:
    """Return the sum of an expression over `responses`, without counting both sources."""
    return f"max(sum by (source) ({expression}))"
