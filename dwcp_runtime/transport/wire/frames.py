"""The frames of wire version 1 as values, each with its layout. Building one checks the bounds that this
leaves open.

A bound that does not hold raises `ValueError` with what is allowed; the decoder turns it into `malformed`.
Integers are unsigned; indexes count blocks, sizes are bytes. docs/development/wire-protocol.md defines the
order of frames. The first word about a frame is the side that sends it.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import IntEnum, IntFlag
from typing import ClassVar, Final

from dwcp_runtime.encoding.encoded import Codec as Codec
from dwcp_runtime.encoding.encoded import ResendReason
from dwcp_runtime.transport.wire import limits
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.payloads import (
    GROUP_BITMAP_BYTES,
    TrailingField,
    fingerprints_field,
    frame,
    rows_field,
    text_field,
)
from dwcp_runtime.transport.wire.payloads import Frame as Frame

_BLOCK: Final = struct.Struct(">QB3sI16s")
_OUTCOME: Final = struct.Struct(">IBB")
_RESERVED: Final = bytes(3)


def _check_range(field_name: str, value: int, minimum: int, maximum: int) -> None:
    if not minimum <= value <= maximum:
        raise ValueError(f"{field_name} is {value}, expected {minimum}..{maximum}")


def _check_text(field_name: str, value: str, max_bytes: int, *, min_bytes: int = 0) -> None:
    try:
        length = len(value.encode())
    except UnicodeEncodeError:
        raise ValueError(f"{field_name} cannot be encoded as UTF-8") from None
    if not min_bytes <= length <= max_bytes:
        raise ValueError(f"{field_name} has {length} bytes of UTF-8, expected {min_bytes}..{max_bytes}")


def _check_block_size(field_name: str, value: int, maximum: int) -> None:
    _check_range(field_name, value, limits.MIN_BLOCK, maximum)
    if value & (value - 1):
        raise ValueError(f"{field_name} is {value}, expected a power of two")


def _check_runs(*runs: tuple[int, int]) -> None:
    for start, count in runs:
        if start < 0 or count < 1 or start + count > limits.MAX_INDEX:
            raise ValueError(
                f"the run starting at block {start} has {count} blocks, expected "
                f"1..{limits.MAX_INDEX - start}"
            )


@frame(0x01, "QIH", text_field("agent", limits.MAX_AGENT))
class Hello(Frame):
    """Both: what this side offers. The lower numbers of both sides count."""

    capabilities: int
    """Bits of `Capability`, and those of later versions."""
    max_block: int
    max_streams: int
    agent: str = ""
    """What the program calls itself."""

    def __post_init__(self) -> None:
        _check_block_size("max_block", self.max_block, 2**31)
        _check_range("max_streams", self.max_streams, 1, 2**16 - 1)
        _check_text("agent", self.agent, limits.MAX_AGENT)
        if not self.agent.isprintable():
            raise ValueError("agent contains control characters; only printable characters are allowed")


@frame(0x02, "HB", text_field("message", limits.MAX_MESSAGE))
class Error(Frame):
    """Both: why the side that sends this frame closes the connection."""

    code: int
    """An `ErrorCode`, or one of a later version."""
    retryable: bool
    message: str = ""

    def __post_init__(self) -> None:
        _check_range("code", self.code, 1, 2**16 - 1)
        _check_text("message", self.message, limits.MAX_MESSAGE)

    @classmethod
    def from_error(cls, error: DwcpError) -> Error:
        """The frame that tells the peer of an error; a long message is cut at a character."""
        message = error.message.encode("utf-8", "replace")[: limits.MAX_MESSAGE].decode("utf-8", "ignore")
        return cls(code=error.code, retryable=error.retryable, message=message)

    def to_error(self) -> DwcpError:
        """The exception to raise. An unknown code becomes `internal`; control characters become `?`."""
        message = "".join(character if character.isprintable() else "?" for character in self.message)
        try:
            code = ErrorCode(self.code)
        except ValueError:
            code = ErrorCode.INTERNAL
            message = f"unknown code {self.code}: {message}"
        return DwcpError(code, message, retryable=self.retryable, from_peer=True)


@frame(0x03, "Q")
class Ping(Frame):
    """Both: answer with PONG and the same nonce."""

    nonce: int


@frame(0x04, "Q")
class Pong(Frame):
    """Both: the nonce of a PING."""

    nonce: int


_OPEN: Final = "16sQIH32s"
_NAME: Final = text_field("name", limits.MAX_NAME, 1)


@frame(0x10, _OPEN, _NAME)
class Open(Frame):
    """Sender: the file to move."""

    transfer: bytes
    size: int
    block_size: int
    mode: int
    """Permission bits."""
    name: str
    """Where to store the file. Whether that is allowed is not decided here, but in `target_name`."""
    baseline: bytes | None = None
    """The root of a file that the receiver may have."""

    def __post_init__(self) -> None:
        _check_range("size", self.size, 0, limits.MAX_INDEX)
        _check_block_size("block_size", self.block_size, limits.MAX_BLOCK)
        _check_range("mode", self.mode, 0, limits.MAX_MODE)
        _check_text("name", self.name, limits.MAX_NAME, min_bytes=1)


@frame(0x18, _OPEN, _NAME, needs=Capability.BUNDLES)
class Unpack(Open):
    """Sender: like OPEN, for a bundle. `name` is what both ends call it; its files have their own names."""


class StoreFlags(IntFlag):
    """How a file is to be stored."""

    UNKNOWN_SIZE = 1
    """Its size isn't known yet: OPEN's is the most that it may come to. ENDS tells it."""
    IN_PLACE = 2
    """A file that is there is written over, block by block, so that no second copy needs room."""
    PREALLOCATE = 4
    """All of it gets room on the disk, zeros too."""


NO_STORE_FLAGS: Final = StoreFlags(0)
_ALL_STORE_FLAGS: Final = StoreFlags.UNKNOWN_SIZE | StoreFlags.IN_PLACE | StoreFlags.PREALLOCATE


@frame(0x1B, "H" + _OPEN, _NAME, needs=Capability.PUT, store_flags=StoreFlags)
class Put(Open):
    """Sender: like OPEN, with wishes."""

    store_flags: StoreFlags

    def __post_init__(self) -> None:
        Open.__post_init__(self)
        if self.store_flags & ~_ALL_STORE_FLAGS:
            raise ValueError(
                f"store_flags is {int(self.store_flags)}, expected only bits within the mask "
                f"{int(_ALL_STORE_FLAGS)}"
            )


@frame(0x54, "Q", needs=Capability.PUT)
class Ends(Frame):
    """Sender: the file that was UNENDED has this size."""

    size: int

    def __post_init__(self) -> None:
        _check_range("size", self.size, 0, limits.MAX_INDEX)


class Outcome(IntEnum):
    """What became of an entry of a bundle that is not there as it should be."""

    MISSING = 1
    """Its content did not come with it, and what lies there has another size, or nothing does. Of a folder:
    it isn't there, or not all of its members are. The detail has a bit for each member, the lowest of a byte
    first: 1 if it differs or isn't there."""
    SAME_SIZE = 2
    """Its content did not come with it. What lies there has the same size, and the detail is its digest; of a
    file of 8 MiB or more the first 16 bytes of its root in blocks of 1 MiB. Of a folder: something in it
    differs."""
    REFUSED = 3
    """The receiver can't store it, or not as asked. The detail says why, for people."""
    CHANGED = 4
    """It was not there as asked, and is now; of a dry bundle, it would be. The detail is `new`, `instead` (of
    a file where it is a folder, or the reverse) or `attributes`."""


