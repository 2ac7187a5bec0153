"""What tests of senders share."""

from __future__ import annotations

import asyncio
from typing import Any

from dwcp_runtime.transport.progress import Progress, State
from tests.fakes.transfer_ends import until


async def start_transfer(sender: Any, durable: int = 0) -> asyncio.Task[Progress]:
    """The running transfer, once the receiver has more than so many bytes."""
    running: asyncio.Task[Progress] = asyncio.ensure_future(sender.run())
    await until(lambda: sender.progress().durable > durable)
    return running


def succeeded(progress: Progress) -> bool:
    """Whether it is; else what went wrong is shown."""
    assert (progress.state, progress.error) == (State.DONE, None)
    return True
