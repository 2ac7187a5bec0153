"""BLAKE3 digests: a truncated digest for each block, and a full-length root digest for a whole file."""

from __future__ import annotations

import struct
from collections.abc import Iterable
from functools import lru_cache
from typing import Final

from blake3 import blake3

type Bytes = bytes | bytearray | memoryview

DIGEST_BYTES: Final = 16
"""Length of a block digest. 128 bits rule out accidental collisions among all blocks of a fleet's disk
images.
"""

ROOT_BYTES: Final = 32

ROOT_BLOCK_BYTES: Final = 1 << 20
"""Block size of the root digest that identifies a whole file. It does not depend on a transfer's block
size.
"""

_ROOT_HEADER = struct.Struct(">QI")


def digest(data: Bytes) -> bytes:
    """Return the first 16 bytes of the BLAKE3 hash of a block's decoded content."""
    return blake3(data).digest(DIGEST_BYTES)


@lru_cache(maxsize=64)
def zero_digest(length: int) -> bytes:
    """Return the digest of `length` zero bytes.

    It is cached, because a file has at most two block lengths.
    """
    return digest(bytes(length))


def root(size: int, block_size: int, digests: Bytes) -> bytes:
    """Return a file's root digest: BLAKE3 of `size u64 || block_size u32 || digests` (big-endian).

    Raises:
        ValueError: The number of digests does not match the size.
    """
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
            f"a file of {size} bytes in blocks of {block_size} has {expected} bytes of digests, "
            f"not {total_bytes}"
        )
    return hasher.digest(ROOT_BYTES)
