"""An in-memory file system for an image, and reproducible packing of it into a layer.

The same files always produce the same bytes.
"""

from __future__ import annotations

import hashlib
import io
import tarfile
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Final, Literal

import zstandard

Kind = Literal["file", "directory", "link"]


@dataclass(frozen=True, kw_only=True)
class Entry:
    """A file, directory or symbolic link. Root owns every entry, so NovaCron's processes cannot modify it."""

    kind: Kind
    mode: int
    data: bytes = b""
    """The content of a file."""
    target: str = ""
    """The target of a symbolic link, unresolved."""


Tree = Mapping[str, Entry]


def file(data: bytes, *, mode: int = 0o644) -> Entry:
    return Entry(kind="file", mode=mode, data=data)


def directory(mode: int = 0o755) -> Entry:
    return Entry(kind="directory", mode=mode)


def link(target: str) -> Entry:
    return Entry(kind="link", mode=0o777, target=target)


def with_parent_directories(tree: Tree) -> dict[str, Entry]:
    """Return the tree sorted by path, with any missing parent directories added."""
    complete: dict[str, Entry] = dict(tree)
    for path in tree:
        for parent in parents(path):
            complete.setdefault(parent, directory())
    return dict(sorted(complete.items()))


def parents(path: str) -> Iterator[str]:
    """Yield the parent directories of `path`, nearest first."""
    while "/" in path:
        path = path.rpartition("/")[0]
        yield path


def without(tree: Tree, is_excluded: Callable[[str], bool]) -> dict[str, Entry]:
    """Return the tree without the excluded paths, and without directories that become empty as a result."""
    remaining = {path: entry for path, entry in tree.items() if not is_excluded(path)}
    parents_of_removed = {parent for path in tree.keys() - remaining.keys() for parent in parents(path)}
    nonempty = {
        parent for path, entry in remaining.items() if entry.kind != "directory" for parent in parents(path)
    }
    return {
        path: entry for path, entry in remaining.items() if path in nonempty or path not in parents_of_removed
    }


MERGED_USR_DIRS: Final = ("bin", "lib", "lib64", "sbin")
"""Directories that are located in `/usr` and have a symbolic link in the root directory."""


def merged_usr(path: str) -> str:
    """Resolve the merged-/usr links in `path`, so that each file has only one path."""
    return f"usr/{path}" if path.partition("/")[0] in MERGED_USR_DIRS else path


def without_setuid(entry: Entry) -> Entry:
    """Return the entry with its setuid and setgid bits cleared."""
    return replace(entry, mode=entry.mode & 0o1777)


ZSTD_LEVEL: Final = 9
"""The highest compression levels are many times slower."""


@dataclass(frozen=True, kw_only=True)
class Layer:
    diff_id: str
    """The digest of the uncompressed tar archive, which does not depend on the compressor."""
    compressed: bytes
    description: str
    """Describes the layer in the image's history."""


def pack(tree: Tree) -> bytes:
    """Return a tar archive that is sorted by path and has no timestamps, user names or user IDs."""
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w", format=tarfile.PAX_FORMAT) as archive:
        for path, entry in with_parent_directories(tree).items():
            archive.addfile(_tar_header(path, entry), io.BytesIO(entry.data))
    return stream.getvalue()


def compress(archive: bytes) -> bytes:
    """Compress with the locked version of zstd. The output of gzip would depend on the computer's zlib."""
    return zstandard.ZstdCompressor(level=ZSTD_LEVEL, threads=2, write_checksum=True).compress(archive)


def digest(data: bytes) -> str:
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def _tar_header(path: str, entry: Entry) -> tarfile.TarInfo:
    header = tarfile.TarInfo(path)
    header.mode = entry.mode
    header.size = len(entry.data)
    header.linkname = entry.target
    header.type = {"file": tarfile.REGTYPE, "directory": tarfile.DIRTYPE, "link": tarfile.SYMTYPE}[entry.kind]
    return header
