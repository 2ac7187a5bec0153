"""What services ask of a group beside single puts: leases that are kept, several keys at once, and many
values."""

from __future__ import annotations

import argparse
import asyncio
import json
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from bench import load
from bench.acp import etcd_cluster
from bench.acp.puts import KEY_WORDS, VALUE_BYTES
from bench.dwcp.wan_link import LOOPBACK
from bench.load import Load, median
from bench.measure import guarded, say
from bench.table import markdown
from bench.verdict import Section, Verdict
from charts_py.contract.access import http_paths
from dwcp_runtime.consensus.api import key_encoding
from dwcp_runtime.consensus.etcd import lease_ids
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.formats.messages import put_op
from tests.harness.processes import Supervisor

TITLE: Final = "Leases, transactions, bulk reads"
LEASES: Final = 10_000
"""That are held while they are measured, each with a key."""
TOGETHER: Final = 10
LISTED: Final = 5_000
TIMES: Final = 2.0
"""How much longer than etcd's own client a bulk read may take."""

_PREFIX: Final = b"bulk/"
_AT_ONCE: Final = 100
_TRANSACTION: Final = {
    "do": [{"put": f"together/{number}", "text": "v" * VALUE_BYTES} for number in range(TOGETHER)]
}


class Service(NamedTuple):
    """A request to ours, and the words of etcd's own client for the same. Both run for `seconds` at least and
    as often as `least`."""

    what: str
    clients: int
    method: str
    path: str
    body: str
    theirs: Sequence[str]
    seconds: float = 0
    least: int = 0


def _services(lease: str) -> Sequence[Service]:
    renewal, transaction = f"{http_paths.CONSENSUS_LEASES}/{lease}", http_paths.CONSENSUS_TRANSACTIONS
    listing = f"{http_paths.CONSENSUS_KEYS}?values=1&prefix={_PREFIX.decode()}"
    keys = [key.decode() for key in key_encoding.below(_PREFIX)]
    return (
        Service(f"renewals of a lease, {LEASES:,} held", 16, "PUT", renewal, "", ["lease-keepalive"]),
        Service(
            f"transactions of {TOGETHER} puts",
            *(16, "POST", transaction, json.dumps(_TRANSACTION)),
            ["txn-put", "--txn-ops", str(TOGETHER), *KEY_WORDS],
        ),
        Service(f"reads of {LISTED:,} values", 1, "GET", listing, "", ["range", *keys], seconds=3, least=20),
    )


class Measured(NamedTuple):
    service: Service
    ours: Sequence[Load]
    theirs: Sequence[Load]

    @property
    def times(self) -> float:
        """How much longer half of ours take, by medians."""
        return median(self.ours).p50 / median(self.theirs).p50


def measure(supervisor: Supervisor, folder: Path, options: argparse.Namespace) -> Iterator[Section]:
    found: list[Measured] = []
    problems: list[str] = []
    with (
        guarded("leases, transactions, bulk reads", problems),
        etcd_cluster.running(supervisor, folder / "services", LOOPBACK, size=3) as running,
    ):
        for service in _services(asyncio.run(_fill(running.leader.client))):
            ours: list[Load] = []
            theirs: list[Load] = []
            for _ in range(options.runs):
                running.hold_leader()
                ours.append(_by_ours(running.api, service, options.seconds))
                total = max(service.clients * 4, service.least, ours[-1].answered)
                ask = partial(load.benchmark, clients=service.clients, total=total)
                theirs.append(ask(running.leader.client, options.seconds, *service.theirs))
            found.append(Measured(service, ours, theirs))
            say(f"  {service.what}: {found[-1].times:.1f} times etcd's own client")
    yield section(found, problems)


def _by_ours(api: str, service: Service, seconds: float) -> Load:
    request = {"method": service.method, "path": service.path, "body": service.body}
    return load.http(api, max(seconds, service.seconds), kind="send", clients=service.clients, **request)


def section(found: Sequence[Measured], problems: Sequence[str]) -> Section:
    head = ("what", "clients", "ours, each s", "etcd's, each s", "ours p50", "p99", "etcd's p50", "p99")
    rows = [
        (
            *(each.service.what, str(each.service.clients), load.rates(each.ours), load.rates(each.theirs)),
            *(*median(each.ours).latencies, *median(each.theirs).latencies),
        )
        for each in found
    ]
    verdicts = [
        Verdict(
            f"{each.service.what}: at most {TIMES:g} times as long as by etcd's own client",
            *(each.times <= TIMES, f"{each.times:.1f} times"),
        )
        for each in found
        if each.service.method == "GET"
    ]
    table = markdown(head, rows) if rows else ""
    return Section(title=TITLE, paragraphs=[table], verdicts=verdicts, problems=problems)


async def _fill(address: str) -> str:
    """The keys that are listed, and the leases with a key each. Returns one of them."""
    value = b"v" * VALUE_BYTES
    async with EtcdClient(f"http://{address}") as etcd:
        for begin in range(0, LISTED, _AT_ONCE):
            keys = [_PREFIX + b"%06d" % number for number in range(begin, begin + _AT_ONCE)]
            await etcd.txn([], [put_op(key_encoding.stored(key), value) for key in keys])
        for _ in range(0, LEASES, _AT_ONCE):
            given = await asyncio.gather(
                *(etcd.grant_lease(3600, lease=lease_ids.clients_lease()) for _ in range(_AT_ONCE))
            )
            keys = [key_encoding.stored(b"held/%x" % each.id) for each in given]
            puts = [put_op(key, b"", lease=each.id) for key, each in zip(keys, given, strict=True)]
            await etcd.txn([], puts)
    return lease_ids.as_text(given[0].id)
