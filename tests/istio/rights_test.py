"""`consensus.rights` with a real member, behind a real sidecar that istiod configures."""

import base64
import copy
import http.client
import json
import socket
import ssl
import sys
from contextlib import closing, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import pytest
import trustme
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)

from charts_py.contract import names
from charts_py.contract.access import flows, http_paths, ports
from charts_py.contract.labels import INJECT
from charts_py.resources.mesh import client_identity
from charts_py.resources.network import clients
from dwcp_runtime.consensus.decisions.mesh_identity import HEADER
from tests.acp.network import unsupported_reason
from tests.fakes.sidecar import identity_header
from tests.harness.processes import RUNTIME, Supervisor
from tests.harness.toolchain import BINARIES, CHECKOUT
from tests.harness.wait import responds_ok, wait_until
from tests.istio import envoy
from tests.istio.mesh import Mesh, containers_of, find, generated_objects, regions, start_mesh
from tests.istio.proxies import BRIDGE_ADDRESS, UPSTREAM_ENVOY, RunningPod, private_network, start_pod

pytestmark = [
    pytest.mark.long(seconds=40),
    pytest.mark.needs("iptables"),
    pytest.mark.skipif(not envoy.is_downloaded(), reason="needs Envoy: run `python -m tests.istio.envoy`"),
]

REGION = regions()["production/us-east-1"]
PORT = ports.CONSENSUS_HTTP.number
HOST = f"{names.CONSENSUS_CLIENT}.{names.NAMESPACE}.svc:{PORT}"
OPERATOR = identity_header(names.SYSTEM_NAMESPACE, names.OPERATOR)
RESET = (0, "connection reset")


def exchange(connected, method, path, body=b"1", headers=()):
    with closing(http.client.HTTPConnection(HOST)) as connection:
        connection.sock = connected
        try:
            connection.putrequest(method, path)
            for header in (*headers, ("Content-Length", len(body))):
                connection.putheader(*header)
            connection.endheaders(body)
            response = connection.getresponse()
        except (ConnectionError, ssl.SSLEOFError):
            return RESET
        return response.status, response.read().decode()


@dataclass(frozen=True)
class RunningRegion:
    mesh: Mesh
    pods: dict[str, RunningPod]

    @property
    def member(self):
        return self.pods[names.CONSENSUS].address, PORT

    def call(self, client, *request):
        """Send plain HTTP from a pod to the members' Service, through both sidecars."""
        service = self.mesh.kubectl.get("service", names.CONSENSUS_CLIENT, "-n", names.NAMESPACE)
        with self.pods[client].network():
            connected = socket.create_connection((service["spec"]["clusterIP"], PORT), timeout=30)
        return exchange(connected, *request)

    def connect_as_web(self):
        """Connect with the mesh certificate of shop/web. A client's own sidecar would remove the header."""
        secret = self.mesh.kubectl.get("secret", "istio-ca-secret", "-n", names.ISTIO_NAMESPACE)["data"]
        authority = trustme.CA.from_pem(
            *(base64.b64decode(secret[f"ca-{each}.pem"]) for each in ("cert", "key"))
        )
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        authority.configure_trust(context)
        mesh_certificate(authority, "spiffe://cluster.local/ns/shop/sa/web").configure_cert(context)
        context.set_alpn_protocols(["istio-http/1.1", "istio"])
        return context.wrap_socket(socket.create_connection(self.member, timeout=30))

    def write_as_operator(self):
        """Claim the operator's identity on a connection from shop/web, and write a key that web may not."""
        return exchange(self.connect_as_web(), "PUT", "/v1/keys/api/a", headers=[(HEADER, OPERATOR)])

    def wait_for_status(self, description, status):
        wait_until(
            description,
            lambda: self.write_as_operator()[0] == status,
            seconds=60,
            details=self.write_as_operator,
        )


