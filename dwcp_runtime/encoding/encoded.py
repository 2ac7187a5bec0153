"""A block as it travels, the names of the forms it may take, and why a receiver could not use it."""

from __future__ import annotations

from dataclasses import dataclass
from enum import IntEnum


class Codec(IntEnum):
    """How the body of a block gives its content. The numbers are those of the wire."""

    RAW = 0
    ZSTD = 1
    PREFIX = 2
    """One zstd frame, with the baseline's bytes of the same range as its prefix."""
    PAGES = 3
    """Page operations, then literals: see `page_operations`."""
    ZERO = 4
    """All zeros and no body. Never in a block's frame: such blocks travel as runs."""

    @property
    def label(self) -> str:
        return self.name.lower()


class ResendReason(IntEnum):
    """Why a receiver could not restore a block and asks for it again. The numbers are those of the wire."""

    DIGEST_MISMATCH = 1
    """What was decoded has another digest."""
    UNKNOWN_REFERENCE = 2
    """A page that the block refers to is not there, or is another one."""
    NO_BASELINE = 3
    """The receiver doesn't have the baseline, or not any more."""
    UNDECODABLE = 4
    """The body is not what its codec says."""


@dataclass(frozen=True, kw_only=True)
class EncodedBlock:
    codec: Codec
    raw_length: int
    digest: bytes
    parts: tuple[bytes | memoryview, ...]
    """They may be views of the buffer that was encoded: it must not change before they are sent."""

    @property
    def body_length(self) -> int:
        return sum(len(part) for part in self.parts)


class CorruptDataError(ValueError):
    """Bytes from a peer or a disk are not of their format: a zstd frame, page operations, an index."""
