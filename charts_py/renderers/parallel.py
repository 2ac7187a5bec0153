"""Render in several threads, and stop all of them on Ctrl-C."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from concurrent.futures import CancelledError, Future, ThreadPoolExecutor, wait
from contextvars import ContextVar
from typing import Any, Final

from charts_py.contract.program import cpus

POLL_SECONDS: Final = 0.1
"""How long a thread may wait before it calls `raise_if_cancelled` again."""

_cancellation: Final[ContextVar[threading.Event | None]] = ContextVar("cancellation", default=None)


def map_in_threads[Item, Value](function: Callable[[Item], Value], items: Iterable[Item]) -> list[Value]:
    """Call a function for each item, with one thread for each CPU.

    Only the main thread receives Ctrl-C. It then cancels the other threads, and waits until they have killed
    their processes and removed their files.
    """
    cancellation = threading.Event()
    pool = ThreadPoolExecutor(cpus.available(), initializer=_cancellation.set, initargs=(cancellation,))
    try:
        return list(pool.map(function, items))
    finally:
        cancellation.set()
        pool.shutdown(cancel_futures=True)


def raise_if_cancelled() -> None:
    cancellation = _cancellation.get()
    if cancellation is not None and cancellation.is_set():
        raise CancelledError


def call_cancellably[Value](function: Callable[[], Value]) -> Value:
    """Call a function that blocks. It must write no files, because a cancellation abandons it."""
    result: Future[Value] = Future()
    threading.Thread(target=_resolve, args=(result, function), daemon=True).start()
    while not wait([result], POLL_SECONDS).done:
        raise_if_cancelled()
    return result.result()


class Once[Value]:
    """Computes each key's value once, even if several threads request it. Failures are remembered too."""

    def __init__(self) -> None:
        self._results: dict[Any, Future[Value]] = {}

    def get(self, key: Any, compute: Callable[[], Value]) -> Value:
        result: Future[Value] = Future()
        if self._results.setdefault(key, result) is result:
            _resolve(result, compute)
        return self._results[key].result()


def _resolve[Value](result: Future[Value], compute: Callable[[], Value]) -> None:
    try:
        result.set_result(compute())
    except BaseException as error:  # Other threads wait for the result.
        result.set_exception(error)
