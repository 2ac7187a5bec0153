"""Ctrl-C and SIGTERM: a run removes its temporary files and ends, and it ends even where that hangs."""

from __future__ import annotations

import contextlib
import os
import signal
import threading
from collections.abc import Iterator
from types import FrameType
from typing import Final

from charts_py.synth.streams import remark

MESSAGE: Final = "novacron: interrupted; run the command again to finish the job"

_TIDY_UP_SECONDS = 8.0
"""How long a run that was told to end may take to remove its temporary files, before it is ended at once.
Node alone may take 5 s on a busy machine, and container engines kill after 10."""


class Interrupted(KeyboardInterrupt):
    def __init__(self, number: int) -> None:
        super().__init__()
        self.code = 128 + number  # as shells count: the exit code of a process that a signal ended


@contextlib.contextmanager
def orderly() -> Iterator[None]:
    """In the block, both signals raise Interrupted, so that `with` and `finally` remove temporary files.

    Python can lose that exception, for example while it releases an import lock, and may then wait for ever.
    So a thread ends the process after `_TIDY_UP_SECONDS`, and a second signal ends it at once. That is as
    safe as `kill -9`: see `tree.writer`.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    done = threading.Event()
    came: list[int] = []

    def interrupt(number: int, frame: FrameType | None) -> None:
        if came:
            os._exit(128 + number)
        came.append(number)
        threading.Thread(target=watch, args=(number,), daemon=True).start()
        raise Interrupted(number)

    def watch(number: int) -> None:
        if not done.wait(_TIDY_UP_SECONDS):
            remark(MESSAGE)
            os._exit(128 + number)

    before = {number: signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM)}
    for number, handler in before.items():
        if handler != signal.SIG_IGN:
            signal.signal(number, interrupt)
    try:
        yield
    finally:
        done.set()
        for number, handler in before.items():
            signal.signal(number, handler)
