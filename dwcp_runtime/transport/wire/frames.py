"""The frames of DWCP version 1, as dataclasses that declare their wire layout.

Constructing a frame validates the bounds that its layout does not enforce. A violation raises `ValueError`,
which the decoder reports as `malformed`. Integers are unsigned, indexes count blocks, and sizes are in bytes.

Each frame's docstring starts with the side that sends it. `transport/README.md` defines the order
of the frames.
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
    BLOCK_TYPE,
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
    """Either side: offers capabilities and limits. The lower of the two peers' limits applies."""

    capabilities: int
    """`Capability` bits, possibly including some from later versions."""
    max_block: int
    max_streams: int
    agent: str = ""
    """The name of the program."""

    def __post_init__(self) -> None:
        _check_block_size("max_block", self.max_block, 2**31)
        _check_range("max_streams", self.max_streams, 1, 2**16 - 1)
        _check_text("agent", self.agent, limits.MAX_AGENT)
        if not self.agent.isprintable():
            raise ValueError("agent contains control characters; only printable characters are allowed")


@frame(0x02, "HB", text_field("message", limits.MAX_MESSAGE))
class Error(Frame):
    """Either side: gives the reason for closing the connection."""

    code: int
    """An `ErrorCode`, or a code from a later version."""
    retryable: bool
    message: str = ""

    def __post_init__(self) -> None:
        _check_range("code", self.code, 1, 2**16 - 1)
        _check_text("message", self.message, limits.MAX_MESSAGE)

    @classmethod
    def from_error(cls, error: DwcpError) -> Error:
        """Return the frame that reports `error`. A long message is truncated at a character boundary."""
        message = error.message.encode("utf-8", "replace")[: limits.MAX_MESSAGE].decode("utf-8", "ignore")
        return cls(code=error.code, retryable=error.retryable, message=message)

    def to_error(self) -> DwcpError:
        """Return the exception to raise.

        An unknown code becomes `internal`, and control characters become `?`.
        """
        message = "".join(character if character.isprintable() else "?" for character in self.message)
        try:
            code = ErrorCode(self.code)
        except ValueError:
            code = ErrorCode.INTERNAL
            message = f"unknown code {self.code}: {message}"
        return DwcpError(code, message, retryable=self.retryable, from_peer=True)


@frame(0x03, "Q")
class Ping(Frame):
    """Either side: requests a PONG with the same nonce."""

    nonce: int


@frame(0x04, "Q")
class Pong(Frame):
    """Either side: echoes the nonce of a PING."""

    nonce: int


_OPEN: Final = "16sQIH32s"
_NAME: Final = text_field("name", limits.MAX_NAME, 1)


@frame(0x10, _OPEN, _NAME)
class Open(Frame):
    """Sender: starts or resumes the transfer of a file."""

    transfer: bytes
    size: int
    block_size: int
    mode: int
    """Permission bits."""
    name: str
    """The destination name. The receiver validates it separately, in `target_name`."""
    baseline: bytes | None = None
    """The root digest of a file that the receiver may already have, and that blocks can refer to."""

    def __post_init__(self) -> None:
        _check_range("size", self.size, 0, limits.MAX_INDEX)
        _check_block_size("block_size", self.block_size, limits.MAX_BLOCK)
        _check_range("mode", self.mode, 0, limits.MAX_MODE)
        _check_text("name", self.name, limits.MAX_NAME, min_bytes=1)


@frame(0x18, _OPEN, _NAME, needs=Capability.BUNDLES)
class Unpack(Open):
    """Sender: like OPEN, for a bundle. `name` only identifies the bundle; its files have their own names."""


class StoreFlags(IntFlag):
    """Options for how the receiver stores a file."""

    UNKNOWN_SIZE = 1
    """The size is not known yet. The `size` field is an upper bound, and ENDS gives the actual size."""
    IN_PLACE = 2
    """Overwrite an existing file block by block, so that no space is needed for a second copy."""
    PREALLOCATE = 4
    """Allocate disk space for the whole file, including zeros."""


