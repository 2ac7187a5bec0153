"""The table of ports in `docs/concepts/security-model.md`, held to what the region's programs answer.

Each text of the table has its proof here: whoever changes one changes the other.
"""

import http.client
import json
import socket
import ssl
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

import pytest
import trustme
import yaml

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.access.certificates import Holder, agent_name
from charts_py.contract.access.ports import HEALTH_PATHS, PORT_GUARDS, Port
from charts_py.contract.processes import commands
from charts_py.contract.repository import TOOLS
from charts_py.contract.schema.load import load
from charts_py.contract.settings.dwcp import AgentConfig
from dwcp_runtime.consensus.conftest import LAB_METRICS_PORT
from tests import worker
from tests.daemonset_agent_test import AGENT, STORE, Container, config, issue
from tests.fakes.certified_lab import CertifiedLab
from tests.harness.processes import Supervisor
from tests.harness.wait import listens, until
from tests.repository import ROOT, ran

REGION: Final = "production/us-east-1"
HOST: Final = "kvm-1.example"
STORE_TOKEN: Final = "0123456789abcdef" * 4
"""As `Container` has it."""
SECONDS: Final = 60.0

WITH_ORDERS: Final = frozenset({ports.DWCP_ADMIN})
"""Whom it takes orders from depends on where they come from: `node_agent/admin_test.py` holds these rows."""

ROWS: Final = [
    (app, port)
    for app in (names.API, names.CONSENSUS, names.DWCP, names.DWCP_STORE, names.OPERATOR)
    for port in PORT_GUARDS[app]
    if port not in WITH_ORDERS
]


@dataclass(frozen=True, kw_only=True)
class Place:
    """A port of a program that runs, and the certificates of whoever knocks."""

    app: str
    host: str
    port: int
    keys: Path

    def get(
        self, path: str, method: str = "GET", *, who: str | None = None, token: str = "", body: str = ""
    ) -> tuple[int, str]:
        """Status and body, for whoever has the certificate in this folder, or for somebody without any."""
        line = (
            http.client.HTTPSConnection(self.host, self.port, timeout=10, context=self._context(who))
            if who
            else http.client.HTTPConnection(self.host, self.port, timeout=10)
        )
        try:
            headers = {"Authorization": f"Bearer {token}"} if token else {}
            line.request(method, path, body.encode() or None, headers)
            answer = line.getresponse()
            return answer.status, answer.read().decode()
        finally:
            line.close()

    def _context(self, who: str | None) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=str(self.keys / "region" / "ca.crt"))
        context.check_hostname = False
        if who is not None:
            context.load_cert_chain(self.keys / who / "tls.crt", self.keys / who / "tls.key")
        return context

    def lets_in(self, who: str | None) -> bool:
        """Whether a TLS connection with the certificate in this folder stays open; without one for None."""
        context = self._context(who)
        with socket.create_connection((self.host, self.port), timeout=10) as line:
            try:
                with context.wrap_socket(line) as wrapped:
                    # TLS 1.3 tells a client only now that it is refused.
                    wrapped.sendall(b"GET /version HTTP/1.1\r\nHost: x\r\n\r\n")
                    return wrapped.recv(1) != b""
            except (ssl.SSLError, ConnectionError):
                return False

    def takes_file(self, who: str) -> tuple[int, str]:
        """How `dwcp send` ends with the certificate in this folder, and what it says."""
        words = ["send", str(self.keys / "region" / "ca.crt"), f"{self.host}:{self.port}/sent/{who}"]
        words += ["--tls", str(self.keys / who), "--peer", agent_name(*REGION.split("/")), "--patience", "0"]
        sent = ran(sys.executable, "-m", "dwcp_runtime.cli.dwcp", *words)
        return sent.returncode, sent.stderr


def metrics(place: Place) -> None:
    status, told = place.get(http_paths.METRICS)
    assert (status, told[:7]) == (200, "# HELP ")
    assert place.get("/")[0] == 404


