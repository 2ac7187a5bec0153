"""End a write early if the leader changes while it waits.

A leader that hands over or fails drops the writes that other members forward to it, without telling them.
Such a write would wait for its whole timeout, although the new leader already accepts writes.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Final

from dwcp_runtime.consensus.etcd.errors import NoResponseError

POLL_INTERVAL_SECONDS: Final = 0.25

COMMIT_GRACE_SECONDS: Final = 1.0
"""How long the new leader gets to commit a write that was not dropped."""


@asynccontextmanager
async def abandon_after_leader_change(current_term: Callable[[], int | None]) -> AsyncIterator[None]:
    """Raise NoResponseError, whose outcome is unknown, if the block outlasts its Raft term."""
    loop = asyncio.get_running_loop()
    first_term = current_term()
    timeout = asyncio.timeout(None)
    timer: asyncio.TimerHandle

    def check_term() -> None:
        nonlocal timer
        if first_term is None or current_term() in (first_term, None):
            timer = loop.call_later(POLL_INTERVAL_SECONDS, check_term)
        else:
            timeout.reschedule(loop.time() + COMMIT_GRACE_SECONDS)

    timer = loop.call_later(POLL_INTERVAL_SECONDS, check_term)
    try:
        async with timeout:
            yield
    except TimeoutError:
        raise NoResponseError("the leader changed before it confirmed the write") from None
    finally:
        timer.cancel()
