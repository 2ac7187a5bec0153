"""Each client in `docs/concepts/security-model.md` is denied everything beyond its own permissions.

The credentials and checks here use the keys of that table. When you add a client there, add it here too.
"""

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Final, get_args

import pytest

from charts_py.contract import names
from charts_py.contract.access import http_paths
from charts_py.contract.access.certificates import Role
from charts_py.contract.access.ports import PORT_GUARDS
from dwcp_runtime.api.auth import scoped_token, tokens
from tests.fakes.region_programs import STORE_TOKEN, Endpoint, running_programs
from tests.harness.wait import wait_until
from tools.docgen.clients import (
    AGENT,
    API,
    AUTHENTICATED_ENDPOINTS,
    CLIENTS,
    ETCD,
    KEYS,
    RAFT,
    STORE,
    STORE_ADMIN,
)

POINT: Final = "20260101T000000.000Z"
DISK: Final = f"{http_paths.API_VMS}/db/points/{POINT}/vda"
KEY: Final = f"{http_paths.CONSENSUS_KEYS}/vm/42"
FILE: Final = "sent/peer/ca.crt"


@dataclass(frozen=True, kw_only=True)
class Credentials:
    """The credentials that an attacker would obtain by compromising a client."""

    certificate: str | None = None
    """The name of the certificate's directory."""
    token: str = ""

    def request(self, endpoint: Endpoint, method: str, path: str, body: str = "") -> int:
        return endpoint.get(path, method, identity=self.certificate, token=self.token, body=body)[0]


def create_credentials(token_dir: Path) -> Mapping[str, Credentials]:
    """Return each client's credentials, and write the API tokens to `token_dir`."""
    issued = {role.value: tokens.issue_token(role.value, role) for role in tokens.Role}
    for name, token in issued.items():
        (token_dir / name).write_text(token.line)
    admin = tokens.Caller(name="admin", record=tokens.parse_record(issued["admin"].line))
    scoped = scoped_token.issue(STORE_TOKEN.encode(), admin, "db", POINT, datetime.now(UTC))
    member, anonymous = Credentials(certificate="member"), Credentials()
    return {
        "host": Credentials(certificate="host"),
        "agent": Credentials(certificate="peer"),
        "api": Credentials(certificate="api"),
        "member": member,
        "operator": member,
        "backup": member,
        "program": Credentials(certificate="program"),
        **{name: Credentials(token=token.token) for name, token in issued.items()},
        "start": Credentials(token=scoped.token),
        "postgresql": anonymous,
        "redis": anonymous,
        "prometheus": anonymous,
    }


def assert_no_key_access(endpoint: Endpoint, client: Credentials, lease: str) -> None:
    for method, path in (
        ("GET", KEY),
        ("PUT", KEY),
        ("DELETE", KEY),
        ("GET", http_paths.CONSENSUS_KEYS),
        ("DELETE", f"{http_paths.CONSENSUS_KEYS}?prefix=vm/"),
        ("GET", f"{http_paths.CONSENSUS_LEASES}/{lease}"),
        ("DELETE", f"{http_paths.CONSENSUS_LEASES}/{lease}"),
        ("POST", http_paths.CONSENSUS_MEMBERS),
        ("POST", http_paths.CONSENSUS_SNAPSHOTS),
    ):
        assert client.request(endpoint, method, path) == 403, f"{method} {path}"


def assert_tls_rejected(endpoint: Endpoint, client: Credentials, _lease: str) -> None:
    assert not endpoint.accepts_tls(client.certificate)


def assert_cannot_send_files(endpoint: Endpoint, client: Credentials, _lease: str) -> None:
    if client.certificate is None:
        assert not endpoint.accepts_tls(None)
    else:
        assert endpoint.send_file(client.certificate)[0] != 0


def assert_no_admin_access(endpoint: Endpoint, client: Credentials, _lease: str) -> None:
    for method, path in (("DELETE", f"{http_paths.DWCP_FILES}/{FILE}"), ("POST", http_paths.DWCP_TRANSFERS)):
        status = Credentials(token=client.token).request(endpoint, method, path)
        assert status in (401, 403), f"{method} {path}: {status}"


def assert_no_api_access(endpoint: Endpoint, client: Credentials, _lease: str) -> None:
    for path in (http_paths.API_REGION, http_paths.API_VMS, DISK):
        assert Credentials(token=client.token).request(endpoint, "GET", path) == 401, path


REFUSED: Final[Mapping[object, Callable[[Endpoint, Credentials, str], None]]] = {
    API: assert_no_api_access,
    KEYS: assert_no_key_access,
    ETCD: assert_tls_rejected,
    RAFT: assert_tls_rejected,
    AGENT: assert_cannot_send_files,
    STORE: assert_cannot_send_files,
    STORE_ADMIN: assert_no_admin_access,
}
"""The check for each port that applies to clients without permissions on it."""


def assert_only_recovery_points(endpoint: Endpoint, client: Credentials, lease: str) -> None:
    assert endpoint.send_file("host")[0] != 0


def assert_can_send_files(endpoint: Endpoint, client: Credentials, lease: str) -> None:
    code, stderr = endpoint.send_file("peer")
    assert code == 0, stderr


def assert_only_api_keys(endpoint: Endpoint, client: Credentials, lease: str) -> None:
    assert client.request(endpoint, "PUT", f"{http_paths.CONSENSUS_KEYS}/api/x", "1") == 200
    assert_no_key_access(endpoint, client, lease)


