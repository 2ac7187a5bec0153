"""Pause the reading of whole histories while a listing or the boot order is being prepared.

After a restart, the scrub, the metrics and every sync each read all recovery points of a VM. Python runs one
thread at a time, so these threads would delay a request beyond the API's timeout.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

MAX_PAUSE_SECONDS: Final = 20.0
"""For one piece of work, so that a sync continues well within its timeout even if requests never stop."""

_serving_threads: Final[set[int]] = set()
_changed: Final = threading.Condition()


@contextmanager
def serving_request() -> Iterator[None]:
    with _changed:
        _serving_threads.add(threading.get_ident())
    try:
        yield
    finally:
        with _changed:
            _serving_threads.remove(threading.get_ident())
            _changed.notify_all()


class BackgroundWork:
    """One piece of work that gives way to requests."""

    def __init__(self) -> None:
        self._pause_left = MAX_PAUSE_SECONDS

    def give_way(self) -> None:
        """Wait while another thread serves a request."""
        if not _serving_threads or threading.get_ident() in _serving_threads:
            return
        started = time.monotonic()
        with _changed:
            _changed.wait_for(lambda: not _serving_threads, max(0.0, self._pause_left))
        self._pause_left -= time.monotonic() - started
