"""What a test has to itself on this machine, though others run beside it: ports and loopback addresses."""

import os
import random
import socket
from contextlib import closing

MAX_WORKERS = 8
"""More than pytest-xdist is asked for. Each has a part of what there is, and begins anywhere in it, since a
run of another checkout has the same part."""

WORKER_INDEX = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw")) % MAX_WORKERS

PORTS = range(12_000 + 2_500 * WORKER_INDEX, 12_000 + 2_500 * (WORKER_INDEX + 1))
"""Below those that the kernel gives to connections."""

_next = random.choice(PORTS)


def port(host: str = "127.0.0.1") -> int:
    """A port that nobody listens on and that was not given for long."""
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
    """The first three numbers of loopback addresses for one group."""
    return f"127.{20 + MAX_WORKERS * random.randrange(28) + WORKER_INDEX}.{random.randrange(250)}"
