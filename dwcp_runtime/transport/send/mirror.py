"""Finds out what a receiver has that `--delete` removes."""

from __future__ import annotations

import stat
from collections.abc import Sequence

from dwcp_runtime.transport import removal
from dwcp_runtime.transport.query.client import Asker
from dwcp_runtime.transport.removal import Plan, Sent
from dwcp_runtime.transport.send.filters import Filters
from dwcp_runtime.transport.send.listing import Folder, Source, is_here


class Mirror:
    """Looks at folders at the receiver, each after those that it is in."""

    def __init__(self, asker: Asker, sources: Sequence[Source], filters: Filters, *, follows: bool) -> None:
        self._asker = asker
        self._sources = sources
        self._filters = filters
        self._follows = follows
        self._elsewhere: set[str] = set()

    async def plan(self, folders: Sequence[Folder]) -> Plan:
        """See `removal.plan`. DwcpError."""
        sent: dict[str, Sent] = {}
        for folder in folders:
            # Of one that couldn't be read, or that is new there, nothing can be too much.
            if folder.is_read and not folder.is_same and not folder.is_absent:
                members = sent.setdefault(folder.name, Sent(folder.below, {})).members
                members.update({name: stat.S_ISDIR(status.st_mode) for name, status, _ in folder.members})
        if not sent:
            return Plan()
        listed = (await self._asker.ask("list", list(sent))).entries
        there = removal.members(listed)
        inner = [
            name
            for name, mode, path, _ in removal.candidates(
                sent, there, set(self._elsewhere), follows=self._follows
            )
            if stat.S_ISDIR(mode) and not self._filters.excludes(path, is_folder=True)
        ]
        if inner:
            listed += (await self._asker.ask("list", inner, deep=True)).entries
            there = removal.members(listed)
        return removal.plan(
            sent,
            there,
            self._filters,
            elsewhere=self._elsewhere,
            follows=self._follows,
            is_here=lambda name: is_here(name, self._sources, self._filters),
        )
