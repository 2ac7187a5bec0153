"""`python -m bench.acp`: the consensus API beside etcd's own client, on one page.

All of it takes about 25 minutes: 10 for 60 cells of puts on 15 groups, then 3 until a group of agents has
settled, 10 in which it is watched, and 2 in which it loses its leader five times.
"""

from __future__ import annotations

import argparse
import shlex
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from importlib import metadata
from pathlib import Path
from typing import Final

from bench.acp import puts, services, timing
from bench.acp.puts import KEYS, VALUE_BYTES
from bench.cli import Benchmark, count
from bench.dwcp import wan_link
from bench.load import MOST_CONNECTIONS
from bench.measure import run_command
from bench.system_info import Start, versions
from bench.verdict import Section
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES, CHECKOUT, look

KEPT: Final = CHECKOUT / ".novacron" / "bench" / "acp"
PARTS: Final = {"puts": puts.TITLE, "services": services.TITLE, "timing": timing.TITLE}
"""In this order, one after the other: elections would suffer from the load of the puts."""


def _measure(options: argparse.Namespace) -> Iterator[str]:
    look("bench-acp")
    chosen = options.part or PARTS
    lines = options.rtt if options.rtt is not None else puts.LINES_MS
    wan = wan_link.emulator(options.wan) if "puts" in chosen and any(lines) else ""
    KEPT.mkdir(parents=True, exist_ok=True)
    with Supervisor() as supervisor, tempfile.TemporaryDirectory(prefix="run-", dir=KEPT) as made:
        folder = Path(made)
        ways: dict[str, tuple[str, Callable[[], Iterator[Section]]]] = {
            "puts": (
                wan_link.called(wan) if wan else "",
                partial(puts.measure, supervisor, folder, wan, options),
            ),
            "services": ("", partial(services.measure, supervisor, folder, options)),
            "timing": ("`tests/acp/delay.py`", partial(timing.measure, supervisor, folder, options)),
        }
        parts = {
            title: partial(_told, *ways[name]) if name in chosen else None for name, title in PARTS.items()
        }
        yield from benchmark.parts(options, _HEAD, parts=parts, last={"How it was measured": _NOTES})


def _told(made: str, measure: Callable[[], Iterator[Section]], start: Start) -> Iterator[tuple[Section, str]]:
    """`made`: what stands for the line, empty where there is none."""
    etcd = run_command(BINARIES / "etcd", "--version").splitlines()[0]
    used = versions(**{name: metadata.version(name) for name in ("aiohttp", "uvloop")})
    how = f"{etcd}, {used} Line: {made or 'none'}."
    for section in measure():
        yield section, start.told(how, by=command(sys.argv[1:]), cores_for="members, API, clients and line")


def command(words: Sequence[str]) -> str:
    """What somebody else gives to measure the same. Where the page goes and what stands for a line depend on
    the machine and are left out."""
    kept = [
        word
        for before, word in zip(["", *words], words, strict=False)
        if "--wan" not in (before, word) and word != "--write" and not word.startswith("--wan=")
    ]
    return f"`make bench-acp{f' BENCH_OPTIONS={shlex.join(kept)!r}' if kept else ''}`"


_HEAD: Final = """\
# The consensus API beside etcd's own client

Made by `make bench-acp` on one machine; each part says when and how it was run."""

_NOTES: Final = f"""\
- Each client has one put under way: a value of {VALUE_BYTES} bytes to one of {KEYS} keys. Rates are medians
  of all runs, with the extremes in brackets; all ways take turns on the same group, which keeps its data on
  a disk and waits for it.
- Ours: HTTP/1.1 with one connection for each client, to the agent's API in front of the leader, which passes
  on through etcd's JSON gateway, and lists keys by gRPC. etcd's: its own `benchmark`, gRPC straight to the
  leader over at most {MOST_CONNECTIONS} connections. Gateway: what sends ours, to the leader's JSON gateway
  without ours. The API has the agent's code and no agent around it: members are fixed.
- Over a line the leader, the clients and the API are at one end with one member less than a quorum, and the
  others at the other end, so that every commit waits for one round trip. Heartbeat and election timeout are
  those that the agents choose for such a line.
- Members, API, clients and the line share the machine's cores: with many members a put's cost is that of all
  of them."""


benchmark = Benchmark(__file__, __doc__, runs=2)
benchmark.only("--part", "this part", choices=PARTS)
benchmark.only("--size", "groups of so many members", type=int, choices=CONSENSUS_SIZES)
benchmark.only("--rtt", "this line, 0: loopback", type=float, metavar="MS")
benchmark.only("--clients", "so many clients", type=count, metavar="N")
benchmark.option("--seconds", type=float, default=1.2, metavar="S", help="of a run (default: 1.2)")
benchmark.option(
    "--watch",
    type=float,
    default=timing.WATCH_S,
    metavar="S",
    help="wait so long for elections (default: 600)",
)
benchmark.option("--kills", type=count, default=5, metavar="N", help="of a leader (default: 5)")
benchmark.option("--wan", metavar="TOOL", help="stands in for netem where the kernel has none")

if __name__ == "__main__":
    sys.exit(benchmark.main(_measure))
