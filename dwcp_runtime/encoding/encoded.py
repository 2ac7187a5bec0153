"""Types that the encoder and decoder share: the encoded block, its codecs and the reasons for a resend."""

from __future__ import annotations

from dataclasses import dataclass
from enum import IntEnum


class Codec(IntEnum):
    """The encoding of a block's body. The values are part of the wire protocol."""

    RAW = 0
    ZSTD = 1
    PREFIX = 2
    """One zstd frame whose prefix is the same byte range of the baseline."""
    PAGES = 3
    """Page operations followed by literals. See `page_operations`."""
    ZERO = 4
    """All zeros, with no body. It never appears in a block frame, because zero blocks are sent as runs."""

    @property
    def label(self) -> str:
        return self.name.lower()


class ResendReason(IntEnum):
    """The reason why a receiver asks for a block again. The values are part of the wire protocol."""

    DIGEST_MISMATCH = 1
    """The decoded content has a different digest."""
    UNKNOWN_REFERENCE = 2
    """A referenced page is missing or has different content."""
    NO_BASELINE = 3
    """The receiver does not have the baseline, or no longer has it."""
    UNDECODABLE = 4
    """The body is not valid for its codec."""


@dataclass(frozen=True, kw_only=True)
class EncodedBlock:
    codec: Codec
    raw_length: int
    digest: bytes
    parts: tuple[bytes | memoryview, ...]
    """The pieces of the body. They may be views of the source buffer, which must not change until they are
    sent.
    """

    @property
    def body_length(self) -> int:
        return sum(len(part) for part in self.parts)


class CorruptDataError(ValueError):
    """A zstd frame, page operations or an index, read from a peer or from disk, are malformed."""
