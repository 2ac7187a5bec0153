"""From frames to bytes: the header, its tag, the payload."""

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
"""The part of the header that seeds the tag: type, flags, stream, length."""

_TAG: Final = struct.Struct(">Q")


def compute_tag(fields: Bytes, payload: Bytes) -> bytes:
    """xxh3_64 of the payload, seeded with the first eight bytes of the header: it covers both."""
    return _TAG.pack(xxhash.xxh3_64_intdigest(payload, seed=int.from_bytes(fields, "big")))


def encode(frame: Frame, stream: int = 0) -> bytes:
    """The whole frame as bytes, for the connection of `stream` (0 is the control connection)."""
    payload = LAYOUTS[frame.TYPE].pack(frame)
    fields = HEADER_FIELDS.pack(frame.TYPE, 0, stream, len(payload))
    return fields + compute_tag(fields, payload) + payload


def encode_block_prefix(stream: int, start: int, count: int, encoded: EncodedBlock) -> bytes:
    """What goes before `encoded.parts`: all of a ZEROS frame, or the head of the BLOCK of one."""
    if encoded.codec is Codec.ZERO:
        return encode(Zeros(start=start, count=count), stream)
    header = BlockHeader(
        index=start, codec=encoded.codec, raw_length=encoded.raw_length, digest=encoded.digest
    )
    return encode_block(stream, header, encoded.parts)


def encode_block(stream: int, header: BlockHeader, parts: Sequence[Bytes]) -> bytes:
    """The first 48 bytes of a BLOCK; the caller sends them and then `parts`, unchanged and uncopied.

    Raises `ValueError` if `parts` together are longer than `header.raw_length`, empty, or for RAW not
    exactly that long.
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
