"""The hosts that bring copies of machines, as the region's agents are told of them."""

from __future__ import annotations

from pathlib import Path

import yaml

from dwcp_runtime.process.file_stamp import Stamp, stamp


class EnrolledHosts:
    def __init__(self, path: Path) -> None:
        self._path = path
        self._stamp: Stamp | None = None
        self._names: frozenset[str] = frozenset()

    def names(self) -> frozenset[str]:
        """Those in their certificates. While the file can't be read, those that it had."""
        current_stamp = stamp([self._path])
        if current_stamp != self._stamp:
            try:
                document = yaml.safe_load(self._path.read_bytes())
                self._names = frozenset(str(name).lower() for name in document.get("hosts") or ())
                self._stamp = current_stamp
            except (OSError, AttributeError, TypeError, yaml.YAMLError):
                pass
        return self._names