def _pack_outcomes(entries: list[tuple[int, Outcome, bytes]]) -> bytes:
    return b"".join(
        [_OUTCOME.pack(index, outcome, len(detail)) + detail for index, outcome, detail in entries]
    )


def _parse_outcomes(data: bytes) -> list[tuple[int, Outcome, bytes]]:
    entries: list[tuple[int, Outcome, bytes]] = []
    offset = 0
    while offset < len(data):
        if len(data) - offset < _OUTCOME.size:
            raise ValueError(f"{len(data) - offset} bytes are left after the last entry")
        index, outcome, length = _OUTCOME.unpack_from(data, offset)
        offset += _OUTCOME.size + length
        if offset > len(data):
            raise ValueError(f"the detail of entry {index} extends beyond the payload")
        entries.append((index, Outcome(outcome), data[offset - length : offset]))
    return entries


_OUTCOMES: Final = TrailingField(
    "entries",
    _OUTCOME.size,
    limits.MAX_OUTCOMES * (_OUTCOME.size + limits.MAX_DETAIL),
    1,
    _pack_outcomes,
    _parse_outcomes,
)


@frame(0x16, trailing=_OUTCOMES, needs=Capability.BUNDLES)
class Unpacked(Frame):
    """Receiver: (entry, outcome, detail) of entries of a bundle. Those that no UNPACKED names are there."""

    entries: Sequence[tuple[int, Outcome, bytes]]

    def __post_init__(self) -> None:
        _check_range("number of entries", len(self.entries), 1, limits.MAX_OUTCOMES)
        for index, outcome, detail in self.entries:
            _check_range("entry", index, 0, limits.MAX_BUNDLED - 1)
            min_length, max_length = (
                (limits.DIGEST,) * 2 if outcome is Outcome.SAME_SIZE else (0, limits.MAX_DETAIL)
            )
            _check_range("length of the detail", len(detail), min_length, max_length)


