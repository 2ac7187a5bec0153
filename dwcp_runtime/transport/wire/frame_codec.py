"""Encode frames as bytes: the header, its tag (a checksum) and the payload."""

from __future__ import annotations

import struct
from collections.abc import Sequence
from typing import Final

import xxhash

from dwcp_runtime.encoding.block_digest import Bytes
from dwcp_runtime.encoding.encoded import Codec, EncodedBlock
from dwcp_runtime.transport.wire.frames import BlockHeader, Frame, Zeros
from dwcp_runtime.transport.wire.payloads import LAYOUTS

HEADER_FIELDS: Final = struct.Struct(">BBHI")
"""The header without its tag: type, flags, stream and length. These bytes seed the tag."""

_TAG: Final = struct.Struct(">Q")


def compute_tag(fields: Bytes, payload: Bytes) -> bytes:
    """Return the XXH3-64 of the payload, seeded with the first eight header bytes to cover both."""
    return _TAG.pack(xxhash.xxh3_64_intdigest(payload, seed=int.from_bytes(fields, "big")))


def encode(frame: Frame, stream: int = 0) -> bytes:
    """Return the complete frame as bytes. Stream 0 is the control connection."""
    payload = LAYOUTS[frame.TYPE].pack(frame)
    fields = HEADER_FIELDS.pack(frame.TYPE, 0, stream, len(payload))
    return fields + compute_tag(fields, payload) + payload


def encode_block_prefix(stream: int, start: int, count: int, encoded: EncodedBlock) -> bytes:
    """Return the bytes to send before `encoded.parts`: a complete ZEROS frame, or the headers of a BLOCK."""
    if encoded.codec is Codec.ZERO:
        return encode(Zeros(start=start, count=count), stream)
    header = BlockHeader(
        index=start, codec=encoded.codec, raw_length=encoded.raw_length, digest=encoded.digest
    )
    return encode_block(stream, header, encoded.parts)


def encode_block(stream: int, header: BlockHeader, parts: Sequence[Bytes]) -> bytes:
    """Return the first 48 bytes of a BLOCK. The caller sends them followed by `parts`, which need no copy.

    Raises:
        ValueError: The body is empty or longer than `header.raw_length`, or is RAW and not exactly that long.
    """
    views = [memoryview(part) for part in parts]
    length = sum([view.nbytes for view in views])
    header.check_body(length)
    head = header.pack()
    fields = HEADER_FIELDS.pack(header.TYPE, 0, stream, len(head) + length)
    tag = xxhash.xxh3_64(head, seed=int.from_bytes(fields, "big"))
    for view in views:
        tag.update(view)
    return b"".join((fields, _TAG.pack(tag.intdigest()), head))
