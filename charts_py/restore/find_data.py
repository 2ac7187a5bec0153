"""Print a sign of data in a mounted volume. A helper pod runs this file's text with its own Python."""

import json
import os
import sys
from pathlib import Path

_SERVER_DIRECTORIES = (".snapshot", ".zfs", ".trashcan")
"""NetApp, ZFS and GlusterFS show these directories in a new volume."""

_SIGNATURE_BYTES = 4 << 20
"""Partition tables, file systems and RAID arrays have their signatures near an end of the device."""


def find_data(root: Path) -> str:
    """Describe the first data in a directory or on a device, or return "" if there is none."""
    if not root.is_dir():
        with root.open("rb") as device:
            start = device.read(_SIGNATURE_BYTES)
            device.seek(max(0, device.seek(0, os.SEEK_END) - _SIGNATURE_BYTES))
            return "blocks that are not zero" if any(start + device.read()) else ""

    with os.scandir(root) as entries:
        for entry in entries:
            if entry.is_dir() and entry.name in _SERVER_DIRECTORIES:
                continue
            # File systems and storage drivers create empty directories, such as lost+found.
            if not _is_empty_directory(Path(entry)):
                return ascii(entry.name)
    return ""


def _is_empty_directory(path: Path) -> bool:
    try:
        return not path.is_symlink() and not any(path.iterdir())
    except (NotADirectoryError, PermissionError):
        return False


if __name__ == "__main__":
    print(json.dumps({"data": find_data(Path(sys.argv[1]))}))
