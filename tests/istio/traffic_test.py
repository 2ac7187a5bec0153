"""Requests through real proxies, with certificates from istiod and the generated policies."""

import http.client
import socket
import ssl
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass

import pytest

from charts_py.contract import names
from charts_py.contract.access import flows, http_paths, ports
from charts_py.resources.mesh.mesh import principal
from charts_py.resources.network.dns import api_hosts
from dwcp_runtime.api.region.status_collector import ComponentAddresses
from dwcp_runtime.operator.pod_client import pod_address
from tests.acp.network import unsupported_reason
from tests.harness.processes import Supervisor
from tests.istio import envoy
from tests.istio.echo_server import PAUSES_HEADER
from tests.istio.mesh import GATEWAY, Mesh, find, generated_objects, regions, start_mesh
from tests.istio.proxies import BRIDGE_ADDRESS, UPSTREAM_ENVOY, RunningPod, private_network, start_pod

pytestmark = [
    pytest.mark.long(seconds=40),
    pytest.mark.needs("iptables"),
    # Not `needs`, which would suggest a Debian package that does not exist.
    pytest.mark.skipif(not envoy.is_downloaded(), reason="needs Envoy: run `python -m tests.istio.envoy`"),
]

REGION = regions()["production/us-east-1"]
GATEWAY_HTTP, GATEWAY_HTTPS = 8080, 8443
DENIED = (403, "RBAC: access denied")
RESET = (0, "connection reset")


@dataclass(frozen=True)
class RunningRegion:
    mesh: Mesh
    pods: dict[str, RunningPod]

    def call(self, client, service, port, method="GET", path=http_paths.CONSENSUS_STATUS):
        """Send plain HTTP from a pod to a Service. Returns the status, and the identity or error."""
        address = self.mesh.kubectl.get("service", service, "-n", names.NAMESPACE)["spec"]["clusterIP"]
        return self.call_address(
            client, address, port, method, path, f"{service}.{names.NAMESPACE}.svc:{port}"
        )

    def call_pod(self, client, server, port, host=None):
        address = self.pods[server].address
        host = host or f"{server}:{port}"
        return self.call_address(client, address, port, "GET", http_paths.CONSENSUS_STATUS, host)

    def call_address(self, client, address, port, method, path, host):
        with self.pods[client].network():
            return exchange(socket.create_connection((address, port), timeout=30), method, path, host)

    def connect_to_gateway(self, server_name, seconds=30):
        context = ssl.create_default_context(cadata=self.mesh.gateway_certificate)
        connection = socket.create_connection((self.pods[GATEWAY].address, GATEWAY_HTTPS), timeout=seconds)
        return context.wrap_socket(connection, server_hostname=server_name)

    def call_gateway(self, server_name, host):
        return exchange(self.connect_to_gateway(server_name), "GET", "/v1/region", host)


def exchange(connected, method, path, host):
    with closing(http.client.HTTPConnection(host)) as connection:
        connection.sock = connected
        try:
            connection.request(method, path, headers={"Host": host})
            response = connection.getresponse()
        except ConnectionError:
            return RESET
        return response.status, response.read().decode()


def download(connected, host, pauses):
    """Return the bytes of a disk image that arrive before the response ends or is cut off."""
    with closing(http.client.HTTPConnection(host)) as connection:
        connection.sock = connected
        headers = {"Host": host, PAUSES_HEADER: " ".join(map(str, pauses))}
        connection.request("GET", f"{http_paths.API_IMAGES}/disk.raw/content", headers=headers)
        response = connection.getresponse()
        assert response.status == 200
        try:
            return response.read()
        except http.client.IncompleteRead as error:
            return error.partial


@contextmanager
def running(objects):
    if reason := unsupported_reason():
        pytest.skip(reason)
    # Only Istio's own build of Envoy has the filter for these metrics.
    telemetry = find(objects, "Telemetry", names.PRODUCT)
    telemetry["spec"]["metrics"][0]["overrides"] = [{"disabled": True}]
    objects = [*objects, {**telemetry, "metadata": {"name": "mesh", "namespace": names.ISTIO_NAMESPACE}}]
    with private_network(), Supervisor() as supervisor:
        mesh = start_mesh(supervisor, REGION, address=BRIDGE_ADDRESS, istiod_environment=UPSTREAM_ENVOY)
        pods = {name: start_pod(supervisor, mesh, pod) for name, pod in mesh.load(objects).items()}
        yield RunningRegion(mesh, pods)


