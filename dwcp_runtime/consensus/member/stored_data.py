"""What the member's own files hold, whether etcd runs or not.

An etcd that was started without a quorum answers no client: it serves them only once the group has taken its
name (`serve` in etcd's server/embed/serve.go waits for ReadyNotify). Its files say all the same what it has.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from dwcp_runtime.consensus.decisions import bootstrap
from dwcp_runtime.consensus.decisions.bootstrap import DiskState
from dwcp_runtime.consensus.etcd import files
from dwcp_runtime.consensus.etcd.formats.database import DatabaseSummary
from dwcp_runtime.consensus.etcd.formats.write_ahead_log import LogEnd
from dwcp_runtime.consensus.member.data_dir import DataDir, DataDirError, inspect_disk
from dwcp_runtime.consensus_client.status import LogEndStatus

LEADERLESS_DELAY_SECONDS: Final = 5.0
"""How long there must have been no leader before the data is read. Reading may take a core some seconds, and
most elections are over earlier."""


@dataclass(frozen=True, kw_only=True)
class StoredData:
    log: LogEnd
    """Its index is 0 if the log is missing."""
    store: DatabaseSummary | None
    """None: the database is missing or damaged."""
    foreign: str | None = None
    """Why it isn't what the member had when its etcd last ran: see `bootstrap.why_foreign`."""

    @property
    def end(self) -> tuple[int, int]:
        """Term and index of the last entry that log or database hold. A log that is damaged early is behind
        the database."""
        store = (self.store.term, self.store.index) if self.store is not None else (0, 0)
        return max((self.log.term, self.log.index), store)

    @property
    def whole(self) -> bool:
        """Whether it is everything that the member has ever had."""
        return self.store is not None and self.log.index > 0 and self.log.complete and self.foreign is None

    @property
    def log_end_status(self) -> LogEndStatus:
        """Its end, for those who ask the agent."""
        term, index = self.end
        revision = self.store.revision if self.store is not None else None
        return LogEndStatus(term=term, index=index, revision=revision, whole=self.whole)


def read(etcd: Path, state: DiskState, name: str) -> StoredData | None:
    """The data of the member `name` in a folder of etcd's, of which `state` was written down. None if there
    is neither a log nor a database. Raises OSError."""
    log, store = files.log_end(etcd), files.inspect_database(etcd)
    if not files.has_log(etcd) and store is None:
        return None
    return StoredData(
        log=log, store=store, foreign=bootstrap.foreign_data_reason(name, inspect_disk(state, etcd))
    )


class StoredDataMonitor:
    """Knows what the member's data is while the group has no leader. Only then may people have to make a
    recovery plan, which compares the members' data. It reads the data again when the log has changed."""

    def __init__(self, data: DataDir, name: str, *, clock: Callable[[], float] = time.monotonic) -> None:
        self._data = data
        self._name = name
        self._clock = clock
        self._leaderless_since: float | None = None
        self._segment_mtimes: object = None
        self.latest: StoredData | None = None
        """None: there is a leader, or no data that can be read."""

    async def update(self, *, has_leader: bool) -> None:
        """`led`: whether the own member knows a leader."""
        now = self._clock()
        self._leaderless_since = (
            None if has_leader else now if self._leaderless_since is None else self._leaderless_since
        )
        if self._leaderless_since is None:
            self._segment_mtimes = self.latest = None
        if self._leaderless_since is None or now - self._leaderless_since < LEADERLESS_DELAY_SECONDS:
            return
        try:
            segments = files.last_segments(self._data.etcd)
            mtimes = [(each.name, each.stat().st_mtime_ns) for each in segments]
            if mtimes == self._segment_mtimes:
                return
            stored = await asyncio.to_thread(read, self._data.etcd, self._data.state(), self._name)
        except (OSError, DataDirError):
            # etcd has just deleted a file: the next update finds the others.
            self._segment_mtimes = self.latest = None
            return
        self._segment_mtimes, self.latest = mtimes, stored