def alive(place: Place) -> None:
    _, live, ready = HEALTH_PATHS[place.app]
    for path in (live, ready):
        status, told = place.get(path)
        assert status in (200, 503)
        assert len(told) < 200, "that is more than whether it lives"
    assert place.get("/")[0] == place.get(http_paths.METRICS)[0] == 404


def wants_token(place: Place) -> None:
    _, live, ready = HEALTH_PATHS[place.app]
    assert [place.get(path)[0] for path in (live, ready)] == [200, 200]
    status, schema = place.get(http_paths.API_SCHEMA)
    assert status == 200
    asked = [(path, method) for path, methods in json.loads(schema)["paths"].items() for method in methods]
    assert len(asked) > 4
    for path, method in asked:
        assert place.get(path, method.upper())[0] == 401, f"{method} {path}"


def wants_member(place: Place) -> None:
    assert place.lets_in("member")
    for other in (None, "region", "peer", "stranger"):
        assert not place.lets_in(other), other


def wants_certificate_for_keys(place: Place) -> None:
    _, _, ready = HEALTH_PATHS[place.app]
    until("the member ready", lambda: place.get(ready)[0] == 200, seconds=SECONDS)
    assert place.get(http_paths.CONSENSUS_STATUS)[0] == 200
    assert (
        place.get(http_paths.CONSENSUS_KEYS)[0] == place.get(http_paths.CONSENSUS_MEMBERS, "POST")[0] == 403
    )
    for who, status in (("member", 200), ("region", 403)):
        assert place.get(http_paths.CONSENSUS_KEYS, who=who)[0] == status


def wants_region(place: Place) -> None:
    code, told = place.takes_file("peer")
    assert code == 0, told
    assert not place.lets_in(None)
    for other in ("region", "stranger"):
        code, told = place.takes_file(other)
        assert code != 0
        assert "the peer" in told, "it is the agent that refuses"
        assert "certificate" in told


PROOFS: Final[Mapping[str, Callable[[Place], None]]] = {
    "none: metrics": metrics,
    "none: health status": alive,
    f"API token, except for health checks and `{http_paths.API_SCHEMA}`": wants_token,
    "etcd member certificate": wants_member,
    "client certificate that names a configured region": wants_region,
    PORT_GUARDS[names.CONSENSUS][ports.CONSENSUS_HTTP].asks: wants_certificate_for_keys,
}
"""By what a port asks for. Where that is nothing, by what it shows as well."""


def proof(app: str, port: Port) -> Callable[[Place], None]:
    guard = PORT_GUARDS[app][port]
    words = f"{guard.asks}: {guard.shows}" if guard.asks == "none" else guard.asks
    assert words in PROOFS, f"{app} {port.number}: write what proves that it asks for {words!r}"
    return PROOFS[words]


def test_what_the_table_says_can_be_proved() -> None:
    assert {proof(app, port) for app, port in ROWS} == set(PROOFS.values())


@pytest.mark.long(seconds=30)
def test_each_port_asks_for_what_the_table_says(tmp_path: Path) -> None:
    with running(tmp_path) as places:
        for app, port in ROWS:
            proof(app, port)(places[app, port])


