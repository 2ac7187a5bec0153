"""Load API token records from a mounted Secret, and reload them when a file changes.

The directory has one file per token, named after the token.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from types import MappingProxyType
from typing import Final

from prometheus_client.core import Metric
from prometheus_client.registry import Collector

from charts_py.contract.processes.metrics import TOKEN_EXPIRY, TOKEN_WARNING_DAYS
from charts_py.contract.program.user_error import UserError
from charts_py.contract.text_encoding import decode
from dwcp_runtime.api.auth.tokens import TokenRecord, check_name, expiry_time, parse_record
from dwcp_runtime.process import logs
from dwcp_runtime.process.file_stamp import Stamp, stamp
from dwcp_runtime.process.metrics import metric_family

_MAX_FILE_BYTES: Final = 1024

_log = logs.logger("api")


class TokenDirectory(Collector):
    """The token records in a directory, and a Prometheus collector for their expiry times.

    If the directory is None or does not exist, there are no tokens, and no client can authenticate.
    """

    def __init__(
        self, directory: Path | None, today: Callable[[], date] = lambda: datetime.now(UTC).date()
    ) -> None:
        self._directory = directory
        self._today = today
        self._stamp: Stamp | None = None
        self._last_warned: date | None = None
        """The last day on which expiry warnings were logged."""
        self.records: Mapping[str, TokenRecord] = {}
        self.refresh()

    def refresh(self) -> None:
        """Reload the records if a file has changed, skipping and logging invalid files.

        Once a day, also log a warning for each token that has expired or will expire soon.
        """
        self._reload()
        today = self._today()
        if today != self._last_warned:
            self._last_warned = today
            self._warn_about_expiry(today)

    def describe(self) -> Iterable[Metric]:
        return [metric_family(TOKEN_EXPIRY, [])]

    def collect(self) -> Iterator[Metric]:
        last_days = ((name, record.until) for name, record in sorted(self.records.items()))
        yield metric_family(
            TOKEN_EXPIRY, [((name,), expiry_time(last).timestamp()) for name, last in last_days if last]
        )

    def _reload(self) -> None:
        files = self._files()
        current_stamp = stamp(files)
        if current_stamp == self._stamp:
            return
        self._stamp = current_stamp
        records = {}
        for file in files:
            try:
                check_name(file.name)
                with file.open("rb") as stream:
                    records[file.name] = parse_record(decode(stream.read(_MAX_FILE_BYTES), "replace"))
            except (UserError, OSError) as error:
                logs.event(_log, "caller-left-out", level=logging.ERROR, name=file.name, error=str(error))
        self.records = MappingProxyType(records)
        self._last_warned = None
        logs.event(_log, "callers-read", names=sorted(records))

    def _warn_about_expiry(self, today: date) -> None:
        soon = today + timedelta(days=TOKEN_WARNING_DAYS)
        for name, record in sorted(self.records.items()):
            if record.until is not None and record.until < soon:
                event = "caller-ended" if record.is_expired(today) else "caller-ends-soon"
                logs.event(_log, event, level=logging.WARNING, name=name, until=record.until.isoformat())

    def _files(self) -> list[Path]:
        if self._directory is None:
            return []
        try:
            # Skip the internal symlinks of a Kubernetes Secret volume, whose names start with a dot.
            return sorted(file for file in self._directory.iterdir() if not file.name.startswith("."))
        except OSError:
            return []
