"""What a block and a whole file are compared by: BLAKE3, truncated for a block, in full for the root."""

from __future__ import annotations

import struct
from collections.abc import Iterable
from functools import lru_cache
from typing import Final, TypeAlias

from blake3 import blake3

Bytes: TypeAlias = bytes | bytearray | memoryview

DIGEST_BYTES: Final = 16
"""Bytes of a block's digest: 128 bits, so that no two blocks of a fleet's images meet by chance."""

ROOT_BYTES: Final = 32

ROOT_BLOCK_BYTES: Final = 1 << 20
"""Block size in bytes of the root that names a whole file, whatever block size a transfer uses."""

_ROOT_HEADER = struct.Struct(">QI")


def digest(data: Bytes) -> bytes:
    """The first 16 bytes of the BLAKE3 of `data`, a block's decoded content."""
    return blake3(data).digest(DIGEST_BYTES)


@lru_cache(maxsize=64)
def zero_digest(length: int) -> bytes:
    """The digest of `length` bytes of zeros; remembered, since a file has at most two block lengths."""
    return digest(bytes(length))


def root(size: int, block_size: int, digests: Bytes) -> bytes:
    """What stands for a whole file: BLAKE3 of `size u64 || block_size u32 || digests` (big-endian).
    ValueError where there are too few or too many digests."""
    return root_of_parts(size, block_size, [digests])


def root_of_parts(size: int, block_size: int, parts: Iterable[Bytes]) -> bytes:
    """Like `root`, for digests that come in several parts."""
    hasher, total_bytes = blake3(_ROOT_HEADER.pack(size, block_size)), 0
    for part in parts:
        hasher.update(part)
        total_bytes += memoryview(part).nbytes
    expected = -(-size // block_size) * DIGEST_BYTES
    if total_bytes != expected:
        raise ValueError(
            f"a file of {size} bytes in blocks of {block_size} has {expected} bytes of digests, not {total_bytes}"
        )
    return hasher.digest(ROOT_BYTES)
