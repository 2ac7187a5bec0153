"""Hedge a request that is safe to repeat: start another attempt without giving up on a slow one."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from typing import Any


async def first_result[T](
    attempts: Sequence[Callable[[], Coroutine[Any, Any, T]]],
    *,
    delay: float,
    tolerated: tuple[type[Exception], ...] = (),
) -> T:
    """Return the result, or raise the error, of the attempt that finishes first. Cancel the others.

    Args:
        attempts: One or more attempts, in the order in which they start. Each needs its own timeout.
        delay: The time between two starts, in seconds.
        tolerated: Errors after which the next attempt starts at once. The last one is raised if all fail.
    """
    waiting = list(attempts)
    running: set[asyncio.Task[T]] = set()
    try:
        while True:
            if waiting:
                running.add(asyncio.create_task(waiting.pop(0)()))
            finished, _ = await asyncio.wait(
                running, timeout=delay if waiting else None, return_when=asyncio.FIRST_COMPLETED
            )
            for task in finished:
                running.remove(task)
                if not isinstance(task.exception(), tolerated) or not (running or waiting):
                    return task.result()
    finally:
        for task in running:
            task.cancel()
        await asyncio.gather(*running, return_exceptions=True)
