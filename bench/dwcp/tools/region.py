"""Run a receiving region: one replica store, and several agents behind a random load balancer.

    region.py AGENTS HOST:PORT DATA TLS SCRATCH

Received files are stored in DATA.
"""

from __future__ import annotations

import asyncio
import random
import socket
import sys
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from dwcp_runtime.transport.connection.proxy import forward_connection
from dwcp_runtime.transport.wire.errors import DwcpError
from tests import worker
from tests.harness.processes import Interrupted, Process, Supervisor
from tests.harness.wait import responds_ok

_CONFIG: Final = "environment: bench\nregion: receiver\npeers: [{region: sender, endpoint: 'sender:8888'}]\n"


def main(agents: str, listen: str, data: str, tls: str, scratch: str) -> None:
    config = Path(scratch, "dwcp.yaml")
    config.write_text(_CONFIG)
    host, _, port = listen.rpartition(":")
    with Supervisor() as supervisor, socket.create_server((host, int(port)), backlog=1024) as listener:

        def start(name: str, *args: str) -> tuple[Process, str, str]:
            address, admin = (f"127.0.0.1:{worker.port()}" for _ in range(2))
            common = ("network", "--config", config, "--tls", tls, "--listen", address, "--admin", admin)
            return supervisor.start_runtime(name, *common, *args), address, admin

        store = start("store", "--data", data)
        args = ("--data", scratch, "--store", store[1])
        started = [start(f"agent-{number}", *args) for number in range(int(agents))]
        for process, _, admin in (store, *started):
            supervisor.wait_ready(process, partial(responds_ok, f"http://{admin}/ready"))
        print("listening on", listen, flush=True)
        asyncio.run(balance(listener, [address for _, address, _ in started]))


async def balance(listener: socket.socket, backends: Sequence[str]) -> None:
    """Proxy each incoming connection to a random backend, until canceled."""

    async def forward(sock: socket.socket) -> None:
        with sock, suppress(DwcpError):
            await forward_connection(sock, random.choice(backends))

    listener.setblocking(False)
    async with asyncio.TaskGroup() as connections:
        while True:
            sock, _ = await asyncio.get_running_loop().sock_accept(listener)
            connections.create_task(forward(sock))


if __name__ == "__main__":
    with suppress(Interrupted):
        main(*sys.argv[1:])
