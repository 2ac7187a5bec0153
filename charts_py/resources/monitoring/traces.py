"""Generate a region's Jaeger, and the variables that tell NovaCron's processes where to send spans.

Jaeger is an OpenTelemetry collector with storage and a web UI. The OpenTelemetry operator runs it, and
creates the Service `novacron-traces-collector` for its receivers.
"""

from __future__ import annotations

from typing import Any, Final
from urllib.parse import urlsplit

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Traces
from charts_py.resources import pods
from charts_py.resources.objects import add_on, manifest

MAX_TRACES: Final = 20_000
"""The number of traces to keep. A trace with ten spans takes about 20 KB."""

DECISION_WAIT_SECONDS: Final = 10
"""The time from a trace's first span to the sampling decision, which also applies to later spans."""

SLOW_MILLISECONDS: Final = 1000

WRITE_METHODS: Final = ("POST", "PUT", "PATCH", "DELETE")
"""Traces of these requests are always kept. So are traces of transfers, which can run for hours: after ten
seconds it is not yet known whether one will fail.
"""

_STORAGE: Final = "memory"


def manifests(region: Region) -> list[Manifest]:
    if region.traces is None or not runs_jaeger(region):
        return []
    # Only a ServiceAccount can give image pull Secrets to the pods that the operator creates.
    secrets = [{"name": name} for name in region.pods.image_pull_secrets]
    spec = {
        "mode": "deployment",
        # With several replicas, each one would receive only part of a trace.
        "replicas": 1,
        "image": region.images.of_others(region.traces.image),
        **({"serviceAccount": names.TRACES} if secrets else {}),
        # Otherwise the operator would rewrite the configuration for its own collector releases.
        "upgradeStrategy": "none",
        # Otherwise the operator would add a policy that opens every port, including the UI's, to all.
        "networkPolicy": {"enabled": False},
        "resources": region.traces.resources.manifest(),
        "podSecurityContext": pods.pod_security(),
        "securityContext": pods.container_security(),
        "ports": [{"name": ports.JAEGER.name, "port": ports.JAEGER.number}],
        "config": configuration(region.traces),
    }
    name, namespace = names.TRACES, region.monitoring.namespace
    metadata: dict[str, Any] = {"namespace": namespace, "app": name, "component": "traces"}
    accounts = [manifest("v1", "ServiceAccount", name, imagePullSecrets=secrets, **metadata)]
    collector = add_on("opentelemetry.io/v1beta1", "OpenTelemetryCollector", name, spec=spec, **metadata)
    return [*accounts, collector] if secrets else [collector]


def runs_jaeger(region: Region) -> bool:
    """Return whether the region runs its own Jaeger instead of sending spans to an external collector."""
    return region.traces is not None and region.traces.endpoint is None


def endpoint_port(region: Region) -> int:
    assert region.traces is not None and region.traces.endpoint is not None
    return ports.url_port(urlsplit(region.traces.endpoint))


def environment(region: Region, app: str) -> list[dict[str, str]]:
    """Return the variables that enable tracing: the OTLP endpoint and the identity of `app`."""
    if region.traces is None:
        return []
    jaeger_url = f"http://{names.TRACES_SERVICE}.{region.monitoring.namespace}.svc:{ports.OTLP_HTTP.number}"
    attributes = f"deployment.environment.name={region.environment},cloud.region={region.name}"
    return [
        {"name": "OTEL_EXPORTER_OTLP_ENDPOINT", "value": region.traces.endpoint or jaeger_url},
        {"name": "OTEL_SERVICE_NAME", "value": app},
        {"name": "OTEL_RESOURCE_ATTRIBUTES", "value": attributes},
    ]


def configuration(settings: Traces) -> dict[str, Any]:
    """Return Jaeger's configuration, in the format of its `--config` file."""
    return {
        "receivers": {"otlp": {"protocols": {"http": {"endpoint": f"0.0.0.0:{ports.OTLP_HTTP.number}"}}}},
        "processors": {
            "memory_limiter": {"check_interval": "1s", "limit_percentage": 80, "spike_limit_percentage": 20},
            "tail_sampling": {
                "decision_wait": f"{DECISION_WAIT_SECONDS}s",
                "num_traces": MAX_TRACES,
                "policies": _sampling_policies(settings.percent),
            },
        },
        "exporters": {"jaeger_storage_exporter": {"trace_storage": _STORAGE}},
        "extensions": {
            "jaeger_storage": {"backends": {_STORAGE: {"memory": {"max_traces": MAX_TRACES}}}},
            "jaeger_query": {
                "storage": {"traces": _STORAGE},
                "http": {"endpoint": f"0.0.0.0:{ports.JAEGER.number}"},
                # This endpoint is unused, but cannot be disabled.
                "grpc": {"endpoint": "localhost:16685"},
            },
        },
        "service": {
            "extensions": ["jaeger_storage", "jaeger_query"],
            "pipelines": {
                "traces": {
                    "receivers": ["otlp"],
                    "processors": ["memory_limiter", "tail_sampling"],
                    "exporters": ["jaeger_storage_exporter"],
                }
            },
        },
    }


def _sampling_policies(percent: int) -> list[dict[str, Any]]:
    """Return the tail sampling policies. A trace is kept if any policy matches."""
    return [
        {"name": "failed", "type": "status_code", "status_code": {"status_codes": ["ERROR"]}},
        {"name": "slow", "type": "latency", "latency": {"threshold_ms": SLOW_MILLISECONDS}},
        {
            "name": "changes",
            "type": "string_attribute",
            "string_attribute": {"key": "http.request.method", "values": list(WRITE_METHODS)},
        },
        {
            "name": "transfers",
            "type": "string_attribute",
            "string_attribute": {
                "key": names.TRANSFER_ATTRIBUTE,
                "values": [".+"],
                "enabled_regex_matching": True,
            },
        },
        {"name": "others", "type": "probabilistic", "probabilistic": {"sampling_percentage": percent}},
    ]
