"""A disk that KubeVirt serves over HTTPS while it makes a backup.

Read in `pkg/storage/export/virt-exportserver` of its source.
"""

from __future__ import annotations

import ssl
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from http.client import HTTPException, HTTPResponse, HTTPSConnection
from operator import attrgetter
from pathlib import Path
from typing import Final
from urllib.parse import urlencode, urlsplit

import msgspec

from dwcp_runtime.vms.protect.nbd import ANSWER_SECONDS, READS_AT_A_TIME, Extent, NbdError
from dwcp_runtime.vms.recovery_points.snapshot_job import Served

CHANGES: Final = "changes"
"""What KubeVirt says of zeros and of what was written comes together, with the flags of NBD."""

_MOST_EXTENTS: Final = 65536
"""Of one answer."""


@dataclass(frozen=True, kw_only=True)
class _Extent:
    offset: int
    length: int
    type: int


@dataclass(frozen=True, kw_only=True)
class _Page:
    extents: Sequence[_Extent] | None


class ExportedDisk:
    """One connection to it, which has the errors of `nbd.Connection`."""

    def __init__(self, served: Served, name: str, extents: Sequence[Extent] | None = None) -> None:
        """`extents`, where another connection has asked for them. NbdError, OSError."""
        self._name = name
        self._data, self._map = served.disks[name]
        self._headers = {"x-kubevirt-export-token": Path(served.token).read_text()}
        server = urlsplit(self._data)
        trust = ssl.create_default_context(cadata=served.authority)
        self._connection = HTTPSConnection(server.netloc, timeout=ANSWER_SECONDS, context=trust)
        self.extents = extents if extents is not None else list(self._listed())
        self.size = self.extents[-1].start + self.extents[-1].length if self.extents else 0

    def _listed(self) -> Iterator[Extent]:
        """An answer counts up to its first gap, and its end is not the disk's: KubeVirt 1.9 joins two lists,
        and drops the rest of the longer one."""
        end = 0
        while found := self._listed_from(end):
            begin = end
            for each in found:
                if each.offset != end:
                    break
                yield Extent(each.offset, each.length, each.type)
                end += each.length
            if end == begin:
                raise NbdError(f"{self._name}: KubeVirt's block map has a gap at byte {begin}")

    def _listed_from(self, offset: int) -> Sequence[_Extent]:
        """Nothing at the end of the disk."""
        try:
            return self._asked(offset=offset, page_size=_MOST_EXTENTS)
        except NbdError:
            if offset == 0:
                raise
            # It refuses what is beyond the end. If it fails, it does so here too.
            self._asked(offset=offset - 1, page_size=1)
            return ()

    def _asked(self, **where: int) -> Sequence[_Extent]:
        with self._answer(self._map, **where) as answer:
            return msgspec.json.decode(answer.read(), type=_Page).extents or ()

    def read(self, offset: int, into: memoryview) -> None:
        filled, length = 0, len(into)
        with self._answer(self._data, offset=offset, length=length) as answer:
            while filled < length and (count := answer.readinto(into[filled:])):
                filled += count
            rest = answer.read()
        if filled < length or rest:
            raise NbdError(f"{self._name}: KubeVirt sent {filled + len(rest)} of {length} bytes")

    def status(self, _context: str, start: int, length: int) -> Iterator[Extent]:
        end = start + length
        at = max(0, bisect_right(self.extents, start, key=attrgetter("start")) - 1)
        while at < len(self.extents) and (each := self.extents[at]).start < end:
            first, last = max(start, each.start), min(end, each.start + each.length)
            yield Extent(first, last - first, each.flags)
            at += 1

    @contextmanager
    def _answer(self, url: str, **asked: int) -> Iterator[HTTPResponse]:
        target = f"{urlsplit(url).path}?{urlencode(asked)}"
        try:
            try:
                self._connection.request("GET", target, headers=self._headers)
                answer = self._connection.getresponse()
            except (ConnectionError, HTTPException):
                # The server ends connections on which nothing was asked for a while.
                self._connection.close()
                self._connection.request("GET", target, headers=self._headers)
                answer = self._connection.getresponse()
            if answer.status != 200:
                words = answer.read().decode(errors="replace").strip()
                raise NbdError(
                    f"{self._name}: KubeVirt responded with {answer.status} {words or answer.reason}"
                )
            yield answer
        except (OSError, HTTPException, msgspec.DecodeError) as error:
            self._connection.close()
            raise NbdError(f"{self._name}: KubeVirt no longer exports the disk: {error}") from error

    def close(self) -> None:
        self._connection.close()


def connected(served: Served, name: str) -> tuple[ExportedDisk, ...]:
    """NbdError, OSError."""
    first = ExportedDisk(served, name)
    return (first, *(ExportedDisk(served, name, first.extents) for _ in range(READS_AT_A_TIME - 1)))
