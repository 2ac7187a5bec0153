"""Allocate ports and loopback addresses that do not collide with tests that run in parallel."""

import itertools
import os
import random
import socket
from contextlib import closing

MAX_WORKERS = 8
"""More than the number of pytest-xdist workers in use. Each worker has its own range."""

WORKER_INDEX = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw")) % MAX_WORKERS

PORTS = range(12_000 + 2_500 * WORKER_INDEX, 12_000 + 2_500 * (WORKER_INDEX + 1))
"""This worker's ports, which are below the kernel's ephemeral range."""

_candidates = itertools.cycle(random.sample(PORTS, len(PORTS)))
"""In random order, because a concurrent run uses the same range. If both counted upward, one would catch up
with the other, and both would then get the same ports before either has bound them.
"""


def port(host: str = "127.0.0.1") -> int:
    """Return a free port that has not been handed out recently."""
    for number in itertools.islice(_candidates, len(PORTS)):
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
