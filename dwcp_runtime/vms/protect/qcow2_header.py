"""Reads the metadata of a qcow2 image without locking it or starting a process.

The format is specified in https://www.qemu.org/docs/master/interop/qcow2.html.
"""

from __future__ import annotations

import os
import struct
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO, Final

_MAGIC: Final = b"QFI\xfb"

_HEADER: Final = struct.Struct(">4sIQI12xI36x")
"""Magic, version, offset and length of the backing file's name, and encryption method."""
_VERSION_3: Final = struct.Struct(">Q8xQ4xI")
"""Incompatible features, autoclear features, and the header's length."""
_EXTENSION: Final = struct.Struct(">II")
_BITMAP_DIRECTORY: Final = struct.Struct(">I4xQQ")
_BITMAP: Final = struct.Struct(">12xI2xHI")

_BACKING_FORMAT_EXTENSION: Final = 0xE2792ACA
_BITMAPS_EXTENSION: Final = 0x23852875
_EXTERNAL_DATA_FILE: Final = 4
_BITMAPS_ARE_CONSISTENT: Final = 1
_IN_USE: Final = 1
_ENABLED: Final = 2

_MAX_READ_BYTES: Final = 64 << 20
"""QEMU's limit for the bitmap directory, which is the largest structure that is read."""
_MAX_EXTENSIONS: Final = 64


@dataclass(frozen=True, kw_only=True)
class Qcow2Header:
    backing_file: str | None
    backing_format: str | None
    is_self_contained: bool
    """False if reading the image requires a key or an external data file."""
    bitmaps: Mapping[str, bool]
    """The stored dirty bitmaps, and whether each lists all writes so far. A running QEMU stores a new bitmap
    only when it closes the image."""


def read_header(path: Path) -> Qcow2Header:
    """Raises OSError, or ValueError if the file is not a valid qcow2 image."""
    with path.open("rb") as file:
        try:
            return _parse(file)
        except (struct.error, OverflowError, ValueError) as error:
            raise ValueError(f"{path} is not a valid qcow2 image") from error


def _parse(file: BinaryIO) -> Qcow2Header:
    magic, version, name_at, name_length, encryption = _HEADER.unpack(_read(file, 0, _HEADER.size))
    if magic != _MAGIC:
        raise ValueError
    incompatible, autoclear, length = 0, 0, _HEADER.size
    if version >= 3:
        incompatible, autoclear, length = _VERSION_3.unpack(_read(file, _HEADER.size, _VERSION_3.size))
    extensions = dict(_extensions(file, length, end=name_at))
    directory = extensions.get(_BITMAPS_EXTENSION) if autoclear & _BITMAPS_ARE_CONSISTENT else None
    return Qcow2Header(
        backing_file=os.fsdecode(_read(file, name_at, name_length)) if name_at and name_length else None,
        backing_format=extensions.get(_BACKING_FORMAT_EXTENSION, b"").decode() or None,
        is_self_contained=not encryption and not incompatible & _EXTERNAL_DATA_FILE,
        bitmaps=dict(_bitmaps(file, directory)) if directory else {},
    )


def _extensions(file: BinaryIO, offset: int, *, end: int) -> Iterator[tuple[int, bytes]]:
    """`end` is the offset of the backing file's name, which follows the extensions, or 0."""
    for _ in range(_MAX_EXTENSIONS):
        kind, length = _EXTENSION.unpack(_read(file, offset, _EXTENSION.size))
        if not kind or 0 < end <= offset:
            return
        if kind in (_BACKING_FORMAT_EXTENSION, _BITMAPS_EXTENSION):
            yield kind, _read(file, offset + _EXTENSION.size, length)
        offset += _padded(_EXTENSION.size + length)


def _bitmaps(file: BinaryIO, extension: bytes) -> Iterator[tuple[str, bool]]:
    count, size, offset = _BITMAP_DIRECTORY.unpack(extension)
    directory, at = _read(file, offset, size), 0
    for _ in range(count):
        flags, name_length, extra_length = _BITMAP.unpack_from(directory, at)
        name_at = at + _BITMAP.size + extra_length
        name = directory[name_at : name_at + name_length].decode(errors="replace")
        yield name, flags & (_IN_USE | _ENABLED) == _ENABLED
        at = _padded(name_at + name_length)


def _read(file: BinaryIO, offset: int, length: int) -> bytes:
    if length > _MAX_READ_BYTES:
        raise ValueError
    return os.pread(file.fileno(), length, offset)


def _padded(length: int) -> int:
    return -(-length // 8) * 8
