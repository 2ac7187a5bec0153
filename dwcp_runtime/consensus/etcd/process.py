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
from dwcp_runtime.process.parent_death import tied_to
from dwcp_runtime.process.synced_file import write_synced

STOP_SECONDS: Final = 15.0
"""How long an etcd may take to close its store before it is killed."""

CHECK_SECONDS: Final = 1.0
"""How often it is checked that the exit code of an etcd is still to be had."""

CODE_LOST: Final = 255
"""Stands for an exit code that somebody else has taken."""

_SWITCHES: Final = re.compile(r"^(?:non)?voluntary_ctxt_switches:\s*(\d+)$", re.MULTILINE)
_LONGEST_LINE_BYTES: Final = 1 << 20
_LEVELS: Final = {
    "warn": logging.WARNING,
    "error": logging.ERROR,
    "panic": logging.ERROR,
    "fatal": logging.ERROR,
}
_RELAYED: Final = ("raft.node", "elected leader", "became", "promoted", "removed", "added", "learner")
"""Messages that contain one of these are relayed, also when they are no warnings."""

_KNOWN: Final = "scheme is http or unix while"
"""It warns of the socket that takes no certificates."""

_log = logs.logger("etcd")


class EtcdProcess:
    def __init__(self, process: asyncio.subprocess.Process, pid_file: Path) -> None:
        self._process = process
        self._pid_file = pid_file
        self.last_words = ""
        """The last error in its log: most likely why it ended."""
        self._stopping = False
        self._code_lost = False
        self._relay = asyncio.get_running_loop().create_task(self._relay_log())

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def running(self) -> bool:
        return self.code is None

    @property
    def code(self) -> int | None:
        """Its exit code; below zero: the signal that ended it."""
        return CODE_LOST if self._code_lost else self._process.returncode

    @property
    def work(self) -> int | None:
        """A number that changes whenever it does something: how often its threads have gone off the processor
        (proc(5), status). None if the kernel doesn't say."""
        try:
            threads = [each.read_text() for each in Path(f"/proc/{self.pid}/task").glob("*/status")]
        except OSError:
            # A thread has just ended: that is something.
            return time.monotonic_ns()
        counts = [int(count) for thread in threads for count in _SWITCHES.findall(thread)]
        return sum(counts) if counts else None

    async def wait(self) -> int:
        code = await self._end()
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.wait_for(asyncio.shield(self._relay), 1.0) if not self._relay.done() else None
        return code

    async def stop(self, *, seconds: float = STOP_SECONDS) -> int:
        """End it: in good order, or after `seconds` at once."""
        self._stopping = True
        if self.running:
            self._signal(signal.SIGTERM)
            # A process that was paused takes no signal until it goes on.
            self._signal(signal.SIGCONT)
            try:
                await asyncio.wait_for(self._end(), seconds)
            except TimeoutError:
                self._signal(signal.SIGKILL)
        code = await self._end()
        self._relay.cancel()
        self._pid_file.unlink(missing_ok=True)
        return code

    async def _end(self) -> int:
        """Wait for the exit code. uvloop never tells of the end of a process whose code somebody else has
        taken: the member would stay down."""
        ended = asyncio.ensure_future(self._process.wait())
        found_taken = 0
        try:
            while self.running and not (await asyncio.wait({ended}, timeout=CHECK_SECONDS))[0]:
                found_taken = found_taken + 1 if self._code_is_taken() else 0
                # At first it may have been the event loop, which is about to tell.
                self._code_lost = found_taken > 1
            return CODE_LOST if self._code_lost else await ended
        finally:
            ended.cancel()

    def _code_is_taken(self) -> bool:
        try:
            os.waitid(os.P_PID, self.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        except ChildProcessError:
            return True
        return False

    def _signal(self, number: signal.Signals) -> None:
        """Send a signal past asyncio, which looks first whether the process has ended, and so takes the exit
        code away from its own thread that waits for it."""
        if not self._code_is_taken():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, number)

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
            self.last_words = ": ".join(filter(None, (message, str(fields.get("error", "")))))
        if self._stopping or message.startswith(_KNOWN):
            # What etcd complains of while it stops, such as closed connections, is no problem either.
            level = min(level, logging.INFO)
        if level > logging.INFO or any(word in message for word in _RELAYED):
            logs.event(_log, "etcd", level=level, message=message, **fields)


async def start_etcd(words: Sequence[str], *, pid_file: Path, folder: Path | None = None) -> EtcdProcess:
    """Start etcd by its command line, in `folder`. Raises OSError if there is no such program."""
    process = await asyncio.create_subprocess_exec(
        *words,
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.DEVNULL,
        stderr=asyncio.subprocess.PIPE,
        env=environment(),
        cwd=folder,
        preexec_fn=tied_to(os.getpid()),
        # Ctrl-C on a terminal is for the agent, which then ends it in good order.
        start_new_session=True,
        limit=_LONGEST_LINE_BYTES,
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
