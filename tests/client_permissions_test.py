"""Each client in `docs/concepts/security-model.md` is refused everything beyond its own permissions.

Who plays a client and what it may do is here by the table's own keys: whoever adds one there adds it here.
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
from charts_py.contract.access.clients import (
    AGENT,
    API,
    CLIENTS,
    ETCD,
    GUARDED,
    KEYS,
    RAFT,
    STORE,
    STORE_ORDERS,
)
from charts_py.contract.access.ports import PORT_GUARDS
from dwcp_runtime.api.auth import scoped_token, tokens
from tests.harness.wait import until
from tests.port_guards_test import STORE_TOKEN, Place, running

POINT: Final = "20260101T000000.000Z"
DISK: Final = f"{http_paths.API_VMS}/db/points/{POINT}/vda"
KEY: Final = f"{http_paths.CONSENSUS_KEYS}/vm/42"
FILE: Final = "sent/peer/ca.crt"


@dataclass(frozen=True, kw_only=True)
class Player:
    """What somebody has who took a client over."""

    certificate: str | None = None
    """The folder of it."""
    token: str = ""

    def ask(self, place: Place, method: str, path: str, body: str = "") -> int:
        return place.get(path, method, who=self.certificate, token=self.token, body=body)[0]


def players(folder: Path) -> Mapping[str, Player]:
    """`folder`: the API's tokens."""
    made = {role.value: tokens.make(role.value, role) for role in tokens.Role}
    for name, each in made.items():
        (folder / name).write_text(each.line)
    admin = tokens.Caller(name="admin", kept=tokens.parse(made["admin"].line))
    right = scoped_token.give(STORE_TOKEN.encode(), admin, "db", POINT, datetime.now(UTC))
    member, nobody = Player(certificate="member"), Player()
    return {
        "host": Player(certificate="host"),
        "agent": Player(certificate="peer"),
        "api": Player(certificate="api"),
        "member": member,
        "operator": member,
        "backup": member,
        "program": Player(certificate="program"),
        **{name: Player(token=each.token) for name, each in made.items()},
        "start": Player(token=right.token),
        "postgresql": nobody,
        "redis": nobody,
        "prometheus": nobody,
    }


def no_keys(place: Place, player: Player, lease: str) -> None:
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
        assert player.ask(place, method, path) == 403, f"{method} {path}"


def not_let_in(place: Place, player: Player, _lease: str) -> None:
    assert not place.lets_in(player.certificate)


def no_files(place: Place, player: Player, _lease: str) -> None:
    if player.certificate is None:
        assert not place.lets_in(None)
    else:
        assert place.takes_file(player.certificate)[0] != 0


def no_orders(place: Place, player: Player, _lease: str) -> None:
    for method, path in (("DELETE", f"{http_paths.DWCP_FILES}/{FILE}"), ("POST", http_paths.DWCP_TRANSFERS)):
        status = Player(token=player.token).ask(place, method, path)
        assert status in (401, 403), f"{method} {path}: {status}"


def nothing_of_the_api(place: Place, player: Player, _lease: str) -> None:
    for path in (http_paths.API_REGION, http_paths.API_VMS, DISK):
        assert Player(token=player.token).ask(place, "GET", path) == 401, path


REFUSED: Final[Mapping[object, Callable[[Place, Player, str], None]]] = {
    API: nothing_of_the_api,
    KEYS: no_keys,
    ETCD: not_let_in,
    RAFT: not_let_in,
    AGENT: no_files,
    STORE: no_files,
    STORE_ORDERS: no_orders,
}
"""What a port gives to a client that has no business there."""


def brings_copies_alone(place: Place, player: Player, lease: str) -> None:
    assert place.takes_file("host")[0] != 0


def takes_files(place: Place, player: Player, lease: str) -> None:
    code, told = place.takes_file("peer")
    assert code == 0, told


def keys_below_api(place: Place, player: Player, lease: str) -> None:
    assert player.ask(place, "PUT", f"{http_paths.CONSENSUS_KEYS}/api/x", "1") == 200
    no_keys(place, player, lease)


