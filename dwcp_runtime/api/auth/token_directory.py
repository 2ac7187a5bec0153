"""The tokens that a mounted Secret holds: a file for each, named like the token, read again when one
changes."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from types import MappingProxyType
from typing import Final

from prometheus_client.core import Metric
from prometheus_client.registry import Collector

from charts_py.contract.processes.metrics import TOKEN_END, TOKEN_WARNING_DAYS
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.api.auth.tokens import Kept, check_name, end, parse
from dwcp_runtime.process import logs
from dwcp_runtime.process.file_stamp import Stamp, stamp
from dwcp_runtime.process.metrics import family

_MOST_BYTES: Final = 1024

_log = logs.logger("api")


class TokenFolder(Collector):
    """The folder. None, or one that isn't there, holds no token: then nobody is let in. Prometheus is told
    when tokens end."""

    def __init__(
        self, folder: Path | None, today: Callable[[], date] = lambda: datetime.now(UTC).date()
    ) -> None:
        self._folder = folder
        self._today = today
        self._seen: Stamp | None = None
        self._told: date | None = None
        """The last day on which the log told of ends."""
        self.known: Mapping[str, Kept] = {}
        self.refresh()

    def refresh(self) -> None:
        """Read the tokens again if a file has changed. What is no token is left out and logged. Once a day
        the log tells of those that end soon, and of those that have ended."""
        self._read()
        today = self._today()
        if today != self._told:
            self._told = today
            self._tell_of_ends(today)

    def describe(self) -> Iterable[Metric]:
        return [family(TOKEN_END, [])]

    def collect(self) -> Iterator[Metric]:
        ends = ((name, kept.until) for name, kept in sorted(self.known.items()))
        yield family(TOKEN_END, [((name,), end(last).timestamp()) for name, last in ends if last])

    def _read(self) -> None:
        files = self._files()
        now = stamp(files)
        if now == self._seen:
            return
        self._seen = now
        known = {}
        for file in files:
            try:
                check_name(file.name)
                with file.open("rb") as opened:
                    known[file.name] = parse(opened.read(_MOST_BYTES).decode("utf-8-sig", "replace"))
            except (UserError, OSError) as error:
                logs.event(_log, "caller-left-out", level=logging.ERROR, name=file.name, error=str(error))
        self.known = MappingProxyType(known)
        self._told = None
        logs.event(_log, "callers-read", names=sorted(known))

    def _tell_of_ends(self, today: date) -> None:
        soon = today + timedelta(days=TOKEN_WARNING_DAYS)
        for name, kept in sorted(self.known.items()):
            if kept.until is not None and kept.until < soon:
                what = "caller-ended" if kept.ended(today) else "caller-ends-soon"
                logs.event(_log, what, level=logging.WARNING, name=name, until=kept.until.isoformat())

    def _files(self) -> list[Path]:
        if self._folder is None:
            return []
        try:
            # Kubernetes' own links in a mounted Secret begin with a dot.
            return sorted(file for file in self._folder.iterdir() if not file.name.startswith("."))
        except OSError:
            return []
