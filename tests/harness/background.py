"""Work that goes on beside a block of a test."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from tests.harness.report import CheckError

BackgroundTask = Callable[[threading.Event], object]


@contextmanager
def background(task: BackgroundTask) -> Iterator[None]:
    """Run `work` beside the block, whose end sets its event. CheckError if it raised something."""
    stop = threading.Event()
    errors: list[Exception] = []

    def run() -> None:
        try:
            task(stop)
        except Exception as error:
            errors.append(error)

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    for error in errors:
        raise CheckError(f"{type(error).__name__}: {error}") from error
