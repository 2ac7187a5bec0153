"""What a receiver says of its folders, so that a sender tells nothing of those that are the same."""

from __future__ import annotations

import os
import stat
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from dwcp_runtime.transport import directory_digest
from dwcp_runtime.transport.bundle import Content, Entry
from dwcp_runtime.transport.path_confinement import OWN, Place
from dwcp_runtime.transport.receive.attributes import Attributes
from dwcp_runtime.transport.receive.bundle_paths import Places
from dwcp_runtime.transport.wire.frames import Outcome


def _is_own(name: str, is_folder: bool) -> bool:
    return name in OWN


class FolderAnswers:
    def __init__(self, folder: Path, places: Places, attributes: Attributes) -> None:
        self._folder = folder
        self._places = places
        self._attributes = attributes
        self._members_of: bytes | None = None
        self._members: frozenset[bytes] = frozenset()
        """Digests of what is in the folder of that name, which was asked about last."""

    def answer(self, entry: Entry) -> tuple[Outcome, bytes] | None:
        """None where it is there as the sender has it, or nothing was asked."""
        if entry.content is Content.MEMBERS:
            return self._lacking(entry)
        return self._compare(entry) if entry.content is Content.THERE else None

    def _compare(self, entry: Entry) -> tuple[Outcome, bytes] | None:
        place, there = self._there(entry)
        if there is None:
            return Outcome.LACKING, b""
        with self._looking(place) as (path, leaves_out):
            label = self._attributes.label(entry)
            _, digest = directory_digest.of_folder(path, label, leaves_out=leaves_out)
        same = digest == entry.link and self._attributes.are(there, entry)
        return None if same else (Outcome.SAME_SIZE, digest)

    def _lacking(self, entry: Entry) -> tuple[Outcome, bytes] | None:
        if self._members_of != entry.name:
            place, there = self._there(entry)
            self._members_of, self._members = entry.name, frozenset()
            if there is not None:
                with self._looking(place) as (path, leaves_out):
                    label = self._attributes.label(entry)
                    _, digests = directory_digest.of_members(path, label, leaves_out=leaves_out)
                self._members = frozenset(digests)
        lacking = directory_digest.lacking(entry.link, self._members)
        return (Outcome.LACKING, lacking) if lacking else None

    def _there(self, entry: Entry) -> tuple[Place, os.stat_result | None]:
        """The place of a folder that is asked about, and what lies there. None if that is no folder."""
        place = self._places.find(entry.name) if entry.name else ()
        there = self._places.lstat(place)
        if there is not None and stat.S_ISLNK(there.st_mode) and not entry.replaces:
            place = self._places.real(place)
            there = self._places.lstat(place)
        return place, there if there is not None and stat.S_ISDIR(there.st_mode) else None

    @contextmanager
    def _looking(self, place: Place) -> Iterator[tuple[str, Callable[[str, bool], bool] | None]]:
        """Where `folder_digest` finds a folder, and what it leaves out there."""
        if not place:
            yield str(self._folder), _is_own
            return
        with self._places.held(place) as file:
            yield f"/proc/self/fd/{file}", None
