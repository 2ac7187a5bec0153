"""The name that a file of a known origin gets: guarded as its sender asked, and with a note of where the file
came from."""

from __future__ import annotations

import json
import os
import threading
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Final

from dwcp_runtime.encoding.block_digest import digest
from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.transport import file_version
from dwcp_runtime.transport.file_version import Origin, Version
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

PLACING: Final = threading.RLock()
"""Held while something gets a name or goes, for a guarded file from the last look at what is there on."""

NOTE: Final = "user.dwcp.origin"
"""The extended attribute of a file that has its origin. A file system without any keeps none."""


@dataclass(frozen=True, kw_only=True)
class Source:
    peer: str
    version: Version


def source(path: Path) -> Source | None:
    """That of a file which is as it arrived; None: it was made or changed here, or nobody knows."""
    with suppress(OSError, ValueError, KeyError, TypeError):
        fields = json.loads(os.getxattr(path, NOTE, follow_symlinks=False))
        if fields["arrived"] == path.lstat().st_mtime_ns:
            return Source(peer=str(fields["peer"]), version=Version.read(fields))
    return None


@dataclass(frozen=True, kw_only=True)
class GuardedPlace:
    """`path`, for a file from `peer`. `noted` is what the receiver keeps of the last one that it put."""

    path: Path
    noted: Path
    peer: str
    origin: Origin
    block_size: int

    def note(self, file: int) -> None:
        """Write down where `file`, open, comes from. Its content changes no more."""
        fields = {
            **asdict(self.origin.version),
            "peer": self.peer,
            "arrived": os.fstat(file).st_mtime_ns,
        }
        with suppress(OSError):
            os.setxattr(file, NOTE, json.dumps(fields).encode())

    def check(self, size: int, digests: DigestTable | None = None) -> str | None:
        """The tag of the file that may be replaced; None where there is none. Blocks. As long as the
        `digests` of the new file are not known, its content may be the same. DwcpError `precondition`."""
        replaces = self.origin.replaces
        try:
            found = self.path.lstat()
        except FileNotFoundError:
            if replaces in (file_version.NOTHING, file_version.OLDER):
                return None
            raise self._refused("there is no existing file to replace") from None
        there = file_version.tag(found)
        if replaces == file_version.NOTHING:
            raise self._refused("a file with that name already exists")
        if (
            replaces == file_version.OLDER
            and found.st_mtime > self.origin.version.modified
            and not self._arrived()
        ):
            same = found.st_size == size and (digests is None or self._has(digests))
            if not same:
                raise self._refused("the existing file is newer than the one being sent")
        elif replaces not in (file_version.OLDER, file_version.ANYTHING, there):
            raise self._refused("the existing file no longer has the expected version")
        return there

    def is_still(self, tag: str | None) -> bool:
        try:
            return file_version.tag(self.path.lstat()) == tag
        except FileNotFoundError:
            return tag is None

    def _arrived(self) -> bool:
        """Whether the file there is a copy, and as it arrived."""
        if source(self.path) is not None:
            return True
        # One that an older sender brought has no note, but for some days there is what the receiver kept.
        with suppress(FileNotFoundError):
            return self.noted.stat().st_mtime_ns >= self.path.stat().st_mtime_ns
        return False

    def _has(self, digests: DigestTable) -> bool:
        with self.path.open("rb") as file:
            for index in range(digests.count):
                if digest(file.read(self.block_size)) != digests.get(index):
                    return False
            return not file.read(1)

    def _refused(self, reason: str) -> DwcpError:
        return DwcpError(ErrorCode.PRECONDITION, f"{self.path.name} was not replaced: {reason}")
