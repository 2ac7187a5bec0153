"""One etcd process: started as the agent's child, its log relayed, stopped in good order. The kernel kills
it when the agent dies (`process.parent_death`)."""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
import os
import re
import signal
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from dwcp_runtime.consensus.etcd.tools import environment
from dwcp_runtime.process import logs
from dwcp_runtime.process.parent_death import die_with_parent
from dwcp_runtime.process.synced_file import write_synced

STOP_TIMEOUT_SECONDS: Final = 15.0
"""How long an etcd may take to close its store before it is killed."""

REAP_CHECK_INTERVAL_SECONDS: Final = 1.0
"""How often it is checked that the exit code of an etcd is still to be had."""

EXIT_CODE_LOST: Final = 255
"""Stands for an exit code that somebody else has taken."""

_CONTEXT_SWITCHES: Final = re.compile(r"^(?:non)?voluntary_ctxt_switches:\s*(\d+)$", re.MULTILINE)
_MAX_LINE_BYTES: Final = 1 << 20
_LEVELS: Final = {
    "warn": logging.WARNING,
    "error": logging.ERROR,
    "panic": logging.ERROR,
    "fatal": logging.ERROR,
}
_RELAYED_KEYWORDS: Final = (
    "raft.node",
    "elected leader",
    "became",
    "promoted",
    "removed",
    "added",
    "learner",
)
"""Messages that contain one of these are relayed, also when they are no warnings."""

_EXPECTED_WARNING: Final = "scheme is http or unix while"
"""It warns of the socket that takes no certificates."""

_log = logs.logger("etcd")


class EtcdProcess:
    def __init__(self, process: asyncio.subprocess.Process, pid_file: Path) -> None:
        self._process = process
        self._pid_file = pid_file
        self.last_error = ""
        """The last error in its log: most likely why it ended."""
        self._stopping = False
        self._code_lost = False
        self._relay = asyncio.get_running_loop().create_task(self._relay_log())

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def running(self) -> bool:
        return self.exit_code is None

    @property
    def exit_code(self) -> int | None:
        """Its exit code; below zero: the signal that ended it."""
        return EXIT_CODE_LOST if self._code_lost else self._process.returncode

    @property
    def activity(self) -> int | None:
        """A number that changes whenever it does something: how often its threads have gone off the processor
        (proc(5), status). None if the kernel doesn't say."""
        try:
            threads = [each.read_text() for each in Path(f"/proc/{self.pid}/task").glob("*/status")]
        except OSError:
            # A thread has just ended: that is something.
            return time.monotonic_ns()
        counts = [int(count) for thread in threads for count in _CONTEXT_SWITCHES.findall(thread)]
        return sum(counts) if counts else None

    async def wait(self) -> int:
        code = await self._wait_for_exit()
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.wait_for(asyncio.shield(self._relay), 1.0) if not self._relay.done() else None
        return code

    async def stop(self, *, seconds: float = STOP_TIMEOUT_SECONDS) -> int:
        """End it: in good order, or after `seconds` at once."""
        self._stopping = True
        if self.running:
            self._signal(signal.SIGTERM)
            # A process that was paused takes no signal until it goes on.
            self._signal(signal.SIGCONT)
            try:
                await asyncio.wait_for(self._wait_for_exit(), seconds)
            except TimeoutError:
                self._signal(signal.SIGKILL)
        code = await self._wait_for_exit()
        self._relay.cancel()
        self._pid_file.unlink(missing_ok=True)
        return code

    async def _wait_for_exit(self) -> int:
        """Wait for the exit code. uvloop never tells of the end of a process whose code somebody else has
        taken: the member would stay down."""
        exited = asyncio.ensure_future(self._process.wait())
        times_reaped = 0
        try:
            while self.running and not (await asyncio.wait({exited}, timeout=REAP_CHECK_INTERVAL_SECONDS))[0]:
                times_reaped = times_reaped + 1 if self._is_reaped() else 0
                # At first it may have been the event loop, which is about to tell.
                self._code_lost = times_reaped > 1
            return EXIT_CODE_LOST if self._code_lost else await exited
        finally:
            exited.cancel()

    def _is_reaped(self) -> bool:
        try:
            os.waitid(os.P_PID, self.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        except ChildProcessError:
            return True
        return False

    def _signal(self, signum: signal.Signals) -> None:
        """Send a signal past asyncio, which looks first whether the process has ended, and so takes the exit
        code away from its own thread that waits for it."""
        if not self._is_reaped():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, signum)

    async def _relay_log(self) -> None:
        assert self._process.stderr is not None
        while True:
            try:
                line = await self._process.stderr.readline()
            except ValueError:
                continue
            if not line:
                return
            self._log_line(line)

    def _log_line(self, line: bytes) -> None:
        level, message, fields = parse_line(line)
        if level >= logging.ERROR:
            self.last_error = ": ".join(filter(None, (message, str(fields.get("error", "")))))
        if self._stopping or message.startswith(_EXPECTED_WARNING):
            # What etcd complains of while it stops, such as closed connections, is no problem either.
            level = min(level, logging.INFO)
        if level > logging.INFO or any(keyword in message for keyword in _RELAYED_KEYWORDS):
            logs.event(_log, "etcd", level=level, message=message, **fields)


async def start_etcd(argv: Sequence[str], *, pid_file: Path, cwd: Path | None = None) -> EtcdProcess:
    """Start etcd by its command line, in `folder`. Raises OSError if there is no such program."""
    process = await asyncio.create_subprocess_exec(
        *argv,
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.DEVNULL,
        stderr=asyncio.subprocess.PIPE,
        env=environment(),
        cwd=cwd,
        preexec_fn=die_with_parent(os.getpid()),
        # Ctrl-C on a terminal is for the agent, which then ends it in good order.
        start_new_session=True,
        limit=_MAX_LINE_BYTES,
    )
    try:
        write_synced(pid_file, f"{process.pid}\n".encode())
    except OSError as error:
        # A full disk must not keep a member down.
        logs.event(_log, "no-pid-file", level=logging.WARNING, error=str(error))
    return EtcdProcess(process, pid_file)


def parse_line(line: bytes) -> tuple[int, str, dict[str, Any]]:
    """One line of etcd's log: level, message and fields. What isn't JSON, such as a panic, is an error."""
    try:
        fields = json.loads(line)
        level, message = str(fields.pop("level", "")), str(fields.pop("msg", ""))
    except (ValueError, AttributeError, TypeError):
        return logging.ERROR, line.decode(errors="replace").strip(), {}
    for key in ("ts", "caller", "stacktrace", "logger"):
        fields.pop(key, None)
    return _LEVELS.get(level, logging.INFO), message, fields
