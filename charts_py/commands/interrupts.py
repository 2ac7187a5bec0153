"""Ctrl-C and SIGTERM: a run removes its temporary files and ends, and it ends even where that hangs."""

from __future__ import annotations

import contextlib
import os
import signal
import threading
from collections.abc import Iterator
from types import FrameType
from typing import Final

from charts_py.synth.streams import print_diagnostic

MESSAGE: Final = "novacron: interrupted; run the command again to finish the job"

_CLEANUP_TIMEOUT_SECONDS = 8.0
"""How long a run that was told to end may take to remove its temporary files, before it is ended at once.
Node alone may take 5 s on a busy machine, and container engines kill after 10."""


class Interrupted(KeyboardInterrupt):
    def __init__(self, signum: int) -> None:
        super().__init__()
        self.code = 128 + signum  # as shells count: the exit code of a process that a signal ended


@contextlib.contextmanager
def graceful_shutdown() -> Iterator[None]:
    """In the block, both signals raise Interrupted, so that `with` and `finally` remove temporary files.

    Python can lose that exception, for example while it releases an import lock, and may then wait for ever.
    So a thread ends the process after `_CLEANUP_TIMEOUT_SECONDS`, and a second signal ends it at once. That is as
    safe as `kill -9`: see `tree.writer`.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    done = threading.Event()
    received: list[int] = []

    def interrupt(signum: int, frame: FrameType | None) -> None:
        if received:
            os._exit(128 + signum)
        received.append(signum)
        threading.Thread(target=watchdog, args=(signum,), daemon=True).start()
        raise Interrupted(signum)

    def watchdog(signum: int) -> None:
        if not done.wait(_CLEANUP_TIMEOUT_SECONDS):
            print_diagnostic(MESSAGE)
            os._exit(128 + signum)

    previous_handlers = {signum: signal.getsignal(signum) for signum in (signal.SIGINT, signal.SIGTERM)}
    for signum, handler in previous_handlers.items():
        if handler != signal.SIG_IGN:
            signal.signal(signum, interrupt)
    try:
        yield
    finally:
        done.set()
        for signum, handler in previous_handlers.items():
            signal.signal(signum, handler)