NO_STORE_FLAGS: Final = StoreFlags(0)
_ALL_STORE_FLAGS: Final = StoreFlags.UNKNOWN_SIZE | StoreFlags.IN_PLACE | StoreFlags.PREALLOCATE


@frame(0x1B, "H" + _OPEN, _NAME, needs=Capability.PUT, store_flags=StoreFlags)
class Put(Open):
    """Sender: like OPEN, with storage options."""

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
    """Sender: gives the actual size of a file that was opened with `UNKNOWN_SIZE`."""

    size: int

    def __post_init__(self) -> None:
        _check_range("size", self.size, 0, limits.MAX_INDEX)


class Outcome(IntEnum):
    """The result for a bundle entry that the receiver did not simply store or already have."""

    MISSING = 1
    """The entry had no content, and the receiver's file is missing or has a different size.

    For a directory: it is missing, or some of its members are. The detail then has one bit per member, least
    significant bit first, which is 1 if the member differs or is missing.
    """
    SAME_SIZE = 2
    """The entry had no content, and the receiver's file has the same size.

    The detail is that file's digest or, from 8 MiB upward, the first 16 bytes of its root digest with 1 MiB
    blocks. For a directory: something in it differs.
    """
    REFUSED = 3
    """The receiver cannot store the entry, or not as requested. The detail is a human-readable reason."""
    CHANGED = 4
    """The receiver changed the entry, or would have in a dry run.

    The detail is `new`, `instead` (a directory replaced a file, or the reverse) or `attributes`.
    """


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
    """Receiver: reports (entry index, outcome, detail) for bundle entries. All others are in place."""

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
    """Receiver: accepts the transfer."""

    transfer: bytes
    token: bytes = field(repr=False)
    """The secret that ATTACH must present."""
    streams: int
    """The number of data connections allowed."""
    have: int = 0
    """The number of blocks that the following HAVE and HAVE_ZEROS frames list."""
    inventory_pages: int = 0
    """The number of pages that a QUERY can match."""
    baseline_known: bool = False
    """Whether the receiver has the baseline that OPEN named."""

    def __post_init__(self) -> None:
        _check_range("streams", self.streams, 1, limits.MAX_STREAMS)
        _check_range("have", self.have, 0, limits.MAX_INDEX)


@frame(0x12, trailing=rows_field("entries", "Q16s"))
class Have(Frame):
    """Receiver: lists (index, digest) of the blocks that are already durable from an earlier attempt."""

    entries: Sequence[tuple[int, bytes]]

    def __post_init__(self) -> None:
        _check_range("number of entries", len(self.entries), 1, limits.MAX_ENTRIES)
        _check_range("index", max(self.entries)[0], 0, limits.MAX_INDEX - 1)


@frame(0x43, trailing=rows_field("runs", "QQ"), needs=Capability.ZERO_RUNS)
class HaveZeros(Frame):
    """Receiver: like HAVE, for runs (start, count) of full-sized blocks that are all zeros."""

    runs: Sequence[tuple[int, int]]

    def __post_init__(self) -> None:
        _check_range("number of runs", len(self.runs), 1, limits.MAX_ENTRIES)
        _check_runs(*self.runs)


@frame(0x1E, trailing=rows_field("runs", "QQ", 0), needs=Capability.POINTS)
class Changes(Frame):
    """Sender: lists the runs (start, count) of blocks that will be sent; all others match the baseline.

    It immediately follows the OPEN of a VM disk that has a baseline.
    """

    runs: Sequence[tuple[int, int]]

    def __post_init__(self) -> None:
        _check_range("number of runs", len(self.runs), 0, limits.MAX_ENTRIES)
        _check_runs(*self.runs)


@frame(0x13, "16s16s")
class Attach(Frame):
    """Sender: the first frame on a data connection. Joins a transfer as the stream in the frame header."""

    transfer: bytes
    token: bytes = field(repr=False)


@frame(0x14)
class Attached(Frame):
    """Receiver: the first frame on a data connection. Confirms that the stream may carry blocks."""