def mesh_certificate(authority, uri):
    """trustme cannot issue a certificate for a URI."""
    key = ec.generate_private_key(ec.SECP256R1())
    issuer = x509.load_pem_x509_certificate(authority.cert_pem.bytes()).subject
    now = datetime.now(UTC)
    certificate = (
        x509.CertificateBuilder(
            issuer, x509.Name([]), key.public_key(), 1, now - timedelta(1), now + timedelta(1)
        )
        .add_extension(x509.SubjectAlternativeName([x509.UniformResourceIdentifier(uri)]), critical=True)
        .sign(load_pem_private_key(authority.private_key_pem.bytes(), None), hashes.SHA256())
    )
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return trustme.LeafCert(private, certificate.public_bytes(Encoding.PEM), [])


def client_objects(namespace):
    """A workload with the ServiceAccount `web`, and the policies of `allow_from`."""
    pod_labels = {"app": "web", INJECT: "true"}
    pod = {"serviceAccountName": "web", "containers": [{"name": "web", "image": "unused"}]}
    workload = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": namespace, "namespace": namespace},
        "spec": {
            "selector": {"matchLabels": pod_labels},
            "template": {"metadata": {"labels": pod_labels}, "spec": pod},
        },
    }
    account = {
        "apiVersion": "v1",
        "kind": "ServiceAccount",
        "metadata": {"name": "web", "namespace": namespace},
    }
    server = clients.server_of(REGION, [flows.CONSENSUS], ports.CONSENSUS_HTTP)
    policies = clients.manifests(REGION, server, clients.client_of(workload, server), egress=False)
    return [account, workload, *policies]


def start_member(supervisor, mesh, pod, proxy_config):
    """Run the member with the arguments and variables of its generated container."""
    without_echo = copy.deepcopy(pod)
    container = containers_of(without_echo)[names.CONSENSUS_CONTAINER]
    del container["ports"]
    running = start_pod(supervisor, mesh, without_echo, proxy_config)

    directory = supervisor.directory / "member"
    directory.mkdir()
    authority = trustme.CA()
    certificate = authority.issue_cert(running.address)
    authority.cert_pem.write_to_path(directory / "ca.crt")
    certificate.cert_chain_pems[0].write_to_path(directory / "tls.crt")
    certificate.private_key_pem.write_to_path(directory / "tls.key")
    peers = "member-{i}=" + running.address + ":{i*10+2380}:{i*10+2379}:{i+9090}:{i+8081}"
    command = [
        *(sys.executable, "-m", RUNTIME, *container["args"], "--unsafe-no-fsync"),
        *("--name", "member-0", "--peers", peers),
        *("--tls", directory, "--data", directory / "data", "--founding-grant", directory / "grant"),
        *("--tools", BINARIES),
    ]
    variables = {each["name"]: each["value"] for each in container["env"] if "value" in each}
    environment = {name: value for name, value in variables.items() if name.startswith("NOVACRON_")}
    with running.network():
        member = supervisor.start("member", command, environment={**environment, "PYTHONPATH": str(CHECKOUT)})
        supervisor.wait_ready(member, lambda: responds_ok(f"http://{running.address}:{PORT}/ready"))
    return running


@contextmanager
def running(client_pods=(), proxy_config=None):
    if reason := unsupported_reason():
        pytest.skip(reason)
    objects = [*generated_objects(REGION), *client_objects("shop"), *client_objects("other")]
    # Only Istio's own build of Envoy has the filter for these metrics.
    telemetry = find(objects, "Telemetry", names.PRODUCT)
    telemetry["spec"]["metrics"][0]["overrides"] = [{"disabled": True}]
    objects.append({**telemetry, "metadata": {"name": "mesh", "namespace": names.ISTIO_NAMESPACE}})
    with private_network(), Supervisor() as supervisor:
        mesh = start_mesh(supervisor, REGION, address=BRIDGE_ADDRESS, istiod_environment=UPSTREAM_ENVOY)
        loaded = mesh.load(objects)
        pods = {name: start_pod(supervisor, mesh, loaded[name]) for name in client_pods}
        pods[names.CONSENSUS] = start_member(supervisor, mesh, loaded[names.CONSENSUS], proxy_config)
        yield RunningRegion(mesh, pods)


