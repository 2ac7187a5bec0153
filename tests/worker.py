"""Allocate ports and loopback addresses that do not collide with tests that run in parallel."""

import fcntl
import itertools
import os
import random
import socket
import tempfile
from collections import deque
from contextlib import closing
from pathlib import Path

MAX_WORKERS = 8
"""More than the number of pytest-xdist workers in use. Each worker has its own range."""

WORKER_INDEX = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw")) % MAX_WORKERS

PORTS = range(12_000 + 2_500 * WORKER_INDEX, 12_000 + 2_500 * (WORKER_INDEX + 1))
"""This worker's ports, which are below the kernel's ephemeral range."""

MAX_RESERVED_PORTS = 600
"""A process keeps only its newest reservations, so that it cannot starve another run in the same range."""

_candidates = itertools.cycle(random.sample(PORTS, len(PORTS)))
_reserved: deque[int] = deque()
_reservations = os.open(
    Path(tempfile.gettempdir(), f"novacron-test-ports-{os.getuid()}"),
    os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW,
    0o600,
)
"""A lock on byte N of this file reserves port N. The kernel releases the locks when the process exits."""


def port(host: str = "127.0.0.1") -> int:
    """Return a free port that has not been handed out recently, in this process or in a concurrent run."""
    for number in itertools.islice(_candidates, len(PORTS)):
        if _is_free(host, number) and reserve(number):
            return number
    raise AssertionError(f"none of {PORTS} is free")


def reserve(number: int) -> bool:
    """Reserve a port, and return False if another process has reserved it.

    A port is unbound before its server starts and while the server restarts, so it can be free but taken.
    """
    try:
        fcntl.lockf(_reservations, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, number)
    except (BlockingIOError, PermissionError):
        return False
    _reserved.append(number)
    if len(_reserved) > MAX_RESERVED_PORTS:
        fcntl.lockf(_reservations, fcntl.LOCK_UN, 1, _reserved.popleft())
    return True


def _is_free(host: str, number: int) -> bool:
    with closing(socket.socket()) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((host, number))
        except OSError:
            return False
    return True


def network() -> str:
    """Return the first three octets of a loopback network, for the members of one cluster."""
    return f"127.{20 + MAX_WORKERS * random.randrange(28) + WORKER_INDEX}.{random.randrange(250)}"
