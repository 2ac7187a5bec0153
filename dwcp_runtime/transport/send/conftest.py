"""Shared helpers for sender tests."""

from __future__ import annotations

import asyncio
from typing import Any

from dwcp_runtime.transport.progress import Progress, State
from tests.fakes.transfer_ends import until


async def start_transfer(sender: Any, durable: int = 0) -> asyncio.Task[Progress]:
    """Start a transfer, and return its task once the receiver has more than `durable` bytes on disk."""
    running: asyncio.Task[Progress] = asyncio.ensure_future(sender.run())
    await until(lambda: sender.progress().durable > durable)
    return running


def succeeded(progress: Progress) -> bool:
    """Assert that the transfer succeeded, so that a failure shows its error, and return True."""
    assert (progress.state, progress.error) == (State.DONE, None)
    return True
