"""Read the region's list of enrolled hypervisor hosts, which replicate VMs to it."""

from __future__ import annotations

from pathlib import Path

import yaml

from dwcp_runtime.process.file_stamp import Stamp, stamp


class EnrolledHosts:
    """The YAML file that lists the enrolled hosts. It is reloaded when it changes."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._stamp: Stamp | None = None
        self._names: frozenset[str] = frozenset()

    def names(self) -> frozenset[str]:
        """Return the hosts' certificate names. If the file cannot be read, return the last known names."""
        current_stamp = stamp([self._path])
        if current_stamp != self._stamp:
            try:
                document = yaml.safe_load(self._path.read_bytes())
                self._names = frozenset(str(name).lower() for name in document.get("hosts") or ())
                self._stamp = current_stamp
            except (OSError, AttributeError, TypeError, yaml.YAMLError):
                pass
        return self._names
