"""The files of an image, and how they are packed as a layer: the same files always give the same bytes."""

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
    """A file, a folder or a symbolic link. All belong to root: no process of ours may change them."""

    kind: Kind
    mode: int
    data: bytes = b""
    """What is in a file."""
    target: str = ""
    """Where a link leads, as it is written in it."""


Tree = Mapping[str, Entry]


def file(data: bytes, *, mode: int = 0o644) -> Entry:
    return Entry(kind="file", mode=mode, data=data)


def directory(mode: int = 0o755) -> Entry:
    return Entry(kind="directory", mode=mode)


def link(target: str) -> Entry:
    return Entry(kind="link", mode=0o777, target=target)


def with_parent_directories(tree: Tree) -> dict[str, Entry]:
    """The tree in the order of its paths, with the folders that its files lie in."""
    complete: dict[str, Entry] = dict(tree)
    for path in tree:
        for parent in parents(path):
            complete.setdefault(parent, directory())
    return dict(sorted(complete.items()))


def parents(path: str) -> Iterator[str]:
    """The folders above `path`, the nearest first."""
    while "/" in path:
        path = path.rpartition("/")[0]
        yield path


def without(tree: Tree, is_excluded: Callable[[str], bool]) -> dict[str, Entry]:
    """The tree less the paths that `left_out` names, and less the folders that this leaves empty."""
    remaining = {path: entry for path, entry in tree.items() if not is_excluded(path)}
    parents_of_removed = {parent for path in tree.keys() - remaining.keys() for parent in parents(path)}
    nonempty = {
        parent for path, entry in remaining.items() if entry.kind != "directory" for parent in parents(path)
    }
    return {
        path: entry for path, entry in remaining.items() if path in nonempty or path not in parents_of_removed
    }


MERGED_USR_DIRS: Final = ("bin", "lib", "lib64", "sbin")
"""Folders that lie in `/usr`, with a link to each at the top."""


def merged_usr(path: str) -> str:
    """`path` without those links, so that each file has one name."""
    return f"usr/{path}" if path.partition("/")[0] in MERGED_USR_DIRS else path


def without_setuid(entry: Entry) -> Entry:
    """The entry without the bits that give a program other rights than its caller's."""
    return replace(entry, mode=entry.mode & 0o1777)


ZSTD_LEVEL: Final = 9
"""The highest ones take many times as long."""


@dataclass(frozen=True, kw_only=True)
class Layer:
    diff_id: str
    """Digest of the tar archive, which names the content whoever compresses it."""
    compressed: bytes
    description: str
    """What is in it, for the history of an image."""


def pack(tree: Tree) -> bytes:
    """A tar archive in the order of the paths, without times, names or numbers of this machine."""
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w", format=tarfile.PAX_FORMAT) as archive:
        for path, entry in with_parent_directories(tree).items():
            archive.addfile(_tar_header(path, entry), io.BytesIO(entry.data))
    return stream.getvalue()


def compress(archive: bytes) -> bytes:
    """With the zstd of the locked environment: what gzip makes depends on a machine's zlib."""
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
