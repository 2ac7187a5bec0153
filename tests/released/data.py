"""Unpack the archives of earlier releases, and adapt their state files to the new location."""

from __future__ import annotations

import os
import struct
import sys
import tarfile
from pathlib import Path

import xxhash
from blake3 import blake3

HERE = Path(__file__).parent
BLOCK = 1 << 20


def unpack_unchanged(name: str, directory: Path) -> Path:
    """Unpack an archive into `directory`, and return that directory."""
    with tarfile.open(HERE / f"{name}.tar.xz") as archive:
        # An attribute instead of `filter=`, which Python accepts only since 3.11.4.
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(directory)
    return directory


def unpack(name: str, directory: Path) -> Path:
    """Unpack an archive and touch its files, because a receiver deletes old partial transfers."""
    unpack_unchanged(name, directory)
    for path in directory.rglob("*"):
        os.utime(path)
    return directory


def released_dwcp(name: str, directory: Path) -> tuple[str, ...]:
    """Unpack a released `dwcp` into `directory`, and return a command that runs it with its own modules."""
    return (sys.executable, str(HERE / "run_dwcp.py"), str(unpack(name, directory) / "dwcp"))


# A transfer's ID depends on the inode of its source, and an index depends on the path and inode of its image.
# The next two functions write what the released programs would have written at this location, and leave the
# rest of each file unchanged.


def relocate_journal(journal: Path, source: Path, name: str) -> None:
    """Rewrite a journal's header so that it belongs to the transfer of `source` to `name`."""
    _, _, *rest = struct.unpack_from(">8s16sQI32s", data := journal.read_bytes())
    stat = source.stat()
    identity = struct.pack(">QQQqq", stat.st_size, stat.st_dev, stat.st_ino, stat.st_mtime_ns, BLOCK)
    header = struct.pack(">8s16sQI32s", data[:8], blake3(identity + name.encode()).digest(16), *rest)
    journal.write_bytes(header + xxhash.xxh3_64_digest(header) + data[len(header) + 8 :])


def relocate_index(index: Path, image: Path) -> Path:
    """Rewrite a page index so that it belongs to `image`, and return its new path."""
    head = struct.Struct(">8sQQQ32sQH")
    magic, size, _, _, root, pages, label = head.unpack_from(data := index.read_bytes())
    stat, name = image.stat(), os.fsencode(image)
    body = head.pack(magic, size, stat.st_mtime_ns, stat.st_ino, root, pages, len(name)) + name
    body += data[head.size + label : -8]
    index.unlink()
    moved = index.with_name(f"{blake3(name).hexdigest(16)}.pages")
    moved.write_bytes(body + xxhash.xxh3_64_digest(body))
    return moved
