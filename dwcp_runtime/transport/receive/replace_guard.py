"""Enforce the sender's condition for replacing an existing file (ORIGIN), and record file provenance."""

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

RENAME_LOCK: Final = threading.RLock()
"""Held while a file is renamed into place or unlinked to make way. For a guarded file, it also covers the
last check of the destination.
"""

ORIGIN_XATTR: Final = "user.dwcp.origin"
"""The extended attribute that records a file's provenance. It is omitted on file systems without xattrs."""


@dataclass(frozen=True, kw_only=True)
class Provenance:
    """The peer that sent a file, and the file's version at that peer."""

    peer: str
    version: Version


def read_provenance(path: Path) -> Provenance | None:
    """Return where a file came from, or None if it was created or modified locally or has no record."""
    with suppress(OSError, ValueError, KeyError, TypeError):
        fields = json.loads(os.getxattr(path, ORIGIN_XATTR, follow_symlinks=False))
        if fields["arrived"] == path.lstat().st_mtime_ns:
            return Provenance(peer=str(fields["peer"]), version=Version.read(fields))
    return None


@dataclass(frozen=True, kw_only=True)
class ReplaceGuard:
    """Decides whether a file from `peer` may replace the file at `path`.

    `done_journal` is the journal of the last file that the receiver published there.
    """

    path: Path
    done_journal: Path
    peer: str
    origin: Origin
    block_size: int

    def write_provenance(self, file: int) -> None:
        """Record the provenance of the open `file`. Its content must be final."""
        fields = {
            **asdict(self.origin.version),
            "peer": self.peer,
            "arrived": os.fstat(file).st_mtime_ns,
        }
        with suppress(OSError):
            os.setxattr(file, ORIGIN_XATTR, json.dumps(fields).encode())

    def check(self, size: int, digests: DigestTable | None = None) -> str | None:
        """Check the sender's condition.

        Return the tag of the file to replace, or None if there is no such file.

        Without the `digests` of the new file, an existing file of the same size is assumed to be identical.
        This call blocks.

        Raises:
            DwcpError: `precondition` if the condition is not met.
        """
        replaces = self.origin.replaces
        try:
            status = self.path.lstat()
        except FileNotFoundError:
            if replaces in (file_version.NOTHING, file_version.OLDER):
                return None
            raise self._precondition_error("there is no existing file to replace") from None
        existing_tag = file_version.tag(status)
        if replaces == file_version.NOTHING:
            raise self._precondition_error("a file with that name already exists")
        if (
            replaces == file_version.OLDER
            and status.st_mtime > self.origin.version.modified
            and not self._is_unmodified_replica()
        ):
            same = status.st_size == size and (digests is None or self._has_content(digests))
            if not same:
                raise self._precondition_error("the existing file is newer than the one being sent")
        elif replaces not in (file_version.OLDER, file_version.ANYTHING, existing_tag):
            raise self._precondition_error("the existing file no longer has the expected version")
        return existing_tag

    def is_unchanged(self, tag: str | None) -> bool:
        try:
            return file_version.tag(self.path.lstat()) == tag
        except FileNotFoundError:
            return tag is None

    def _is_unmodified_replica(self) -> bool:
        """Return whether the existing file came from a transfer and has not been modified since."""
        if read_provenance(self.path) is not None:
            return True
        # A file from `dwcp send` has no provenance, but its `.done` journal is kept for several days.
        with suppress(FileNotFoundError):
            return self.done_journal.stat().st_mtime_ns >= self.path.stat().st_mtime_ns
        return False

    def _has_content(self, digests: DigestTable) -> bool:
        with self.path.open("rb") as file:
            for index in range(digests.count):
                if digest(file.read(self.block_size)) != digests.get(index):
                    return False
            return not file.read(1)

    def _precondition_error(self, reason: str) -> DwcpError:
        return DwcpError(ErrorCode.PRECONDITION, f"{self.path.name} was not replaced: {reason}")
