"""Kill etcd if its container is frozen, so that it restarts as a follower instead of resuming as the leader.

A leader that resumes has missed every renewal that its successor confirmed. It proposes to revoke those
leases, and Raft forwards the proposals to the new leader, which commits them. etcd 3.6 does not prevent this,
because `ensureLeadership` trusts any recent tick of the Raft clock.

The agent is frozen too, and cannot act before etcd does. The kernel therefore does the killing:

1. It kills a guard process that has not run for `MAX_PAUSE_SECONDS`; see `pause_timer`.
2. That closes a pipe, whose other end is set up to send SIGKILL to etcd; see F_SETSIG in fcntl(2).
"""

from __future__ import annotations

import asyncio
import fcntl
import logging
import os
import signal
import sys
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from typing import Final

from dwcp_runtime.consensus import pause_timer
from dwcp_runtime.process import logs
from dwcp_runtime.process.parent_death import die_with_parent

MAX_PAUSE_SECONDS: Final = 7
"""A shorter pause is harmless to a lease of 15 s that is renewed every 5 s, which always has 10 s left."""

GUARD_TIMEOUT_SECONDS: Final = 10.0
"""How long the guard process may take to start or to exit."""

_log = logs.logger("consensus")


@asynccontextmanager
async def killed_if_frozen(pid: int, *, seconds: int = MAX_PAUSE_SECONDS) -> AsyncIterator[None]:
    """Have the kernel kill the process `pid` if this container is frozen for `seconds` during the block.

    If the guard cannot start, log a warning and run the block without it.
    """
    async with AsyncExitStack() as stack:
        try:
            pipe, write_end = os.pipe()
            stack.callback(os.close, pipe)
            try:
                fcntl.fcntl(pipe, fcntl.F_SETOWN, pid)
                fcntl.fcntl(pipe, fcntl.F_SETSIG, signal.SIGKILL)
                await stack.enter_async_context(_guard_process(write_end, seconds))
            finally:
                os.close(write_end)
            fcntl.fcntl(pipe, fcntl.F_SETFL, os.O_ASYNC | os.O_NONBLOCK)
            # This runs first on exit, so that stopping the guard does not kill the process.
            stack.callback(_disarm, pipe, seconds)
        except OSError as error:
            logs.event(_log, "no-pause-guard", level=logging.WARNING, error=str(error) or "timed out")
        yield


def _disarm(pipe: int, seconds: int) -> None:
    fcntl.fcntl(pipe, fcntl.F_SETFL, os.O_NONBLOCK)
    with suppress(BlockingIOError):
        # Nothing is written to the pipe, so the read succeeds only if the guard has died.
        os.read(pipe, 1)
        reason = f"the member was frozen for {seconds} s or more, or its guard process was killed"
        logs.event(_log, "etcd-killed-after-pause", level=logging.WARNING, why=reason)


@asynccontextmanager
async def _guard_process(write_end: int, seconds: int) -> AsyncIterator[None]:
    """Run the guard, which holds `write_end` open. Raises OSError if it does not start."""
    guard = await asyncio.create_subprocess_exec(
        *(sys.executable, "-I", "-S", pause_timer.__file__, str(seconds)),
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        pass_fds=(write_end,),
        preexec_fn=die_with_parent(os.getpid()),
        start_new_session=True,
    )
    try:
        assert guard.stdout is not None
        line = await asyncio.wait_for(guard.stdout.readline(), GUARD_TIMEOUT_SECONDS)
        if (output := line.decode(errors="replace").strip()) != pause_timer.READY:
            raise OSError(f"the guard process did not start: {output or 'no output'}")
        yield
    finally:
        with suppress(ProcessLookupError, TimeoutError):
            guard.kill()
            await asyncio.wait_for(guard.wait(), GUARD_TIMEOUT_SECONDS)
