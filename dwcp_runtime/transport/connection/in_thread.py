"""Work for another thread and back, in fewer steps than `loop.run_in_executor` takes.

That chains asyncio's future to the executor's by callbacks both ways: 20 to 30 us of CPU time for each block
at each end, of which this leaves half.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from concurrent.futures import Executor
from functools import partial
from typing import Any, TypeVar

T = TypeVar("T")


def in_thread(threads: Executor, work: Callable[..., T], *arguments: Any) -> asyncio.Future[T]:
    """The result of `work(*arguments)`, or what it raises; the running loop waits for it.

    Cancelled before it began, the work is not done; later it goes on and its result is dropped.
    """
    loop = asyncio.get_running_loop()
    future: asyncio.Future[T] = loop.create_future()
    threads.submit(_run_in_worker, loop, future, work, arguments)
    return future


def discard_exception(future: asyncio.Future[Any]) -> None:
    """Fetch the exception of a future that has ended, if it has one, and whose caller was cancelled: nobody
    else will, and asyncio logs every exception that was never fetched."""
    if not future.cancelled():
        future.exception()


def _run_in_worker(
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


def _settle_unless_done(future: asyncio.Future[T], settle: Callable[[], None]) -> None:
    if not future.done():
        settle()
