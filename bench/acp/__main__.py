"""`python -m bench.acp`: compare the consensus API with etcd's own client, and write one report.

A full run takes about 25 minutes: 10 for 60 put measurements on 15 clusters, 3 until a cluster of agents has
settled, 10 to watch it for spurious elections, and 2 to kill its leader five times.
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
from bench.cli import Benchmark, positive_int
from bench.dwcp import wan_link
from bench.load import MAX_CONNECTIONS
from bench.measure import run_command
from bench.system_info import RunInfo, versions
from bench.verdict import Section
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES, CHECKOUT, find_toolchain

WORK_DIR: Final = CHECKOUT / ".novacron" / "bench" / "acp"
PARTS: Final = {"puts": puts.TITLE, "services": services.TITLE, "timing": timing.TITLE}
"""The parts run sequentially in this order, because the load of the puts would disturb elections."""


def _measure(options: argparse.Namespace) -> Iterator[str]:
    find_toolchain("bench-acp")
    selected = options.part or PARTS
    rtts_ms = options.rtt if options.rtt is not None else puts.RTTS_MS
    wan = wan_link.select_emulator(options.wan) if "puts" in selected and any(rtts_ms) else ""
    WORK_DIR.mkdir(parents=True, exist_ok=True)
    with Supervisor() as supervisor, tempfile.TemporaryDirectory(prefix="run-", dir=WORK_DIR) as temp_dir:
        directory = Path(temp_dir)
        measurements: dict[str, tuple[str, Callable[[], Iterator[Section]]]] = {
            "puts": (
                wan_link.describe(wan) if wan else "",
                partial(puts.measure, supervisor, directory, wan, options),
            ),
            "services": ("", partial(services.measure, supervisor, directory, options)),
            "timing": ("`tests/acp/delay.py`", partial(timing.measure, supervisor, directory, options)),
        }
        parts = {
            title: partial(_with_run_info, *measurements[name]) if name in selected else None
            for name, title in PARTS.items()
        }
        yield from benchmark.run_parts(options, _HEADER, parts=parts, footer={"How it was measured": _NOTES})


def _with_run_info(
    emulator: str, measure: Callable[[], Iterator[Section]], run_info: RunInfo
) -> Iterator[tuple[Section, str]]:
    """Pair each section with a description of its run. `emulator` names the WAN emulator, if one is used."""
    etcd = run_command(BINARIES / "etcd", "--version").splitlines()[0]
    library_versions = versions(**{name: metadata.version(name) for name in ("aiohttp", "uvloop")})
    setup = f"{etcd}, {library_versions} Line: {emulator or 'none'}."
    for section in measure():
        yield (
            section,
            run_info.describe(
                setup, command=reproduce_command(sys.argv[1:]), cores_for="members, API, clients and line"
            ),
        )


def reproduce_command(args: Sequence[str]) -> str:
    """Return the `make` command that repeats this measurement.

    `--write` and `--wan` are omitted, because they depend on the computer and not on what is measured.
    """
    relevant = [
        arg
        for previous, arg in zip(["", *args], args, strict=False)
        if "--wan" not in (previous, arg) and arg != "--write" and not arg.startswith("--wan=")
    ]
    return f"`make bench-acp{f' BENCH_OPTIONS={shlex.join(relevant)!r}' if relevant else ''}`"


_HEADER: Final = """\
# The consensus API beside etcd's own client

Made by `make bench-acp` on one machine; each part says when and how it was run."""

_NOTES: Final = f"""\
- Each client has one put under way: a value of {VALUE_BYTES} bytes to one of {KEYS} keys. Rates are medians
  of all runs, with the extremes in brackets; all ways take turns on the same group, which keeps its data on
  a disk and waits for it.
- Ours: HTTP/1.1 with one connection for each client, to the agent's API in front of the leader, which passes
  on through etcd's JSON gateway, and lists keys by gRPC. etcd's: its own `benchmark`, gRPC straight to the
  leader over at most {MAX_CONNECTIONS} connections. Gateway: what sends ours, to the leader's JSON gateway
  without ours. The API has the agent's code and no agent around it: members are fixed.
- Over a line the leader, the clients and the API are at one end with one member less than a quorum, and the
  others at the other end, so that every commit waits for one round trip. Heartbeat and election timeout are
  those that the agents choose for such a line.
- Members, API, clients and the line share the machine's cores: with many members a put's cost is that of all
  of them."""


benchmark = Benchmark(__file__, __doc__, runs=2)
benchmark.add_filter("--part", "this part", choices=PARTS)
benchmark.add_filter("--size", "clusters with this many members", type=int, choices=CONSENSUS_SIZES)
benchmark.add_filter("--rtt", "this round-trip time; 0 is loopback", type=float, metavar="MS")
benchmark.add_filter("--clients", "this number of clients", type=positive_int, metavar="N")
benchmark.add_option(
    "--seconds", type=float, default=1.2, metavar="S", help="duration of a run (default: 1.2)"
)
benchmark.add_option(
    "--watch",
    type=float,
    default=timing.WATCH_SECONDS,
    metavar="S",
    help="how long to watch for spurious elections (default: 600)",
)
benchmark.add_option(
    "--kills", type=positive_int, default=5, metavar="N", help="number of leader kills (default: 5)"
)
benchmark.add_option("--wan", metavar="TOOL", help="WAN emulator to use if the kernel has no netem")

if __name__ == "__main__":
    sys.exit(benchmark.main(_measure))