@dataclass(frozen=True, kw_only=True, slots=True)
class BlockHeader:
    """Sender: the fields of a BLOCK that precede its body."""

    TYPE: ClassVar[int] = BLOCK_TYPE
    index: int
    codec: Codec
    raw_length: int
    """The size of the decoded content."""
    digest: bytes
    """The digest of the decoded content."""

    def __post_init__(self) -> None:
        _check_range("index", self.index, 0, limits.MAX_INDEX - 1)
        _check_range("codec", self.codec, Codec.RAW, Codec.PAGES)
        _check_range("raw_length", self.raw_length, 1, limits.MAX_BLOCK)

    def pack(self) -> bytes:
        return _BLOCK.pack(self.index, self.codec, _RESERVED, self.raw_length, self.digest)

    @classmethod
    def parse(cls, payload: bytes | bytearray | memoryview) -> BlockHeader:
        """Parse the 32-byte header. Raise `ValueError` if a field is out of range."""
        index, codec, reserved, raw_length, digest = _BLOCK.unpack(payload)
        if reserved != _RESERVED:
            raise ValueError("the three bytes after codec must be 0")
        return cls(index=index, codec=Codec(codec), raw_length=raw_length, digest=digest)

    def check_body(self, length: int) -> None:
        """Raise `ValueError` unless `length` is a valid body size for this block.

        A RAW body is exactly as long as its content, and no other codec may produce a longer one.
        """
        if self.codec is Codec.RAW:
            if length != self.raw_length:
                raise ValueError(f"RAW body has {length} bytes, raw_length is {self.raw_length}")
        elif not 1 <= length <= self.raw_length:
            raise ValueError(f"{self.codec.name} body has {length} bytes, expected 1..{self.raw_length}")


@frame(0x17, "HHBQI", _NAME, needs=Capability.GET)
class Get(Frame):
    """Receiver: the first frame on a connection that it opened.

    Requests a file, with the options for sending it.
    """

    name: str
    """The file's name in the directory that the sender serves. The sender checks access separately."""
    min_streams: int = 1
    max_streams: int = limits.MAX_STREAMS
    level: int = 9
    rate: int = 0
    """The limit in bits per second for all data connections together, or 0 for no limit."""
    timeout: int = 60
    """Give up after this many seconds without progress."""

    def __post_init__(self) -> None:
        _check_text("name", self.name, limits.MAX_NAME, min_bytes=1)
        _check_range("min_streams", self.min_streams, 1, limits.MAX_STREAMS)
        _check_range("max_streams", self.max_streams, self.min_streams, limits.MAX_STREAMS)
        _check_range("level", self.level, 0, limits.MAX_LEVEL)


@frame(0x19, "16s", needs=Capability.GET)
class Call(Frame):
    """Sender, after GET: requests another connection. Receiver: the first frame on that new connection."""

    token: bytes = field(repr=False)
    """The secret by which the sender recognizes the connection."""


_JSON_BODY: Final = text_field("body", limits.MAX_JSON_BODY, 2)


@dataclass(frozen=True, kw_only=True, slots=True)
class _JsonFrame(Frame):
    body: str
    """A JSON object."""

    def __post_init__(self) -> None:
        _check_text("body", self.body, limits.MAX_JSON_BODY, min_bytes=2)


@frame(0x1C, trailing=_JSON_BODY, needs=Capability.ASK)
class Ask(_JsonFrame):
    """Receiver: the first frame on a connection.

    Requests an operation on the sender's directory, such as a listing.

    See dwcp_runtime/transport/query.
    """


@frame(0x1D, trailing=_JSON_BODY, needs=Capability.ASK)
class Reply(_JsonFrame):
    """Sender: one part of the response to ASK."""


@frame(0x1F, trailing=_JSON_BODY, needs=Capability.ORIGIN)
class Origin(_JsonFrame):
    """Sender: states the file's version and what it may replace. See `transport/file_version.py`."""


@frame(0x21, "QQ", needs=Capability.SPARSE)
class Zeros(Frame):
    """Sender: reports that `count` blocks from index `start` are all zeros."""

    start: int
    count: int

    def __post_init__(self) -> None:
        _check_runs((self.start, self.count))


