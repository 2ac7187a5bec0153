"""Run all programs of a region as local processes, and connect to their ports with different credentials."""

import http.client
import socket
import ssl
import sys
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

import pytest
import trustme
import yaml

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.access.certificates import Identity, agent_name
from charts_py.contract.access.ports import PORT_GUARDS, Port
from charts_py.contract.processes import commands
from charts_py.contract.repository import TOOLS
from charts_py.contract.schema.load import load
from charts_py.contract.settings.dwcp import AgentConfig
from dwcp_runtime.consensus.conftest import LAB_METRICS_PORT
from tests import worker
from tests.fakes.agent_container import AGENT, STORE, Container, config
from tests.fakes.certified_lab import CertifiedLab
from tests.fakes.transfer_agent import write_certificate
from tests.harness.processes import Supervisor
from tests.harness.wait import is_listening, wait_until
from tests.repository import ROOT, run_program

REGION: Final = "production/us-east-1"
HOST: Final = "kvm-1.example"
STORE_TOKEN: Final = "0123456789abcdef" * 4
"""The token that `Container` writes."""
TIMEOUT_SECONDS: Final = 60.0


@dataclass(frozen=True, kw_only=True)
class Endpoint:
    """A port of a running program. `keys` has a certificate directory for each client identity."""

    app: str
    host: str
    port: int
    keys: Path

    def get(
        self, path: str, method: str = "GET", *, identity: str | None = None, token: str = "", body: str = ""
    ) -> tuple[int, str]:
        """Return the status and body of a request with the certificate of `identity`, or without TLS."""
        connection = (
            http.client.HTTPSConnection(self.host, self.port, timeout=10, context=self._context(identity))
            if identity
            else http.client.HTTPConnection(self.host, self.port, timeout=10)
        )
        try:
            headers = {"Authorization": f"Bearer {token}"} if token else {}
            connection.request(method, path, body.encode() or None, headers)
            response = connection.getresponse()
            return response.status, response.read().decode()
        finally:
            connection.close()

    def _context(self, identity: str | None) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=str(self.keys / "region" / "ca.crt"))
        context.check_hostname = False
        if identity is not None:
            context.load_cert_chain(self.keys / identity / "tls.crt", self.keys / identity / "tls.key")
        return context

    def accepts_tls(self, identity: str | None) -> bool:
        """Return whether the port accepts a TLS client with the certificate of `identity`, or without one."""
        context = self._context(identity)
        with socket.create_connection((self.host, self.port), timeout=10) as connection:
            try:
                with context.wrap_socket(connection) as wrapped:
                    # In TLS 1.3, the client learns of a rejection only after the handshake.
                    wrapped.sendall(b"GET /version HTTP/1.1\r\nHost: x\r\n\r\n")
                    return wrapped.recv(1) != b""
            except (ssl.SSLError, ConnectionError):
                return False

    def send_file(self, identity: str) -> tuple[int, str]:
        """Run `dwcp send` with the certificate of `identity`, and return its exit code and standard error."""
        argv = ["send", str(self.keys / "region" / "ca.crt"), f"{self.host}:{self.port}/sent/{identity}"]
        argv += [
            "--tls",
            str(self.keys / identity),
            "--peer",
            agent_name(*REGION.split("/")),
            "--patience",
            "0",
        ]
        sent = run_program(sys.executable, "-m", "dwcp_runtime.cli.dwcp", *argv)
        return sent.returncode, sent.stderr


