"""The processes of a server: started, watched, started anew, and ended together; and their sockets.

Python uses one core for each process. The parent serves nobody: it waits for signals, so that a process that
hangs or crashes takes no other along.
"""

from __future__ import annotations

import logging
import os
import resource
import signal
import socket
import time
from collections.abc import Callable
from contextlib import closing
from enum import StrEnum
from typing import Final

from charts_py.contract.program.exit_code import FAULT
from dwcp_runtime.process import logs

HUNG_SECONDS: Final = 30.0
"""After so long without a sign of life a process is killed. The kubelet's probes meet another one each
time."""

RESTART_SECONDS: Final = 0.2
"""Before a process that has ended is started anew."""

LATE_SECONDS: Final = 3
"""How much longer than its drain a process may take to end."""

BACKLOG: Final = 2048
"""Connections that wait to be accepted."""

_LOOK_SECONDS: Final = 0.1
"""From one look at signals and processes to the next."""

_SIGNALS: Final = frozenset({signal.SIGTERM, signal.SIGINT})
_log = logs.logger("api")


class Ending(StrEnum):
    STOPPED = "stopped"
    """By a signal, after every request that it had accepted."""
    CUT = "cut"
    """By a signal, and not in time."""
    DROPPED = "dropped"
    """By a second signal."""
    BROKEN = "broken"
    """A process ended before it served for the first time."""


class Processes:
    """`run` is a process: its number in, its exit code out. `alive` tells when one last gave a sign of life,
    by the monotonic clock, 0.0 before the first."""

    def __init__(
        self, run: Callable[[int], int], *, count: int, alive: Callable[[int], float], drain_seconds: float
    ) -> None:
        self._run = run
        self._count = count
        self._alive = alive
        self._drain_seconds = drain_seconds
        self._numbers: dict[int, int] = {}
        """By process id."""
        self._started: dict[int, float] = {}

    def supervise(self) -> Ending:
        before = signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS)
        try:
            for number in range(self._count):
                self._start(number)
            return self._watch()
        finally:
            self._send(signal.SIGKILL)
            for process in self._numbers:
                os.waitpid(process, 0)
            signal.pthread_sigmask(signal.SIG_SETMASK, before)

    def _watch(self) -> Ending:
        while True:
            if (came := _next_signal()) is not None:
                return self._end(came)
            for number, code in self._ended():
                if not self._alive(number):
                    return Ending.BROKEN
                logs.event(_log, "process-restarted", level=logging.ERROR, process=number, code=code)
                # One that can't start again must not take a whole core from the others.
                time.sleep(RESTART_SECONDS)
                self._start(number)
            self._kill_hung()

    def _end(self, by: int) -> Ending:
        self._send(by)
        until = time.monotonic() + self._drain_seconds + LATE_SECONDS
        while self._numbers:
            left = until - time.monotonic()
            if _next_signal() is not None:
                return Ending.DROPPED
            self._ended()
            if self._numbers and left <= 0:
                return Ending.CUT
        return Ending.STOPPED

    def _start(self, number: int) -> None:
        self._started[number] = time.monotonic()
        process = os.fork()
        if process:
            self._numbers[process] = number
            return
        code: int = FAULT
        try:
            signal.pthread_sigmask(signal.SIG_UNBLOCK, _SIGNALS)
            code = self._run(number)
        finally:
            os._exit(code)

    def _ended(self) -> list[tuple[int, int]]:
        """Number and exit code of each process that has ended; below 0 the signal that killed it."""
        found = []
        for process in list(self._numbers):
            done, status = os.waitpid(process, os.WNOHANG)
            if done:
                found.append((self._numbers.pop(process), os.waitstatus_to_exitcode(status)))
        return found

    def _kill_hung(self) -> None:
        now = time.monotonic()
        for process, number in self._numbers.items():
            if now - max(self._alive(number), self._started[number]) > HUNG_SECONDS:
                logs.event(_log, "process-hangs", level=logging.ERROR, process=number)
                os.kill(process, signal.SIGKILL)

    def _send(self, what: int) -> None:
        for process in self._numbers:
            os.kill(process, what)


def _next_signal() -> int | None:
    """After a moment, the one that has come. Not by `sigtimedwait`: where a process is suspended beyond the
    timeout, CPython (3.11 to 3.13) gives a signal of any number, from memory that nobody has written."""
    time.sleep(_LOOK_SECONDS)
    return signal.sigwait(_SIGNALS) if _SIGNALS & signal.sigpending() else None


def listening(host: str, port: int, count: int) -> list[socket.socket]:
    """`count` sockets on one port, among which the kernel spreads connections; port 0 is any free one. An
    empty host is every address. Raises OSError.

    The kernel would let a second server share the port as well, so it is first asked for without sharing.
    """
    with closing(_listening(host, port, shared=False)) as first:
        port = first.getsockname()[1]
        if count == 1:
            return [first.dup()]
    return [_listening(host, port, shared=True) for _ in range(count)]


def allow_files(count: int) -> None:
    """Let this process and those below it have so many files and connections open, as far as the system lets
    them."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = count if hard == resource.RLIM_INFINITY else min(count, hard)
    if soft != resource.RLIM_INFINITY and soft < wanted:
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


def _listening(host: str, port: int, *, shared: bool) -> socket.socket:
    if not host and socket.has_dualstack_ipv6():
        return socket.create_server(
            ("", port), family=socket.AF_INET6, dualstack_ipv6=True, backlog=BACKLOG, reuse_port=shared
        )
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    return socket.create_server((host, port), family=family, backlog=BACKLOG, reuse_port=shared)