def identity(workload):
    return 200, f"spiffe://{principal(workload)}"


def test_proxies_allow_the_declared_requests_and_deny_others():
    consensus = (names.CONSENSUS_CLIENT, ports.CONSENSUS_HTTP.number)
    with running(generated_objects(REGION)) as region:
        assert region.mesh.rejections() == []

        declared = [
            (flow, method, request.path.replace("*", "a/b"))
            for flow in flows.FLOWS
            if flow.target == flows.CONSENSUS and flow.source != flows.CONSENSUS
            for request in flow.requests
            for method in request.methods
        ]
        assert declared
        for flow, method, path in declared:
            assert region.call(flow.source.app, *consensus, method, path) == identity(flow.source), path

        # The operator and the API call a member by its address, with its Service in the Host header.
        member = {"metadata": {"name": f"{names.CONSENSUS}-0"}, "status": {"podIP": "unused"}}
        _, operator_host = pod_address(member, names.CONSENSUS_HEADLESS, ports.CONSENSUS_HTTP)
        for client, host in ((flows.OPERATOR, operator_host), (flows.API, str(ComponentAddresses().members))):
            assert region.call_pod(client.app, names.CONSENSUS, consensus[1], host) == identity(client)

        assert region.call(names.API, *consensus, "POST", http_paths.CONSENSUS_MEMBERS) == DENIED
        assert region.call(names.OPERATOR, *consensus, "GET", http_paths.CONSENSUS_KEYS) == DENIED
        assert region.call(names.OPERATOR, names.API, ports.API_SERVICE_PORT) == DENIED

        # A pod without a sidecar reaches only the ports that bypass the sidecar.
        assert region.call_pod(names.DWCP_STORE, names.CONSENSUS, consensus[1]) == RESET
        assert region.call_pod(names.DWCP_STORE, names.CONSENSUS, ports.CONSENSUS_METRICS.number) == (200, "")
        for agent in (names.DWCP, names.DWCP_STORE):
            assert region.call_pod(names.API, agent, ports.DWCP_ADMIN.number) == (200, "")

        # A browser reuses one connection for all hosts of a certificate, so the two names can differ.
        for server_name in api_hosts(REGION).values():
            for host in api_hosts(REGION).values():
                status, caller = region.call_gateway(server_name, host)
                assert status == 200, (server_name, host)
                assert caller.startswith(f"spiffe://cluster.local/ns/{names.ISTIO_NAMESPACE}/")
            plain = socket.create_connection((region.pods[GATEWAY].address, GATEWAY_HTTP), timeout=30)
            assert exchange(plain, "GET", "/", server_name) == (301, "")


def test_wrong_principal_and_permissive_mtls_change_the_responses():
    objects = generated_objects(REGION)
    rule = find(objects, "AuthorizationPolicy", names.CONSENSUS)["spec"]["rules"][0]
    rule["from"][0]["source"]["principals"] = ["cluster.local/ns/novacron/sa/typo"]
    for each in objects:
        if each["kind"] == "PeerAuthentication":
            each["spec"]["mtls"]["mode"] = "PERMISSIVE"
    port = ports.CONSENSUS_HTTP.number
    with running(objects) as region:
        assert region.call(names.API, names.CONSENSUS_CLIENT, port) == DENIED
        # Without STRICT, the connection is accepted and only the authorization policy stops the request.
        assert region.call_pod(names.DWCP_STORE, names.CONSENSUS, port) == DENIED


@pytest.mark.long(seconds=190)
def test_gateway_ends_a_stalled_download_and_lets_a_slow_one_finish():
    objects = generated_objects(REGION)
    # The sidecar has the same limit, but cannot apply it when its node is silent.
    objects.remove(find(objects, "EnvoyFilter", names.API))
    host = max(api_hosts(REGION).values())
    with running(objects) as region, ThreadPoolExecutor() as pool:
        start = time.monotonic()
        # Envoy ends the request after 90 seconds, and closes an HTTP/1.1 connection 60 seconds later.
        stalled, slow = (
            pool.submit(download, region.connect_to_gateway(host, seconds=170), host, pauses)
            for pauses in ([0, 3600], [0, 50, 50])
        )
        assert stalled.result() == b"."
        assert time.monotonic() - start > 2 * http_paths.STALL_SECONDS
        assert slow.result() == b"..."
