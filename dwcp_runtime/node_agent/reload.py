"""Reload a file when it changes.

An invalid file is only counted and logged as `reload-refused`, and the previous version stays in use.

The agent polls every few seconds instead of using inotify. Mounted volumes, bind mounts and network file
systems replace files in ways that inotify misses, and `stat` is cheap.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from pathlib import Path
from typing import Final

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.process import logs
from dwcp_runtime.process.file_stamp import stamp

RELOAD_INTERVAL_SECONDS: Final = 2.0

_log = logs.logger("reload")


class Reloader[T]:
    """Reloads one file when it changes. `read` runs in a thread, and `apply` runs on the event loop.

    If `read` raises UserError, the current value stays in use, `on_failure` is called with `label`, and the
    file is ignored until it changes again.
    """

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
        """Reload the file if it has changed, or unconditionally with `force`."""
        current_stamp = stamp([self._path])
        if current_stamp == self._last_stamp and not force:
            return
        # Record the stamp before reading, so that the next poll detects a change during the read.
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