def every_key(place: Place, player: Player, lease: str) -> None:
    assert player.ask(place, "GET", KEY) == 200


def orders_by_token(place: Place, player: Player, lease: str) -> None:
    no_orders(place, player, lease)
    path = f"{http_paths.DWCP_FILES}/none"
    assert Player(token=STORE_TOKEN).ask(place, "DELETE", path) not in (401, 403)


def let_in(place: Place, player: Player, lease: str) -> None:
    assert place.lets_in(player.certificate)


def looks(place: Place, player: Player, lease: str) -> None:
    assert player.ask(place, "GET", http_paths.API_REGION) == 200
    for method, path in (("GET", DISK), ("POST", http_paths.API_REPLICATIONS)):
        assert player.ask(place, method, path) == 403, path


def changes(place: Place, player: Player, lease: str) -> None:
    for method, path in (("GET", DISK), ("POST", http_paths.API_REPLICATIONS)):
        assert player.ask(place, method, path) not in (401, 403), path


def gets_one_copy(place: Place, player: Player, lease: str) -> None:
    assert player.ask(place, "GET", DISK) not in (401, 403)
    for path in (http_paths.API_REGION, DISK.replace("2026", "2025"), DISK.replace("db", "web")):
        assert player.ask(place, "GET", path) in (401, 403), path


ALLOWED: Final[Mapping[object, Callable[[Place, Player, str], None]]] = {
    ("host", AGENT): brings_copies_alone,
    ("host", STORE): brings_copies_alone,
    ("agent", AGENT): takes_files,
    ("agent", STORE): takes_files,
    ("api", KEYS): keys_below_api,
    ("api", STORE_ORDERS): orders_by_token,
    **{(who, KEYS): every_key for who in ("member", "operator", "backup", "program")},
    **{(who, place): let_in for who in ("member", "operator", "backup") for place in (ETCD, RAFT)},
    ("reader", API): looks,
    ("admin", API): changes,
    ("start", API): gets_one_copy,
}
"""What a client does where it may do something, and what it may not do there."""

PLAYED: Final = tuple(place for place in GUARDED if place in REFUSED)
"""PostgreSQL and Redis run in tests of their own."""


def test_no_kind_of_client_is_forgotten(tmp_path: Path) -> None:
    assert {client.role for client in CLIENTS.values()} == {None, *get_args(Role)}
    assert set(CLIENTS) == set(players(tmp_path)) >= set(tokens.Role)
    assert set(ALLOWED) == {
        (who, place) for who, client in CLIENTS.items() for place in client.may if place in PLAYED
    }
    for app, guards in PORT_GUARDS.items():
        asking = {(app, port) for port, guard in guards.items() if not guard.asks.startswith("none")}
        assert app == names.REDIS or asking <= set(GUARDED), app


@pytest.mark.long(seconds=60)
def test_a_client_that_was_taken_over_gets_what_is_its_own_and_nothing_else(tmp_path: Path) -> None:
    (tmp_path / "tokens").mkdir()
    playing = players(tmp_path / "tokens")
    with running(tmp_path) as places:
        keys, store = places[KEYS], places[STORE_ORDERS]
        member = playing["member"]
        until("the members ready", lambda: keys.get("/ready")[0] == 200, seconds=60)
        _, told = keys.get(http_paths.CONSENSUS_LEASES, "POST", who="member", body='{"seconds": 3600}')
        lease = json.loads(told)["lease"]
        assert member.ask(keys, "PUT", f"{KEY}?lease={lease}", "mine") == 200
        takes_files(places[STORE], playing["agent"], lease)
        for who, client in CLIENTS.items():
            for place in PLAYED:
                check = ALLOWED[who, place] if place in client.may else REFUSED[place]
                try:
                    check(places[place], playing[who], lease)
                except AssertionError as error:
                    raise AssertionError(f"{who} at {place[0]} {place[1].number}: {error}") from error
        assert keys.get(KEY, who="member") == (200, "mine")
        assert keys.get(f"{http_paths.CONSENSUS_LEASES}/{lease}", who="member")[0] == 200
        assert "sent/peer" in store.get(http_paths.DWCP_FILES)[1]
