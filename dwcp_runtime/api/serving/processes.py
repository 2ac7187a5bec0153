"""Fork, supervise, restart and stop the worker processes of the API server, and create their sockets.

A Python process uses only one core, so the server runs several. The parent serves no requests. It only waits
for signals and watches the workers, so a worker that hangs or crashes does not affect the others.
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
"""Kill a worker after this long without a heartbeat. The kubelet cannot detect it, because each probe may
reach a different worker.
"""

RESTART_DELAY_SECONDS: Final = 0.2
"""The delay before a worker that has exited is restarted."""

EXIT_GRACE_SECONDS: Final = 3
"""How long a worker may take to exit after its drain period."""

BACKLOG: Final = 2048
"""The listen backlog of each socket."""

_POLL_INTERVAL_SECONDS: Final = 0.1
"""The interval between checks for signals and exited workers."""

_SIGNALS: Final = frozenset({signal.SIGTERM, signal.SIGINT})
_log = logs.logger("api")


class ExitReason(StrEnum):
    """The reason why the server stopped."""

    STOPPED = "stopped"
    """A signal arrived, and all accepted requests were completed."""
    TIMED_OUT = "cut"
    """A signal arrived, and a worker did not exit in time."""
    FORCED = "dropped"
    """A second signal arrived during the shutdown."""
    STARTUP_FAILED = "broken"
    """A worker exited before its first heartbeat."""


class ProcessSupervisor:
    """Keeps `count` worker processes running until SIGTERM or SIGINT.

    Args:
        run: The body of a worker. It takes the worker's number and returns the exit code.
        last_heartbeat: Returns the monotonic time of a worker's last heartbeat, or 0.0 before the first.
    """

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
        self._started_at: dict[int, float] = {}

    def supervise(self) -> ExitReason:
        """Run the workers until a signal or a startup failure, and kill any that remain."""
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
                # A worker in a crash loop must not take a whole core from the others.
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
        """Return the number and exit code of each worker that has exited.

        A negative code is a fatal signal.
        """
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
    """Sleep for one poll interval, and return the pending signal if there is one.

    This avoids `sigtimedwait`. If the process is suspended beyond the timeout, CPython 3.13 returns
    an arbitrary signal number from uninitialized memory.
    """
    time.sleep(_POLL_INTERVAL_SECONDS)
    return signal.sigwait(_SIGNALS) if _SIGNALS & signal.sigpending() else None


def listen_sockets(host: str, port: int, count: int) -> list[socket.socket]:
    """Return `count` sockets that listen on one port. The kernel balances connections among them.

    Port 0 selects a free port, and an empty host means all addresses. `SO_REUSEPORT` would also let a second
    server share the port, so the port is first bound without it.

    Raises:
        OSError: The address cannot be bound.
    """
    with closing(_listen(host, port, shared=False)) as first:
        port = first.getsockname()[1]
        if count == 1:
            return [first.dup()]
    return [_listen(host, port, shared=True) for _ in range(count)]


def raise_file_limit(count: int) -> None:
    """Raise the open file limit of this process and its children to `count`, or to the system's maximum."""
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