@contextmanager
def running(root: Path) -> Iterator[Mapping[tuple[str, Port], Place]]:
    """Every program, started as the tree does it but for addresses and folders."""
    authority, keys = trustme.CA(), root / "keys"
    (peer, *_) = load(AgentConfig, yaml.safe_load(config(REGION))).peers
    known = agent_name(REGION.partition("/")[0], peer.region)
    environment, _, region = REGION.partition("/")
    for who, signs, names_ in (
        ("peer", authority, [known]),
        ("region", authority, [agent_name("lab", peer.region)]),
        ("stranger", trustme.CA(), [known]),
        ("host", authority, [HOST, Holder(environment, region, "host").name]),
        ("api", authority, [names.API, Holder(environment, region, "api").name]),
        ("program", authority, ["billing.example"]),
    ):
        (keys / who).mkdir(parents=True)
        issue(signs, keys / who, *names_)
        authority.cert_pem.write_to_path(keys / who / "ca.crt")
    with Supervisor() as supervisor, ExitStack() as stack:
        places = {
            **_api(supervisor, root),
            **_operator(supervisor, root),
            **stack.enter_context(_members(root, authority)),
        }
        for app, workload in ((names.DWCP_STORE, STORE), (names.DWCP, AGENT)):
            container = Container(REGION, root / app, authority, workload)
            told = Path(container.mounts[commands.CONFIG_MOUNT], names.DWCP_CONFIG_FILE)
            told.write_text(f"{told.read_text()}hosts: [{HOST}]\n")
            for each in container.spec["env"]:
                if each["name"] == commands.STORE_VARIABLE:
                    _, store = places[names.DWCP_STORE, ports.DWCP_TRANSPORT]
                    each["value"] = f"127.0.0.1:{store}"
            stack.enter_context(container.started())
            places |= {
                (app, port): ("127.0.0.1", container.published[str(port.number)]) for port in PORT_GUARDS[app]
            }
        for host, number in places.values():
            until(
                f"somebody listens on {host}:{number}",
                lambda host=host, number=number: listens(number, host),
                seconds=SECONDS,
            )
        yield {
            (app, port): Place(app=app, host=host, port=number, keys=keys)
            for (app, port), (host, number) in places.items()
        }


Places = dict[tuple[str, Port], tuple[str, int]]


def _api(supervisor: Supervisor, root: Path) -> Places:
    http, scraped = worker.port(), worker.port()
    tokens, store = root / "tokens", root / "store-token"
    tokens.mkdir(exist_ok=True)
    store.write_text(STORE_TOKEN)
    words = ["--listen", f"127.0.0.1:{http}", "--metrics", f"127.0.0.1:{scraped}", "--tokens", str(tokens)]
    words += ["--store-token", str(store)]
    words += ["--consensus", "127.0.0.1:1", "--agents", "none"]
    supervisor.start_runtime("api", *commands.arguments("api"), *words)
    return {
        (names.API, ports.API_HTTP): ("127.0.0.1", http),
        (names.API, ports.API_METRICS): ("127.0.0.1", scraped),
    }


def _operator(supervisor: Supervisor, root: Path) -> Places:
    health, scraped = worker.port(), worker.port()
    (root / "token").write_text("x")
    words = ["--server", "http://127.0.0.1:1", "--account", str(root), "--listen", "127.0.0.1"]
    words += ["--environment", "lab", "--region", "lab-1", "--name", "operator-0"]
    words += ["--health-port", str(health), "--metrics-port", str(scraped)]
    supervisor.start_runtime("operator", *commands.arguments("operator"), *words)
    return {
        (names.OPERATOR, ports.OPERATOR_HEALTH): ("127.0.0.1", health),
        (names.OPERATOR, ports.OPERATOR_METRICS): ("127.0.0.1", scraped),
    }


@contextmanager
def _members(root: Path, authority: trustme.CA) -> Iterator[Places]:
    lab = CertifiedLab(ROOT / TOOLS, root)
    lab.trust(authority)
    member = Holder(*REGION.split("/"), "consensus")
    lab.issue(authority, 0, 1, 2, more=[member.name], not_before=datetime.now(UTC) - timedelta(hours=1))
    (root / "keys" / "member").symlink_to(lab.folder(0))
    try:
        with pytest.MonkeyPatch.context() as changed:
            changed.setenv(commands.ENVIRONMENT_VARIABLE, member.environment)
            changed.setenv(commands.REGION_VARIABLE, member.region)
            lab.start(0, 1, 2)
        there = f"{lab.net}.1"
        scraped = {ports.CONSENSUS_METRICS: LAB_METRICS_PORT}
        yield {
            (names.CONSENSUS, port): (there, scraped.get(port, port.number))
            for port in PORT_GUARDS[names.CONSENSUS]
        }
    finally:
        for agent in lab.agents.values():
            agent.kill()
            agent.wait()
