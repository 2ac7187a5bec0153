"""Check the gateway's scrape against names that Envoy 1.40 exports with Istio's bootstrap configuration."""

import json
import re

import pytest

from charts_py.contract.settings.platform import Monitoring, ServiceMesh
from charts_py.contract.settings.workloads import Api
from charts_py.resources.monitoring import gateway_metrics
from charts_py.resources.monitoring.gateway_metrics import CERTIFICATE_EXPIRY, REPORTING, RESPONSES
from charts_py.resources.prerequisites import helm
from tests.lab import lab
from tests.repository import ROOT

REGION = lab(
    monitoring=Monitoring(prometheus=True),
    service_mesh=ServiceMesh(enabled=True),
    api=Api(host="api.lab.example"),
)
HOST = "novacron-api-canary.novacron.svc.cluster.local"
CLUSTER = f"outbound|80||{HOST}"
CERTIFICATE = "envoy_listener_ssl_certificate_kubernetes___%s_expiration_unix_time_seconds"


def stored_name(labels):
    for rule in gateway_metrics.metric_relabelings(REGION):
        match = re.fullmatch(rule["regex"], ";".join(labels.get(name, "") for name in rule["sourceLabels"]))
        if rule["action"] == "keep" and not match:
            return None
        if rule["action"] == "replace" and match:
            labels[rule["targetLabel"]] = match.expand(rule["replacement"].replace("$", "\\"))
    return labels["__name__"]


@pytest.mark.parametrize(
    ("name", "labels", "expected"),
    [
        ("envoy_cluster_upstream_rq", {"cluster_name": CLUSTER}, RESPONSES),
        ("envoy_cluster_retry_upstream_rq", {"cluster_name": CLUSTER}, None),
        ("envoy_cluster_membership_total", {"cluster_name": CLUSTER}, REPORTING),
        ("envoy_cluster_membership_total", {"cluster_name": "xds-grpc"}, None),
        ("istio_requests_total", {"destination_service": HOST}, RESPONSES),
        ("istio_requests_total", {"destination_service": "novacron-api.shop.svc.cluster.local"}, None),
        ("istio_build", {}, REPORTING),
        (CERTIFICATE % "novacron_api_public_tls", {}, CERTIFICATE_EXPIRY),
        (CERTIFICATE % "shop_novacron_api_public_tls", {}, None),
    ],
)
def test_scrape_keeps_only_the_series_about_the_api(name, labels, expected):
    assert stored_name({"__name__": name, **labels}) == expected


def test_add_on_and_guide_enable_the_statistics():
    config = json.loads(helm.gateway(REGION)["podAnnotations"]["proxy.istio.io/config"])
    patterns = config["proxyStatsMatcher"]["inclusionRegexps"]
    for statistic in (
        f"cluster.{CLUSTER};.upstream_rq_503",
        f"cluster.{CLUSTER};.membership_total",
        "listener.0.0.0.0_443.ssl.certificate.kubernetes://tls.expiration_unix_time_seconds",
    ):
        assert re.fullmatch("|".join(patterns), statistic)
    guide = (ROOT / "docs/guides/monitoring.md").read_text()
    assert all(pattern in guide for pattern in patterns)
