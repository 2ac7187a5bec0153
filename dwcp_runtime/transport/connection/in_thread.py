"""Run a function in a worker thread with less overhead than `loop.run_in_executor`.

`run_in_executor` chains the asyncio future and the executor's future with callbacks in both directions. That
costs 20 to 30 microseconds of CPU time per block on each side of a transfer. This module halves the cost.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from concurrent.futures import Executor
from functools import partial
from typing import Any


def in_thread[T](threads: Executor, work: Callable[..., T], *arguments: Any) -> asyncio.Future[T]:
    """Submit `work(*arguments)` and return a future of the running loop for its result or exception.

    Cancelling the future skips work that has not started. Work that has started continues, and its result is
    discarded.
    """
    loop = asyncio.get_running_loop()
    future: asyncio.Future[T] = loop.create_future()
    threads.submit(_run_in_worker, loop, future, work, arguments)
    return future


def discard_exception(future: asyncio.Future[Any]) -> None:
    """Retrieve and ignore the exception of a finished future whose caller was cancelled.

    Otherwise asyncio would log that the exception was never retrieved.
    """
    if not future.cancelled():
        future.exception()


def _run_in_worker[T](
    loop: asyncio.AbstractEventLoop,
    future: asyncio.Future[T],
    work: Callable[..., T],
    arguments: tuple[Any, ...],
) -> None:
    if future.cancelled():
        return
    try:
        settle = partial(future.set_result, work(*arguments))
    except BaseException as error:
        settle = partial(future.set_exception, error)
    loop.call_soon_threadsafe(_settle_unless_done, future, settle)


def _settle_unless_done[T](future: asyncio.Future[T], settle: Callable[[], None]) -> None:
    if not future.done():
        settle()
