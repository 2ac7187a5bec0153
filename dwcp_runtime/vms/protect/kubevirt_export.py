"""Reads a disk that KubeVirt exports over HTTPS during a backup.

The protocol was taken from `pkg/storage/export/virt-exportserver` in KubeVirt's source.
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

from dwcp_runtime.vms.protect.nbd import CONNECTIONS_PER_DISK, RESPONSE_TIMEOUT_SECONDS, Extent, NbdError
from dwcp_runtime.vms.recovery_points.snapshot_job import BackupExport

CHANGES: Final = "changes"
"""The name of the dirty context. KubeVirt reports zero and dirty extents in one map, with NBD's flags."""

_MAX_EXTENTS_PER_PAGE: Final = 65536


@dataclass(frozen=True, kw_only=True)
class _Extent:
    offset: int
    length: int
    type: int


@dataclass(frozen=True, kw_only=True)
class _Page:
    extents: Sequence[_Extent] | None


class ExportedDisk:
    """One connection to an exported disk. It raises the same errors as `nbd.Connection`."""

    def __init__(self, export: BackupExport, name: str, extents: Sequence[Extent] | None = None) -> None:
        """Pass `extents` if another connection has already fetched them. Raises NbdError or OSError."""
        self._name = name
        self._data_url, self._map_url = export.disks[name]
        self._headers = {"x-kubevirt-export-token": Path(export.token).read_text()}
        server = urlsplit(self._data_url)
        tls_context = ssl.create_default_context(cadata=export.authority)
        self._connection = HTTPSConnection(
            server.netloc, timeout=RESPONSE_TIMEOUT_SECONDS, context=tls_context
        )
        self.extents = extents if extents is not None else list(self._list_extents())
        self.size = self.extents[-1].start + self.extents[-1].length if self.extents else 0

    def _list_extents(self) -> Iterator[Extent]:
        """Yield the extents of the whole disk.

        A page is valid only up to its first gap, and its end need not be the end of the disk: KubeVirt 1.9
        merges two lists and drops the rest of the longer one.
        """
        end = 0
        while page := self._extents_from(end):
            begin = end
            for extent in page:
                if extent.offset != end:
                    break
                yield Extent(extent.offset, extent.length, extent.type)
                end += extent.length
            if end == begin:
                raise NbdError(f"{self._name}: KubeVirt's block map has a gap at byte {begin}")

    def _extents_from(self, offset: int) -> Sequence[_Extent]:
        """Return one page of extents, which is empty at the end of the disk."""
        try:
            return self._fetch_map_page(offset=offset, page_size=_MAX_EXTENTS_PER_PAGE)
        except NbdError:
            if offset == 0:
                raise
            # The server rejects offsets past the end. If it is failing instead, this request fails too.
            self._fetch_map_page(offset=offset - 1, page_size=1)
            return ()

    def _fetch_map_page(self, **query: int) -> Sequence[_Extent]:
        with self._get(self._map_url, **query) as response:
            return msgspec.json.decode(response.read(), type=_Page).extents or ()

    def read(self, offset: int, into: memoryview) -> None:
        filled, length = 0, len(into)
        with self._get(self._data_url, offset=offset, length=length) as response:
            while filled < length and (count := response.readinto(into[filled:])):
                filled += count
            rest = response.read()
        if filled < length or rest:
            raise NbdError(f"{self._name}: KubeVirt sent {filled + len(rest)} of {length} bytes")

    def status(self, _context: str, start: int, length: int) -> Iterator[Extent]:
        end = start + length
        index = max(0, bisect_right(self.extents, start, key=attrgetter("start")) - 1)
        while index < len(self.extents) and (extent := self.extents[index]).start < end:
            first, last = max(start, extent.start), min(end, extent.start + extent.length)
            yield Extent(first, last - first, extent.flags)
            index += 1

    @contextmanager
    def _get(self, url: str, **query: int) -> Iterator[HTTPResponse]:
        target = f"{urlsplit(url).path}?{urlencode(query)}"
        try:
            try:
                self._connection.request("GET", target, headers=self._headers)
                response = self._connection.getresponse()
            except (ConnectionError, HTTPException):
                # The server closes idle connections.
                self._connection.close()
                self._connection.request("GET", target, headers=self._headers)
                response = self._connection.getresponse()
            if response.status != 200:
                message = response.read().decode(errors="replace").strip()
                raise NbdError(
                    f"{self._name}: KubeVirt responded with {response.status} {message or response.reason}"
                )
            yield response
        except (OSError, HTTPException, msgspec.DecodeError) as error:
            self._connection.close()
            raise NbdError(f"{self._name}: KubeVirt no longer exports the disk: {error}") from error

    def close(self) -> None:
        self._connection.close()


def connect_to_export(export: BackupExport, name: str) -> tuple[ExportedDisk, ...]:
    """Open the connections to an exported disk. Raises NbdError or OSError."""
    first = ExportedDisk(export, name)
    return (first, *(ExportedDisk(export, name, first.extents) for _ in range(CONNECTIONS_PER_DISK - 1)))
