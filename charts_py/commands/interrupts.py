"""Handle Ctrl-C and SIGTERM: remove temporary files and exit, even if the cleanup hangs."""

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
"""How long an interrupted run may take to remove its temporary files before it is forced to exit.

Node alone can take 5 s on a busy computer, and container engines kill the process after 10 s.
"""


class Interrupted(KeyboardInterrupt):
    """Raised on SIGINT or SIGTERM. `code` is the exit code to use."""

    def __init__(self, signum: int) -> None:
        super().__init__()
        self.code = 128 + signum  # the shell convention for a process that a signal terminated


@contextlib.contextmanager
def graceful_shutdown() -> Iterator[None]:
    """Raise `Interrupted` on SIGINT and SIGTERM, so that `with` and `finally` blocks remove temporary files.

    Python can lose that exception, for example while it releases an import lock, and may then wait forever. A
    watchdog thread therefore exits the process after `_CLEANUP_TIMEOUT_SECONDS`, and a second signal exits it
    immediately. Both are as safe as `kill -9`; see `output/writer.py`.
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
