"""The generated proxy settings agree with the servers behind the proxies."""

import pytest

from charts_py.contract import names
from charts_py.contract.processes import shutdown_timing
from charts_py.contract.settings.platform import ServiceMesh
from charts_py.contract.settings.workloads import Api
from charts_py.resources.mesh import routes, traffic
from charts_py.resources.prerequisites import helm
from dwcp_runtime.consensus.api.routes import SNAPSHOT_TIMEOUT_SECONDS
from dwcp_runtime.consensus.etcd.client import REQUEST_TIMEOUT_SECONDS
from dwcp_runtime.consensus_client.member_pool import RESPONSE_TIMEOUT_SECONDS
from dwcp_runtime.process.http_port import IDLE_TIMEOUT_SECONDS
from tests.istio.mesh import find
from tests.lab import lab

REGION = lab(service_mesh=ServiceMesh(enabled=True), api=Api(host="api.lab.example"))


@pytest.mark.parametrize(
    "service", [names.CONSENSUS_CLIENT, names.CONSENSUS_HEADLESS, names.DWCP, names.DWCP_STORE]
)
def test_proxy_closes_an_idle_connection_before_the_server(service):
    policy = find(traffic.manifests(REGION), "DestinationRule", service)["spec"]["trafficPolicy"]
    assert int(policy["connectionPool"]["http"]["idleTimeout"].removesuffix("s")) < IDLE_TIMEOUT_SECONDS


def test_proxy_gives_up_on_a_write_after_a_healthy_member_and_before_the_client():
    assert REQUEST_TIMEOUT_SECONDS < routes.MEMBER_WRITE_SECONDS < RESPONSE_TIMEOUT_SECONDS
    assert SNAPSHOT_TIMEOUT_SECONDS < routes.MEMBER_SNAPSHOT_SECONDS


def test_gateway_waits_for_its_clients_as_long_as_the_api():
    values = helm.gateway(REGION)
    assert values["env"]["EXIT_ON_ZERO_ACTIVE_CONNECTIONS"] == "true"
    assert values["terminationGracePeriodSeconds"] == shutdown_timing.API_GRACE_SECONDS == 300
