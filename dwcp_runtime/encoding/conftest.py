"""What tests of encoding and of transfers share."""

from __future__ import annotations

import threading
import tracemalloc
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from dwcp_runtime.encoding.shared_indexes import indexing_lock


def peak_memory(work: Callable[[], object]) -> int:
    """Bytes of memory that it takes at its worst moment."""
    tracemalloc.start()
    try:
        work()
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


@pytest.fixture
def block_calls(monkeypatch: pytest.MonkeyPatch) -> Callable[[Any, str], tuple[list[Any], threading.Event]]:
    """Has a function wait whenever it is called, until the event is set. The list gets what it was given."""

    def block(owner: Any, name: str) -> tuple[list[Any], threading.Event]:
        calls: list[Any] = []
        resume, original = threading.Event(), getattr(owner, name)

        def blocking(*args: Any, **options: Any) -> Any:
            calls.append(args)
            resume.wait(10)
            return original(*args, **options)

        monkeypatch.setattr(owner, name, blocking)
        return calls, resume

    return block


@pytest.fixture
def indexing() -> Iterator[threading.Event]:
    """Another thread makes an index, until this is set."""
    acquired, release = threading.Event(), threading.Event()

    def hold_lock() -> None:
        with indexing_lock():
            acquired.set()
            release.wait(10)

    holder = threading.Thread(target=hold_lock)
    holder.start()
    assert acquired.wait(10)
    yield release
    release.set()
    holder.join()
