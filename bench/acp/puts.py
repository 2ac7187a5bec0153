"""Single puts: ours, etcd's own client, and its JSON gateway without ours, on one group after the other."""

from __future__ import annotations

import argparse
import contextlib
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from bench import load
from bench.acp import etcd_cluster
from bench.acp.etcd_cluster import Group
from bench.dwcp import wan_link
from bench.dwcp.wan_link import LOOPBACK, Profile
from bench.load import Load, median
from bench.measure import guarded, say
from bench.table import markdown
from bench.verdict import Section, Verdict
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES
from tests.harness.processes import Supervisor

TITLE: Final = "Puts"
CLIENTS: Final = (1, 16, 64, 256)
LINES_MS: Final = (0.0, 50.0, 150.0)
"""0: loopback."""
RATE_MBIT: Final = 1000.0
SHARE: Final = 0.8
"""Of the throughput of etcd's own client: ours costs at most 20 %."""

VALUE_BYTES: Final = 256
KEYS: Final = 10_000
KEY_WORDS: Final = (
    *("--key-size", "32", "--val-size", str(VALUE_BYTES)),
    *("--key-space-size", str(KEYS)),
)


class Cell(NamedTuple):
    """All ways at one concurrency on one group."""

    size: int
    rtt_ms: float
    clients: int
    ours: Sequence[Load]
    theirs: Sequence[Load]
    gateway: Sequence[Load]

    def share(self, others: Sequence[Load]) -> float:
        return median(self.ours).rate / median(others).rate

    def reached(self, others: Sequence[Load]) -> bool:
        """A put of ours that failed loses every goal."""
        return self.share(others) >= SHARE and not median(self.ours).failed


def measure(supervisor: Supervisor, folder: Path, wan: str, options: argparse.Namespace) -> Iterator[Section]:
    """What is known after each group."""
    cells: list[Cell] = []
    problems: list[str] = []
    lines = options.rtt if options.rtt is not None else LINES_MS
    groups = {
        f"{size} members, {place(rtt_ms)}": (size, rtt_ms)
        for rtt_ms in lines
        for size in options.size or CONSENSUS_SIZES[1:]
    }
    for number, (name, (size, rtt_ms)) in enumerate(groups.items(), 1):
        with (
            guarded(name, problems),
            _opened(rtt_ms, wan) as opened,
            etcd_cluster.running(supervisor, folder / "puts", opened, size=size, rtt_ms=rtt_ms) as running,
        ):
            for clients in options.clients or CLIENTS:
                with guarded(f"{name}, {clients} clients", problems):
                    cells.append(Cell(size, rtt_ms, clients, *_loads(running, clients, options)))
                    say(f"  {name}, {clients} clients: {cells[-1].share(cells[-1].theirs):.0%} of etcd's")
        ahead = [f"{each}: the run did not get there" for each in [*groups][number:]]
        yield section(cells, [*problems, *ahead])


def _loads(running: Group, clients: int, options: argparse.Namespace) -> Sequence[Sequence[Load]]:
    """Of ours, etcd's own client and its gateway."""
    leader, seconds = running.leader, options.seconds
    http = partial(
        load.http, seconds=seconds, at=leader.end.prefix, clients=clients, size=VALUE_BYTES, keys=KEYS
    )
    ours: list[Load] = []
    theirs: list[Load] = []
    gateway: list[Load] = []

    def by_etcds_client() -> Load:
        # As many as ours managed in its time, so that both take about as long.
        total = max(clients * 4, round(max(ours[-1].rate, *(each.rate for each in theirs or ours)) * seconds))
        words = ("put", *KEY_WORDS)
        return load.benchmark(
            leader.client, seconds, *words, clients=clients, total=total, at=leader.end.prefix
        )

    ways: list[tuple[list[Load], Callable[[], Load]]] = [
        (ours, lambda: http(running.api, kind="keys")),
        (theirs, by_etcds_client),
        (gateway, lambda: http(leader.client, kind="gateway")),
    ]
    for _ in range(options.runs):
        running.hold_leader()
        for found, way in ways:
            found.append(way())
        ways.reverse()
    return ours, theirs, gateway


@contextlib.contextmanager
def _opened(rtt_ms: float, wan: str) -> Iterator[wan_link.Line]:
    if not rtt_ms:
        yield LOOPBACK
        return
    with wan_link.opened(Profile(RATE_MBIT, rtt_ms, 0), wan) as opened:
        yield opened


def place(rtt_ms: float) -> str:
    return f"RTT {rtt_ms:g} ms" if rtt_ms else "loopback"


def verdicts(cells: Sequence[Cell]) -> Iterator[Verdict]:
    """Each line for itself, by its worst cell."""
    for rtt_ms in sorted({cell.rtt_ms for cell in cells}):
        chosen = [cell for cell in cells if cell.rtt_ms == rtt_ms]
        for yardstick, way in (("etcd's own client", "theirs"), ("the JSON gateway directly", "gateway")):
            lost = [
                f"{cell.size} members with {cell.clients} clients ({cell.share(getattr(cell, way)):.0%})"
                for cell in chosen
                if not cell.reached(getattr(cell, way))
            ]
            yield Verdict(
                f"{place(rtt_ms)}: at least {SHARE:.0%} of the puts of {yardstick}, in every cell",
                not lost,
                f"{len(chosen) - len(lost)} of {len(chosen)} cells"
                + (f"; not with {', '.join(lost)}" * bool(lost)),
            )


def section(cells: Sequence[Cell], problems: Sequence[str]) -> Section:
    paragraphs = []
    for rtt_ms in sorted({cell.rtt_ms for cell in cells}):
        title = place(rtt_ms) if rtt_ms else "Loopback"
        table = markdown(_HEAD, [_row(cell) for cell in cells if cell.rtt_ms == rtt_ms])
        paragraphs += [f"### {title}", table]
    return Section(title=TITLE, paragraphs=paragraphs, verdicts=[*verdicts(cells)], problems=problems)


_HEAD: Final = (
    *("members", "clients", "ours, puts/s", "etcd's, puts/s", "gateway, puts/s", "of etcd's", "of gateway"),
    *("ours p50", "p99", "etcd's p50", "p99", "gateway p50", "p99"),
)


def _row(cell: Cell) -> list[str]:
    ways = (cell.ours, cell.theirs, cell.gateway)
    shares = (f"{cell.share(each):.0%}{'' if cell.reached(each) else ' LOST'}" for each in ways[1:])
    latencies = (figure for each in ways for figure in median(each).latencies)
    return [str(cell.size), str(cell.clients), *map(load.rates, ways), *shares, *latencies]