@frame(0x15, "Q", needs=Capability.ALLOCATION)
class Allocation(Frame):
    """Sender: announces how many bytes the file occupies on disk. The rest is holes, which need no space."""

    stored: int

    def __post_init__(self) -> None:
        _check_range("stored", self.stored, 0, limits.MAX_INDEX)


@frame(0x1A, f"{limits.CONTEXT}s", needs=Capability.TRACE)
class Trace(Frame):
    """Sender: links the transfer to a trace (W3C Trace Context)."""

    context: bytes
    """The trace ID, the ID of the sender's span, and the trace flags."""


@frame(0x30, "Q", fingerprints_field("fingerprints", 1), needs=Capability.REFERENCES)
class Query(Frame):
    """Sender: asks which pages of block `index` the receiver already has.

    `fingerprints` holds the XXH3-64 (seed 0) of each full page in order, or 0 for a page that is not queried.
    """

    index: int
    fingerprints: tuple[int, ...]

    def __post_init__(self) -> None:
        _check_range("index", self.index, 0, limits.MAX_INDEX - 1)
        _check_range("number of fingerprints", len(self.fingerprints), 1, limits.MAX_FINGERPRINTS)


@frame(0x32, f"Q{GROUP_BITMAP_BYTES}s", fingerprints_field("fingerprints"), needs=Capability.POINTS)
class Review(Frame):
    """Sender: like QUERY, but omits the groups of pages that match the baseline.

    Bit i of `groups` stands for pages 16i to 16i + 15. `fingerprints` covers only the groups whose bit is
    set.
    """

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
        """Return `query` without the groups in which no page is queried."""
        groups = 0
        fingerprints: list[int] = []
        for number, first in enumerate(range(0, len(query.fingerprints), limits.GROUP_PAGES)):
            if any(group := query.fingerprints[first : first + limits.GROUP_PAGES]):
                groups |= 1 << number
                fingerprints += group
        return cls(index=query.index, groups=groups, fingerprints=tuple(fingerprints))

    def to_query(self) -> Query:
        """Return the equivalent QUERY, with zeros for the omitted pages."""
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
    """Receiver: answers QUERY. Bit i of `known` (byte i // 8, mask 1 << i % 8) is set if it has page i."""

    index: int
    known: bytes

    def __post_init__(self) -> None:
        _check_range("index", self.index, 0, limits.MAX_INDEX - 1)
        _check_range("length of known", len(self.known), 1, limits.MAX_FINGERPRINTS // 8)


@frame(0x40, trailing=rows_field("runs", "QQ"))
class Durable(Frame):
    """Receiver: confirms the runs (start, count) of blocks that are synced to disk."""

    runs: Sequence[tuple[int, int]]

    def __post_init__(self) -> None:
        _check_range("number of runs", len(self.runs), 1, limits.MAX_ENTRIES)
        _check_runs(*self.runs)


@frame(0x41, "QB", reason=ResendReason)
class Resend(Frame):
    """Receiver: requests a block again, without references."""

    index: int
    reason: ResendReason

    def __post_init__(self) -> None:
        _check_range("index", self.index, 0, limits.MAX_INDEX - 1)


@frame(0x42, "IIIQ")
class Report(Frame):
    """Receiver: reports how it spent the time since the last report, in microseconds."""

    disk_sink: int
    """Time spent writing and syncing."""
    decode: int
    idle: int
    """Time spent neither on the disk nor on decoding."""
    stored: int
    """Bytes of the file that are durable."""


@frame(0x44, "I", needs=Capability.STALLS)
class Stalled(Frame):
    """Receiver: reports for how long its volume has been silent while the request made no progress."""

    seconds: int


@frame(0x50, "32s")
class Finish(Frame):
    """Sender: all blocks have been sent, and must produce this root digest."""

    root: bytes


@frame(0x51, "32s")
class Finished(Frame):
    """Receiver: confirms that the file with this root digest is stored under its final name."""

    root: bytes


@frame(0x52)
class Cancel(Frame):
    """Either side: aborts the transfer at a user's request."""


@frame(0x53)
class Drain(Frame):
    """Receiver: it is shutting down, so the sender should retry later."""