@frame(0x11, "16s16sHQQB")
class Opened(Frame):
    """Receiver: the transfer may begin."""

    transfer: bytes
    token: bytes = field(repr=False)
    """The secret that ATTACH has to show."""
    streams: int
    """How many data connections are allowed."""
    have: int = 0
    """How many blocks the HAVE frames list that follow."""
    inventory_pages: int = 0
    """How many pages QUERY could find."""
    baseline_known: bool = False
    """Whether the receiver has the baseline of OPEN."""

    def __post_init__(self) -> None:
        _check_range("streams", self.streams, 1, limits.MAX_STREAMS)
        _check_range("have", self.have, 0, limits.MAX_INDEX)


@frame(0x12, trailing=rows_field("entries", "Q16s"))
class Have(Frame):
    """Receiver: (index, digest) of blocks that are durable from an earlier run."""

    entries: Sequence[tuple[int, bytes]]

    def __post_init__(self) -> None:
        _check_range("number of entries", len(self.entries), 1, limits.MAX_ENTRIES)
        _check_range("index", max(self.entries)[0], 0, limits.MAX_INDEX - 1)


@frame(0x1E, trailing=rows_field("runs", "QQ", 0), needs=Capability.POINTS)
class Changes(Frame):
    """Sender, right behind the OPEN of a disk with a baseline: runs (start, count) of blocks that will come.
    The others are as in the baseline."""

    runs: Sequence[tuple[int, int]]

    def __post_init__(self) -> None:
        _check_range("number of runs", len(self.runs), 0, limits.MAX_ENTRIES)
        _check_runs(*self.runs)


@frame(0x13, "16s16s")
class Attach(Frame):
    """Sender, first on a data connection: joins the transfer as the stream of the frame header."""

    transfer: bytes
    token: bytes = field(repr=False)


@frame(0x14)
class Attached(Frame):
    """Receiver, first on a data connection: the stream may carry blocks."""


