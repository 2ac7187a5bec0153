"""Keep senders of 3.6.0 and earlier from removing an entry that was just confirmed under another spelling.

Such a sender lists a directory, compares the names exactly, sends its files, and then removes the entries
that it does not have. If `Docs` was renamed to `docs` and the receiver ignores case, it would remove its own
files. The receiver therefore records the names that it confirmed under another spelling since the listing.

The records are files in `.dwcp/incoming/spellings`, because a transfer can outlast a restart of the receiver.
That directory exists only after such a sender has listed files, and it expires like a partial file.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from dwcp_runtime.transport import spelling
from dwcp_runtime.transport.path_confinement import PathRefusedError
from dwcp_runtime.transport.receive.bundle_paths import BundlePaths
from dwcp_runtime.transport.receive.stored_names import stored_names

SPELLINGS_DIR: Final = "spellings"


class ConfirmedNames:
    """The records below the directory `incoming`. The sender's name identifies a directory."""

    def __init__(self, incoming: Path) -> None:
        self._records = incoming / SPELLINGS_DIR
        self._entries: dict[str, dict[str, str | None]] = {}
        """For each directory that was checked, the entry of each recorded name."""

    @property
    def is_recording(self) -> bool:
        return path_checks.is_dir(self._records)

    def start(self, directories: Iterable[str]) -> None:
        """Start recording, and forget what was confirmed in these directories before they were listed."""
        # A receiver that cannot write here cannot unpack a bundle either, so it confirms nothing.
        with suppress(OSError):
            self._records.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            self._records.mkdir(exist_ok=True)
            for directory in directories:
                self._record(directory).unlink(missing_ok=True)
            os.utime(self._records)

    def clear(self) -> None:
        """Stop recording. Call this only if no mirror is running."""
        shutil.rmtree(self._records, ignore_errors=True)

    def add(self, directory: str, names: Iterable[str]) -> None:
        new = set(names).difference(self._read(directory))
        with self._record(directory).open("ab") as file:
            file.write(b"".join(os.fsencode(name) + b"\0" for name in new))

    def may_remove(self, paths: BundlePaths, name: str) -> bool:
        """Return whether to remove `name`: False if the sender's own entry has replaced it.

        Raises:
            PathRefusedError: The entry, or a directory above it, was confirmed under another spelling. Such a
                directory may hold the files of two source directories, and the sender would remove both sets.
        """
        parts = name.split("/")
        for depth, component in enumerate(parts):
            directory = "/".join(parts[:depth])
            if directory not in self._entries:
                recorded = self._read(directory)
                self._entries[directory] = self._look_up(paths, parts[: depth + 1], recorded)
            entries = self._entries[directory]
            if not entries:
                continue
            if component in entries:
                own = {component: entries[component]}
            elif component in entries.values():
                own = {component: component}
            else:
                own = self._look_up(paths, parts[: depth + 1], [component])
            if component not in own:
                return True
            for confirmed, stored in entries.items():
                if None not in (stored, own[component]) and stored != own[component]:
                    continue
                if stored != confirmed:
                    raise PathRefusedError(
                        f"not removed, because the receiver stores {confirmed} under another spelling; "
                        "upgrade NovaCron on the sending side, or rename the entry at the receiver"
                    )
                if depth == len(parts) - 1 and component != confirmed:
                    return False
        return True

    def _look_up(self, paths: BundlePaths, sibling: list[str], names: list[str]) -> dict[str, str | None]:
        """Look up `names` in the directory that contains the path `sibling`."""
        if not names:
            return {}
        parent = paths.parent(paths.resolve(os.fsencode("/".join(sibling))))
        return stored_names(parent, names, self._records)

    def _read(self, directory: str) -> list[str]:
        try:
            return [os.fsdecode(name) for name in self._record(directory).read_bytes().split(b"\0")[:-1]]
        except FileNotFoundError:
            return []

    def _record(self, directory: str) -> Path:
        return self._records / spelling.name_digest(directory).hex()
