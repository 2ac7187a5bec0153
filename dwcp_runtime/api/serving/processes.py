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

from charts_py.contract.program.exit_code import INTERNAL_ERROR
from dwcp_runtime.process import logs

HEARTBEAT_TIMEOUT_SECONDS: Final = 30.0
"""After so long without a sign of life a process is killed. The kubelet's probes meet another one each
time."""

RESTART_DELAY_SECONDS: Final = 0.2
"""Before a process that has ended is started anew."""

EXIT_GRACE_SECONDS: Final = 3
"""How much longer than its drain a process may take to end."""

BACKLOG: Final = 2048
"""Connections that wait to be accepted."""

_POLL_INTERVAL_SECONDS: Final = 0.1
"""From one look at signals and processes to the next."""

_SIGNALS: Final = frozenset({signal.SIGTERM, signal.SIGINT})
_log = logs.logger("api")


class ExitReason(StrEnum):
    STOPPED = "stopped"
    """By a signal, after every request that it had accepted."""
    TIMED_OUT = "cut"
    """By a signal, and not in time."""
    FORCED = "dropped"
    """By a second signal."""
    STARTUP_FAILED = "broken"
    """A process ended before it served for the first time."""


class ProcessSupervisor:
    """`run` is a process: its number in, its exit code out. `alive` tells when one last gave a sign of life,
    by the monotonic clock, 0.0 before the first."""

    def __init__(
        self,
        run: Callable[[int], int],
        *,
        count: int,
        last_heartbeat: Callable[[int], float],
        drain_seconds: float,
    ) -> None:
        self._run = run
        self._count = count
        self._last_heartbeat = last_heartbeat
        self._drain_seconds = drain_seconds
        self._number_by_pid: dict[int, int] = {}
        """By process id."""
        self._started_at: dict[int, float] = {}

    def supervise(self) -> ExitReason:
        previous_mask = signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS)
        try:
            for number in range(self._count):
                self._start(number)
            return self._watch()
        finally:
            self._signal_all(signal.SIGKILL)
            for pid in self._number_by_pid:
                os.waitpid(pid, 0)
            signal.pthread_sigmask(signal.SIG_SETMASK, previous_mask)

    def _watch(self) -> ExitReason:
        while True:
            if (signum := _next_signal()) is not None:
                return self._shut_down(signum)
            for number, code in self._reap():
                if not self._last_heartbeat(number):
                    return ExitReason.STARTUP_FAILED
                logs.event(_log, "process-restarted", level=logging.ERROR, process=number, code=code)
                # One that can't start again must not take a whole core from the others.
                time.sleep(RESTART_DELAY_SECONDS)
                self._start(number)
            self._kill_hung()

    def _shut_down(self, signum: int) -> ExitReason:
        self._signal_all(signum)
        deadline = time.monotonic() + self._drain_seconds + EXIT_GRACE_SECONDS
        while self._number_by_pid:
            remaining = deadline - time.monotonic()
            if _next_signal() is not None:
                return ExitReason.FORCED
            self._reap()
            if self._number_by_pid and remaining <= 0:
                return ExitReason.TIMED_OUT
        return ExitReason.STOPPED

    def _start(self, number: int) -> None:
        self._started_at[number] = time.monotonic()
        pid = os.fork()
        if pid:
            self._number_by_pid[pid] = number
            return
        code: int = INTERNAL_ERROR
        try:
            signal.pthread_sigmask(signal.SIG_UNBLOCK, _SIGNALS)
            code = self._run(number)
        finally:
            os._exit(code)

    def _reap(self) -> list[tuple[int, int]]:
        """Number and exit code of each process that has ended; below 0 the signal that killed it."""
        exited = []
        for pid in list(self._number_by_pid):
            done, status = os.waitpid(pid, os.WNOHANG)
            if done:
                exited.append((self._number_by_pid.pop(pid), os.waitstatus_to_exitcode(status)))
        return exited

    def _kill_hung(self) -> None:
        now = time.monotonic()
        for pid, number in self._number_by_pid.items():
            if now - max(self._last_heartbeat(number), self._started_at[number]) > HEARTBEAT_TIMEOUT_SECONDS:
                logs.event(_log, "process-hangs", level=logging.ERROR, process=number)
                os.kill(pid, signal.SIGKILL)

    def _signal_all(self, signum: int) -> None:
        for pid in self._number_by_pid:
            os.kill(pid, signum)


def _next_signal() -> int | None:
    """After a moment, the one that has come. Not by `sigtimedwait`: where a process is suspended beyond the
    timeout, CPython (3.11 to 3.13) gives a signal of any number, from memory that nobody has written."""
    time.sleep(_POLL_INTERVAL_SECONDS)
    return signal.sigwait(_SIGNALS) if _SIGNALS & signal.sigpending() else None


def listen_sockets(host: str, port: int, count: int) -> list[socket.socket]:
    """`count` sockets on one port, among which the kernel spreads connections; port 0 is any free one. An
    empty host is every address. Raises OSError.

    The kernel would let a second server share the port as well, so it is first asked for without sharing.
    """
    with closing(_listen(host, port, shared=False)) as first:
        port = first.getsockname()[1]
        if count == 1:
            return [first.dup()]
    return [_listen(host, port, shared=True) for _ in range(count)]


def raise_file_limit(count: int) -> None:
    """Let this process and those below it have so many files and connections open, as far as the system lets
    them."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    desired = count if hard == resource.RLIM_INFINITY else min(count, hard)
    if soft != resource.RLIM_INFINITY and soft < desired:
        resource.setrlimit(resource.RLIMIT_NOFILE, (desired, hard))


def _listen(host: str, port: int, *, shared: bool) -> socket.socket:
    if not host and socket.has_dualstack_ipv6():
        return socket.create_server(
            ("", port), family=socket.AF_INET6, dualstack_ipv6=True, backlog=BACKLOG, reuse_port=shared
        )
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    return socket.create_server((host, port), family=family, backlog=BACKLOG, reuse_port=shared)
