"""`python -m bench.api`: requests a second of the regional API beside a bare handler of its framework."""

from __future__ import annotations

import argparse
import json
import sys
import urllib.request
from collections.abc import Callable, Iterator
from functools import partial
from importlib import metadata
from typing import Final

from bench import load
from bench.api.report import Cell, page
from bench.cli import Benchmark, count
from bench.load import Load
from bench.measure import in_turns, run_command, say
from bench.system_info import Start, environment, versions
from charts_py.contract.access import http_paths
from tests.harness.processes import RUNTIME, Supervisor
from tests.harness.toolchain import look
from tests.harness.wait import answers

CLIENTS: Final = (1, 16, 64, 256)
AGENT, API, METRICS, BARE, NOBODY = (f"127.0.0.1:{port}" for port in (9601, 9680, 9681, 9682, 9690))


def _measure(options: argparse.Namespace) -> Iterator[str]:
    look("bench-api")
    start, cells = Start(), []
    used = {name: metadata.version(name) for name in ("aiohttp", "uvloop")}
    with Supervisor() as supervisor:
        token = _serve(supervisor)

        def ask(address: str, clients: int) -> Callable[[], Load]:
            path = {"kind": "get", "path": http_paths.API_REGION, "bearer": token}
            return partial(load.http, address, options.seconds, clients=clients, **path)

        for clients in options.clients or CLIENTS:
            say(f"{clients} clients")
            found = in_turns({each: ask(each, clients) for each in (API, BARE)}, options.runs)
            cells.append(Cell(clients, load.median(found[API]), load.median(found[BARE])))
            yield page(cells, start.told(versions(**used)))


def _serve(supervisor: Supervisor) -> str:
    """The API with a real agent, and a bare handler that answers the same bytes. Returns a token."""
    folder = supervisor.folder
    tokens, config, body = (folder / name for name in ("tokens", "dwcp.yaml", "body"))
    words = ("api", "token", "bench", "--json", "--into", tokens)
    made = run_command(sys.executable, "-m", RUNTIME, *words, environment=environment())
    token: str = json.loads(made)["token"]
    config.write_text(
        "environment: lab\nregion: lab-1\npeers: [{region: lab-2, endpoint: '127.0.0.1:9888'}]\n"
    )
    supervisor.start_runtime(
        "agent",
        *("network", "--insecure", "--config", config, "--data", folder / "data"),
        *("--listen", "127.0.0.1:0", "--admin", AGENT),
    )
    api = supervisor.start_runtime(
        "api",
        *("api", "--listen", API, "--metrics", METRICS, "--tokens", tokens),
        *("--agents", AGENT, "--consensus", NOBODY, "--processes", "1"),
    )
    region = f"http://{API}{http_paths.API_REGION}"
    supervisor.ready(api, lambda: answers(region, token=token))
    request = urllib.request.Request(region, headers={"Authorization": f"Bearer {token}"})
    with urllib.request.urlopen(request, timeout=10) as answer:
        body.write_bytes(answer.read())
    bare = supervisor.start_runtime("bare", BARE.rpartition(":")[2], body, module="bench.api.bare_handler")
    supervisor.ready(bare, lambda: answers(f"http://{BARE}{http_paths.API_REGION}"))
    return token


if __name__ == "__main__":
    benchmark = Benchmark(__file__, __doc__, runs=9)
    benchmark.only("--clients", "so many", type=count, metavar="N")
    benchmark.option("--seconds", type=float, default=1.0, metavar="S", help="of a run (default: 1)")
    sys.exit(benchmark.main(_measure))