def assert_only_listed_keys(endpoint: Endpoint, client: Credentials, lease: str) -> None:
    assert client.request(endpoint, "PUT", f"{http_paths.CONSENSUS_KEYS}/billing/x", "1") == 200
    assert_no_key_access(endpoint, client, lease)


def assert_key_access(endpoint: Endpoint, client: Credentials, lease: str) -> None:
    assert client.request(endpoint, "GET", KEY) == 200


def assert_admin_needs_token(endpoint: Endpoint, client: Credentials, lease: str) -> None:
    assert_no_admin_access(endpoint, client, lease)
    path = f"{http_paths.DWCP_FILES}/none"
    assert Credentials(token=STORE_TOKEN).request(endpoint, "DELETE", path) not in (401, 403)


def assert_tls_accepted(endpoint: Endpoint, client: Credentials, lease: str) -> None:
    assert endpoint.accepts_tls(client.certificate)


def assert_read_only(endpoint: Endpoint, client: Credentials, lease: str) -> None:
    assert client.request(endpoint, "GET", http_paths.API_REGION) == 200
    for method, path in (("GET", DISK), ("POST", http_paths.API_REPLICATIONS)):
        assert client.request(endpoint, method, path) == 403, path


def assert_read_write(endpoint: Endpoint, client: Credentials, lease: str) -> None:
    for method, path in (("GET", DISK), ("POST", http_paths.API_REPLICATIONS)):
        assert client.request(endpoint, method, path) not in (401, 403), path


def assert_one_recovery_point(endpoint: Endpoint, client: Credentials, lease: str) -> None:
    assert client.request(endpoint, "GET", DISK) not in (401, 403)
    for path in (http_paths.API_REGION, DISK.replace("2026", "2025"), DISK.replace("db", "web")):
        assert client.request(endpoint, "GET", path) in (401, 403), path


ALLOWED: Final[Mapping[object, Callable[[Endpoint, Credentials, str], None]]] = {
    ("host", AGENT): assert_only_recovery_points,
    ("host", STORE): assert_only_recovery_points,
    ("agent", AGENT): assert_can_send_files,
    ("agent", STORE): assert_can_send_files,
    ("api", KEYS): assert_only_api_keys,
    ("program", KEYS): assert_only_listed_keys,
    ("api", STORE_ADMIN): assert_admin_needs_token,
    **{(client_name, KEYS): assert_key_access for client_name in ("member", "operator", "backup")},
    **{
        (client_name, endpoint): assert_tls_accepted
        for client_name in ("member", "operator", "backup")
        for endpoint in (ETCD, RAFT)
    },
    ("reader", API): assert_read_only,
    ("admin", API): assert_read_write,
    ("start", API): assert_one_recovery_point,
}
"""The check for each permitted client and port. It also verifies the limits of that permission."""

TESTED_PORTS: Final = tuple(endpoint for endpoint in AUTHENTICATED_ENDPOINTS if endpoint in REFUSED)
"""PostgreSQL and Redis have their own tests."""


def test_every_client_and_authenticated_port_is_covered(tmp_path: Path) -> None:
    assert {client.role for client in CLIENTS.values()} == {None, *get_args(Role)}
    assert set(CLIENTS) == set(create_credentials(tmp_path)) >= set(tokens.Role)
    assert set(ALLOWED) == {
        (client_name, guarded)
        for client_name, client in CLIENTS.items()
        for guarded in client.permissions
        if guarded in TESTED_PORTS
    }
    for app, guards in PORT_GUARDS.items():
        authenticated = {
            (app, port) for port, guard in guards.items() if not guard.authentication.startswith("none")
        }
        assert app == names.REDIS or authenticated <= set(AUTHENTICATED_ENDPOINTS), app


@pytest.mark.long(seconds=60)
def test_compromised_client_gets_only_its_own_permissions(tmp_path: Path) -> None:
    (tmp_path / "tokens").mkdir()
    credentials = create_credentials(tmp_path / "tokens")
    with running_programs(tmp_path) as endpoints:
        keys, store = endpoints[KEYS], endpoints[STORE_ADMIN]
        member = credentials["member"]
        wait_until("the members ready", lambda: keys.get("/ready")[0] == 200, seconds=60)
        _, body = keys.get(http_paths.CONSENSUS_LEASES, "POST", identity="member", body='{"seconds": 3600}')
        lease = json.loads(body)["lease"]
        assert member.request(keys, "PUT", f"{KEY}?lease={lease}", "mine") == 200
        assert_can_send_files(endpoints[STORE], credentials["agent"], lease)
        for client_name, client in CLIENTS.items():
            for guarded in TESTED_PORTS:
                check = ALLOWED[client_name, guarded] if guarded in client.permissions else REFUSED[guarded]
                try:
                    check(endpoints[guarded], credentials[client_name], lease)
                except AssertionError as error:
                    raise AssertionError(
                        f"{client_name} at {guarded[0]} {guarded[1].number}: {error}"
                    ) from error
        assert keys.get(KEY, identity="member") == (200, "mine")
        assert keys.get(f"{http_paths.CONSENSUS_LEASES}/{lease}", identity="member")[0] == 200
        assert "sent/peer" in store.get(http_paths.DWCP_FILES)[1]