def test_each_workload_has_the_permissions_of_its_service_account():
    with running(["shop", "other", names.API, names.OPERATOR]) as region:
        assert region.mesh.rejections() == []

        assert region.call("shop", "PUT", "/v1/keys/shop/a")[0] == 200
        assert region.call("shop", "PUT", "/v1/keys/api/a")[0] == 403
        status, denial = region.call("other", "GET", "/v1/keys/shop/a", b"")
        assert status == 403
        assert "add {name: web, namespace: other, prefix: 'shop/a', may: read}" in denial

        assert region.call(names.API, "GET", "/v1/keys?prefix=api/", b"")[0] == 200
        assert "novacron/novacron-api" in region.call(names.API, "GET", "/v1/keys/shop/a", b"")[1]

        set_voters = ("POST", http_paths.CONSENSUS_MEMBERS, json.dumps({"voters": 1}).encode())
        assert region.call(names.OPERATOR, *set_voters)[0] == 202
        assert region.call("shop", *set_voters)[0] == 403


def test_client_cannot_choose_its_identity():
    # With this setting alone, the sidecar would forward the client's header unchanged.
    with running(proxy_config={"proxyHeaders": {"forwardedClientCert": "ALWAYS_FORWARD_ONLY"}}) as region:
        kubectl = region.mesh.kubectl
        for values in ([OPERATOR], [OPERATOR, OPERATOR], [f'{OPERATOR};Subject="'], ['"'], []):
            headers = [(HEADER, value) for value in values]
            status, denial = exchange(region.connect_as_web(), "PUT", "/v1/keys/api/a", headers=headers)
            assert status == 403
            assert "the ServiceAccount shop/web is not permitted" in denial, values

        upgrade = [("Connection", "upgrade"), ("Upgrade", "websocket")]
        assert exchange(region.connect_as_web(), "GET", "/status", b"", upgrade) == (
            403,
            "RBAC: access denied",
        )

        # A connection from inside the pod bypasses the sidecar, as a port forward does.
        forged = ("PUT", "/v1/keys/api/a", b"1", [(HEADER, OPERATOR)])
        with region.pods[names.CONSENSUS].network():
            status, denial = exchange(socket.create_connection(region.member, timeout=30), *forged)
        assert status == 403
        assert "did not pass through the member's sidecar" in denial

        # Without STRICT and with a policy that allows everyone, plaintext reaches the member.
        for kind, name, spec in (
            ("peerauthentication", names.PRODUCT, {"mtls": {"mode": "PERMISSIVE"}}),
            ("authorizationpolicy", "default-deny", {"rules": [{}]}),
        ):
            kubectl(
                "patch", kind, name, "-n", names.NAMESPACE, "--type=merge", "-p", json.dumps({"spec": spec})
            )

        def plaintext():
            return exchange(socket.create_connection(region.member, timeout=30), *forged)

        wait_until(
            "the member denies plaintext",
            lambda: "no mutual TLS identity" in plaintext()[1],
            seconds=60,
            details=plaintext,
        )

        kubectl("delete", "envoyfilter", client_identity.NAME, "-n", names.NAMESPACE)
        region.wait_for_status("only the EnvoyFilter replaced the header", 200)


def test_sidecar_that_treats_the_port_as_tcp_forwards_nothing():
    with running() as region:
        kubectl = region.mesh.kubectl
        assert region.write_as_operator()[0] == 403

        as_tcp = json.dumps({"spec": {"ports": [{"port": PORT, "appProtocol": "tcp"}]}})
        for service in (names.CONSENSUS_CLIENT, names.CONSENSUS_HEADLESS):
            kubectl("patch", "service", service, "-n", names.NAMESPACE, "-p", as_tcp)
        region.wait_for_status("the sidecar closes TCP connections", RESET[0])

        kubectl("delete", "authorizationpolicy", client_identity.NAME, "-n", names.NAMESPACE)
        region.wait_for_status("only the policy stopped the client's header", 200)
