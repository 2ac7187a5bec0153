"""Compare local directories with the digests in a bundle, so that the sender can skip identical ones."""

from __future__ import annotations

import os
import stat
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from dwcp_runtime.transport import directory_digest
from dwcp_runtime.transport.bundle import ContentMode, Entry
from dwcp_runtime.transport.path_confinement import Place, reserved_name
from dwcp_runtime.transport.receive.attributes import AttributeSetter
from dwcp_runtime.transport.receive.bundle_paths import BundlePaths
from dwcp_runtime.transport.wire.frames import Outcome


class DirectoryComparer:
    """Answers the bundle entries that ask about a directory or its members."""

    def __init__(self, directory: Path, paths: BundlePaths, attributes: AttributeSetter) -> None:
        self._directory = directory
        self._paths = paths
        self._attributes = attributes
        self._cached_directory: bytes | None = None
        self._cached_members: frozenset[bytes] = frozenset()
        """The member digests of `_cached_directory`, the directory that was queried last."""

    def compare(self, entry: Entry) -> tuple[Outcome, bytes] | None:
        """Return the outcome and its detail, or None if the directory matches."""
        if entry.content is ContentMode.MEMBERS:
            return self._find_missing_members(entry)
        return self._compare_digest(entry)

    def _compare_digest(self, entry: Entry) -> tuple[Outcome, bytes] | None:
        parts, existing = self._locate(entry)
        if existing is None:
            return Outcome.MISSING, b""
        with self._open_for_digest(parts) as (path, exclude):
            label = self._attributes.owner_labeler(entry)
            _, digest = directory_digest.digest_directory(path, label, is_excluded=exclude)
        same = digest == entry.link and self._attributes.matches(existing, entry)
        return None if same else (Outcome.SAME_SIZE, digest)

    def _find_missing_members(self, entry: Entry) -> tuple[Outcome, bytes] | None:
        if self._cached_directory != entry.name:
            parts, existing = self._locate(entry)
            self._cached_directory, self._cached_members = entry.name, frozenset()
            if existing is not None:
                with self._open_for_digest(parts) as (path, exclude):
                    label = self._attributes.owner_labeler(entry)
                    _, digests = directory_digest.digest_members(path, label, is_excluded=exclude)
                self._cached_members = frozenset(digests)
        missing = directory_digest.missing_bitmap(entry.link, self._cached_members)
        return (Outcome.MISSING, missing) if missing else None

    def _locate(self, entry: Entry) -> tuple[Place, os.stat_result | None]:
        """Return the path components of the queried directory, and its status.

        The status is None if the path is not a directory.
        """
        parts = self._paths.resolve(entry.name) if entry.name else ()
        existing = self._paths.lstat(parts)
        if existing is not None and stat.S_ISLNK(existing.st_mode) and not entry.replaces:
            parts = self._paths.follow_links(parts)
            existing = self._paths.lstat(parts)
        return parts, existing if existing is not None and stat.S_ISDIR(existing.st_mode) else None

    @contextmanager
    def _open_for_digest(self, parts: Place) -> Iterator[tuple[str, Callable[[str, bool], bool] | None]]:
        """Yield the path under which `directory_digest` can read a directory, and the exclusion filter."""
        if not parts:
            yield str(self._directory), lambda name, _: reserved_name(self._directory, name) is not None
            return
        with self._paths.pin(parts) as file:
            yield f"/proc/self/fd/{file}", None