@dataclass(frozen=True, kw_only=True, slots=True)
class BlockHeader:
    """Sender: what a BLOCK says before its body."""

    TYPE: ClassVar[int] = 0x20
    index: int
    codec: Codec
    raw_length: int
    """Bytes of the decoded content."""
    digest: bytes
    """Of the decoded content."""

    def __post_init__(self) -> None:
        _check_range("index", self.index, 0, limits.MAX_INDEX - 1)
        _check_range("codec", self.codec, Codec.RAW, Codec.PAGES)
        _check_range("raw_length", self.raw_length, 1, limits.MAX_BLOCK)

    def pack(self) -> bytes:
        return _BLOCK.pack(self.index, self.codec, _RESERVED, self.raw_length, self.digest)

    @classmethod
    def parse(cls, payload: bytes | bytearray | memoryview) -> BlockHeader:
        """Of 32 bytes; `ValueError` if a bound does not hold."""
        index, codec, reserved, raw_length, digest = _BLOCK.unpack(payload)
        if reserved != _RESERVED:
            raise ValueError("the three bytes after codec must be 0")
        return cls(index=index, codec=Codec(codec), raw_length=raw_length, digest=digest)

    def check_body(self, length: int) -> None:
        """Raises `ValueError` unless a body of `length` bytes can belong here: RAW is exactly as long as its
        content, and no other codec is allowed to be longer than RAW."""
        if self.codec is Codec.RAW:
            if length != self.raw_length:
                raise ValueError(f"RAW body has {length} bytes, raw_length is {self.raw_length}")
        elif not 1 <= length <= self.raw_length:
            raise ValueError(f"{self.codec.name} body has {length} bytes, expected 1..{self.raw_length}")


@frame(0x17, "HHBQI", _NAME, needs=Capability.GET)
class Get(Frame):
    """Receiver, first on a connection that it opened: send me this file, as a request to send has it."""

    name: str
    """The file in the folder that the sender serves. Whether it may be read is not decided here."""
    min_streams: int = 1
    max_streams: int = limits.MAX_STREAMS
    level: int = 9
    rate: int = 0
    """Bits per second of all data connections together, 0 for no limit."""
    timeout: int = 60
    """Seconds that may pass without progress."""

    def __post_init__(self) -> None:
        _check_text("name", self.name, limits.MAX_NAME, min_bytes=1)
        _check_range("min_streams", self.min_streams, 1, limits.MAX_STREAMS)
        _check_range("max_streams", self.max_streams, self.min_streams, limits.MAX_STREAMS)
        _check_range("level", self.level, 0, limits.MAX_LEVEL)


@frame(0x19, "16s", needs=Capability.GET)
class Call(Frame):
    """Sender, after GET: open another connection. Receiver, first on that connection: this is it."""

    token: bytes = field(repr=False)
    """The secret by which the sender knows the connection."""


_JSON_BODY: Final = text_field("body", limits.MAX_JSON_BODY, 2)


@dataclass(frozen=True, kw_only=True, slots=True)
class _JsonFrame(Frame):
    body: str
    """A JSON object."""

    def __post_init__(self) -> None:
        _check_text("body", self.body, limits.MAX_JSON_BODY, min_bytes=2)


@frame(0x1C, trailing=_JSON_BODY, needs=Capability.ASK)
class Ask(_JsonFrame):
    """Receiver, first on a connection: a question about what the sender's folder has. See `transport/ask`."""


@frame(0x1D, trailing=_JSON_BODY, needs=Capability.ASK)
class Reply(_JsonFrame):
    """Sender: a part of the answer."""


@frame(0x1F, trailing=_JSON_BODY, needs=Capability.ORIGIN)
class Origin(_JsonFrame):
    """Sender: which version of the file it is, and what it may replace. See `transport/file_version.py`."""


@frame(0x21, "QQ", needs=Capability.SPARSE)
class Zeros(Frame):
    """Sender: `count` blocks from `start` on that are all zero."""

    start: int
    count: int

    def __post_init__(self) -> None:
        _check_runs((self.start, self.count))


@frame(0x15, "Q", needs=Capability.ALLOCATION)
class Allocation(Frame):
    """Sender: how many bytes of the file its file system stores. The rest are holes, which need no room."""

    stored: int

    def __post_init__(self) -> None:
        _check_range("stored", self.stored, 0, limits.MAX_INDEX)


@frame(0x1A, f"{limits.CONTEXT}s", needs=Capability.TRACE)
class Trace(Frame):
    """Sender: the transfer is a part of this trace (W3C Trace Context)."""

    context: bytes
    """The trace's id, that of the sender's span, and flags."""


