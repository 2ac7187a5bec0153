"""Files that are read again when they change. What cannot be used changes nothing but a counter and the log.

The agent looks at the files every few seconds instead of asking the kernel to tell it: mounted volumes, bind
mounts and network file systems exchange files in ways that inotify misses, and a `stat` costs nothing.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from pathlib import Path
from typing import Final, Generic, TypeVar

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.process import logs
from dwcp_runtime.process.file_stamp import stamp

RELOAD_INTERVAL_SECONDS: Final = 2.0

_log = logs.logger("reload")
T = TypeVar("T")


class Reloader(Generic[T]):
    """Reads one file again when it was exchanged: `read` runs in a thread, `use` on the event loop.

    If `read` refuses by a UserError, what was in use stays, `failed` is called with `what`, and the file is
    left alone until it changes once more."""

    def __init__(
        self,
        label: str,
        path: Path,
        read: Callable[[Path], T],
        apply: Callable[[T], None],
        on_failure: Callable[[str], None],
    ) -> None:
        self._label = label
        self._path = path
        self._read = read
        self._apply = apply
        self._on_failure = on_failure
        self._last_stamp = stamp([path])

    async def refresh(self, *, force: bool = False) -> None:
        current_stamp = stamp([self._path])
        if current_stamp == self._last_stamp and not force:
            return
        # Taken before the file is read: a change in between is seen by the next look.
        self._last_stamp = current_stamp
        try:
            self._apply(await asyncio.to_thread(self._read, self._path))
        except UserError as error:
            self._on_failure(self._label)
            logs.event(
                _log,
                "reload-refused",
                level=logging.ERROR,
                what=self._label,
                error=str(error),
                consequence="the agent keeps using the last valid version",
            )
        else:
            logs.event(_log, "reloaded", what=self._label)
