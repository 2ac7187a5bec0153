"""Protect a future from cancellation, and leave its exception to the code that owns it."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Awaitable


def shield[T](future: asyncio.Future[T]) -> Awaitable[T]:
    """Act as `asyncio.shield`, for a future whose exception is also handled elsewhere.

    Since Python 3.14, `asyncio.shield` logs an error if the future fails after any waiter was cancelled, even
    if other code handles the exception.
    """
    return asyncio.shield(future) if sys.version_info < (3, 14) else _wait_for_result(future)


async def _wait_for_result[T](future: asyncio.Future[T]) -> T:
    if not future.done():
        await asyncio.wait([future])
    return future.result()
