"""Allocate ports and loopback addresses that do not collide with tests that run in parallel."""

import os
import random
import socket
from contextlib import closing

MAX_WORKERS = 8
"""More than the number of pytest-xdist workers in use. Each worker has its own range, and starts at a random
point in it, because a run in another checkout uses the same range.
"""

WORKER_INDEX = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw")) % MAX_WORKERS

PORTS = range(12_000 + 2_500 * WORKER_INDEX, 12_000 + 2_500 * (WORKER_INDEX + 1))
"""This worker's ports, which are below the kernel's ephemeral range."""

_next = random.choice(PORTS)


def port(host: str = "127.0.0.1") -> int:
    """Return a free port that has not been handed out recently."""
    global _next
    for _ in PORTS:
        number, _next = _next, PORTS[(_next + 1 - PORTS.start) % len(PORTS)]
        with closing(socket.socket()) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind((host, number))
            except OSError:
                continue
            return number
    raise AssertionError(f"none of {PORTS} is free")


def network() -> str:
    """Return the first three octets of a loopback network, for the members of one cluster."""
    return f"127.{20 + MAX_WORKERS * random.randrange(28) + WORKER_INDEX}.{random.randrange(250)}"