@contextmanager
def running_programs(root: Path) -> Iterator[Mapping[tuple[str, Port], Endpoint]]:
    """Start every program as the manifests do, except for addresses and directories."""
    ca, keys = trustme.CA(), root / "keys"
    (peer, *_) = load(AgentConfig, yaml.safe_load(config(REGION))).peers
    peer_name = agent_name(REGION.partition("/")[0], peer.region)
    environment, _, region = REGION.partition("/")
    for identity, issuer, names_ in (
        ("peer", ca, [peer_name]),
        ("region", ca, [agent_name("lab", peer.region)]),
        ("stranger", trustme.CA(), [peer_name]),
        ("host", ca, [HOST, Identity(environment, region, "host").name]),
        ("api", ca, [names.API, Identity(environment, region, "api").name]),
        ("program", ca, ["billing.example"]),
    ):
        (keys / identity).mkdir(parents=True)
        write_certificate(issuer, keys / identity, *names_)
        ca.cert_pem.write_to_path(keys / identity / "ca.crt")
    with Supervisor() as supervisor, ExitStack() as stack:
        addresses = {
            **_api(supervisor, root),
            **_operator(supervisor, root),
            **stack.enter_context(_members(root, ca)),
        }
        for app, workload in ((names.DWCP_STORE, STORE), (names.DWCP, AGENT)):
            container = Container(REGION, root / app, ca, workload)
            config_file = Path(container.mounts[commands.CONFIG_MOUNT], names.DWCP_CONFIG_FILE)
            config_file.write_text(f"{config_file.read_text()}hosts: [{HOST}]\n")
            for variable in container.spec["env"]:
                if variable["name"] == commands.STORE_VARIABLE:
                    _, store = addresses[names.DWCP_STORE, ports.DWCP_TRANSPORT]
                    variable["value"] = f"127.0.0.1:{store}"
            stack.enter_context(container.started())
            addresses |= {
                (app, port): ("127.0.0.1", container.host_ports[str(port.number)])
                for port in PORT_GUARDS[app]
            }
        for host, number in addresses.values():
            wait_until(
                f"a process listens on {host}:{number}",
                lambda host=host, number=number: is_listening(number, host),
                seconds=TIMEOUT_SECONDS,
            )
        yield {
            (app, port): Endpoint(app=app, host=host, port=number, keys=keys)
            for (app, port), (host, number) in addresses.items()
        }


Addresses = dict[tuple[str, Port], tuple[str, int]]


def _api(supervisor: Supervisor, root: Path) -> Addresses:
    http, metrics_port = worker.port(), worker.port()
    tokens, store = root / "tokens", root / "store-token"
    tokens.mkdir(exist_ok=True)
    store.write_text(STORE_TOKEN)
    argv = [
        "--listen",
        f"127.0.0.1:{http}",
        "--metrics",
        f"127.0.0.1:{metrics_port}",
        "--tokens",
        str(tokens),
    ]
    argv += ["--store-token", str(store)]
    argv += ["--consensus", "127.0.0.1:1", "--agents", "none"]
    supervisor.start_runtime("api", *commands.role_arguments("api"), *argv)
    return {
        (names.API, ports.API_HTTP): ("127.0.0.1", http),
        (names.API, ports.API_METRICS): ("127.0.0.1", metrics_port),
    }


def _operator(supervisor: Supervisor, root: Path) -> Addresses:
    health, metrics_port = worker.port(), worker.port()
    (root / "token").write_text("x")
    argv = ["--server", "http://127.0.0.1:1", "--account", str(root), "--listen", "127.0.0.1"]
    argv += ["--environment", "lab", "--region", "lab-1", "--name", "operator-0"]
    argv += ["--health-port", str(health), "--metrics-port", str(metrics_port)]
    supervisor.start_runtime("operator", *commands.role_arguments("operator"), *argv)
    return {
        (names.OPERATOR, ports.OPERATOR_HEALTH): ("127.0.0.1", health),
        (names.OPERATOR, ports.OPERATOR_METRICS): ("127.0.0.1", metrics_port),
    }


@contextmanager
def _members(root: Path, ca: trustme.CA) -> Iterator[Addresses]:
    lab = CertifiedLab(ROOT / TOOLS, root)
    lab.trust(ca)
    member = Identity(*REGION.split("/"), "consensus")
    lab.issue(ca, 0, 1, 2, extra_names=[member.name], not_before=datetime.now(UTC) - timedelta(hours=1))
    (root / "keys" / "member").symlink_to(lab.directory(0))
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv(commands.ENVIRONMENT_VARIABLE, member.environment)
            patch.setenv(commands.REGION_VARIABLE, member.region)
            patch.setenv(commands.KEY_PERMISSIONS_VARIABLE, "billing.example:write:billing/")
            lab.start(0, 1, 2)
        address = f"{lab.net}.1"
        overrides = {ports.CONSENSUS_METRICS: LAB_METRICS_PORT}
        yield {
            (names.CONSENSUS, port): (address, overrides.get(port, port.number))
            for port in PORT_GUARDS[names.CONSENSUS]
        }
    finally:
        for agent in lab.agents.values():
            agent.kill()
            agent.wait()