@frame(0x30, "Q", fingerprints_field("fingerprints", 1), needs=Capability.REFERENCES)
class Query(Frame):
    """Sender: XXH3-64 (seed 0) of each full page of block `index`, in order: which of them are known? 0
    stands for a page that isn't asked for."""

    index: int
    fingerprints: tuple[int, ...]

    def __post_init__(self) -> None:
        _check_range("index", self.index, 0, limits.MAX_INDEX - 1)
        _check_range("number of fingerprints", len(self.fingerprints), 1, limits.MAX_FINGERPRINTS)


@frame(0x32, f"Q{GROUP_BITMAP_BYTES}s", fingerprints_field("fingerprints"), needs=Capability.POINTS)
class Review(Frame):
    """Sender: QUERY for some pages of a block; the others are as in the baseline. Bit i of `groups` is for
    pages 16 i to 16 i + 15; `fingerprints` are those of the groups whose bit is set."""

    index: int
    groups: int
    fingerprints: tuple[int, ...]

    def __post_init__(self) -> None:
        _check_range("index", self.index, 0, limits.MAX_INDEX - 1)
        max_count = self.groups.bit_count() * limits.GROUP_PAGES
        _check_range(
            "number of fingerprints",
            len(self.fingerprints),
            max(0, max_count - limits.GROUP_PAGES + 1),
            max_count,
        )

    @classmethod
    def from_query(cls, query: Query) -> Review:
        """A question without the groups of which it asks nothing."""
        groups = 0
        fingerprints: list[int] = []
        for number, first in enumerate(range(0, len(query.fingerprints), limits.GROUP_PAGES)):
            if any(group := query.fingerprints[first : first + limits.GROUP_PAGES]):
                groups |= 1 << number
                fingerprints += group
        return cls(index=query.index, groups=groups, fingerprints=tuple(fingerprints))

    def to_query(self) -> Query:
        """With zeros for the pages that are not asked for."""
        fingerprints: list[int] = []
        offset = 0
        for number in range(max(1, self.groups.bit_length())):
            if self.groups >> number & 1:
                fingerprints += self.fingerprints[offset : offset + limits.GROUP_PAGES]
                offset += limits.GROUP_PAGES
            else:
                fingerprints += [0] * limits.GROUP_PAGES
        return Query(index=self.index, fingerprints=tuple(fingerprints))


@frame(0x31, "Q", TrailingField("known", 1, limits.MAX_FINGERPRINTS // 8), needs=Capability.REFERENCES)
class Answer(Frame):
    """Receiver: bit i of `known` (byte i // 8, value 1 << i % 8) is set if page i of the QUERY is known."""

    index: int
    known: bytes

    def __post_init__(self) -> None:
        _check_range("index", self.index, 0, limits.MAX_INDEX - 1)
        _check_range("length of known", len(self.known), 1, limits.MAX_FINGERPRINTS // 8)


@frame(0x40, trailing=rows_field("runs", "QQ"))
class Durable(Frame):
    """Receiver: runs (start, count) of blocks that are on disk."""

    runs: Sequence[tuple[int, int]]

    def __post_init__(self) -> None:
        _check_range("number of runs", len(self.runs), 1, limits.MAX_ENTRIES)
        _check_runs(*self.runs)


@frame(0x41, "QB", reason=ResendReason)
class Resend(Frame):
    """Receiver: send this block again, without references."""

    index: int
    reason: ResendReason

    def __post_init__(self) -> None:
        _check_range("index", self.index, 0, limits.MAX_INDEX - 1)


@frame(0x42, "IIIQ")
class Report(Frame):
    """Receiver: what it spent its time on since the last report, in microseconds."""

    disk_sink: int
    """Writing and syncing."""
    decode: int
    idle: int
    """Neither."""
    stored: int
    """Bytes of the file that are durable."""


@frame(0x50, "32s")
class Finish(Frame):
    """Sender: all blocks were sent; this is the root they must give."""

    root: bytes


@frame(0x51, "32s")
class Finished(Frame):
    """Receiver: the file with this root is in place under its name."""

    root: bytes


@frame(0x52)
class Cancel(Frame):
    """Both: somebody wants the transfer to end."""


@frame(0x53)
class Drain(Frame):
    """Receiver: begin nothing new here and come back later."""
