"""The body of a PAGES block: operations that say where each page comes from, and the pages that come along.

Pure. The body begins with `Literals`, `before` and `after` as in `PageBody`, a 0 (all u8), and the length of
the operations (u32). Then come the operations, the literal pages, and the rest of the block after its last
full page, which is never referred to.

An operation is a byte: its number in the low three bits, a value in the high five. 31 goes on: 31 plus a
number in groups of seven bits, the lowest first, the high bit set on all but the last. The value is the count
of pages less one. That of SEEK is the distance d as 2d, or as -2d - 1 below 0.

The *cursor* is a page of the baseline. It begins at the number that the block's first page has in the file,
and moves on by each page that an operation gives. So pages that have not moved need no SEEK, and a literal
page has at the cursor the page that it most likely replaces.

The *shadow* is those pages of all literals, joined where they touch or overlap. With it as their prefix,
literals cost what was changed in them, not their size.

BASELINE and a shadow need a receiver that knows the baseline, KNOWN one that has answered for this block.
What it can't use it asks for again, without references.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import IntEnum
from typing import Final

from dwcp_runtime.encoding.encoded import CorruptDataError
from dwcp_runtime.encoding.pages import PAGE, merge_ranges


class Operation(IntEnum):
    """Where pages come from. Each operation that gives pages moves the cursor in the baseline by as many."""

    LITERAL = 0
    """They come along."""
    BASELINE = 1
    """Those of the baseline from the cursor on."""
    KNOWN = 2
    """Those in these places of the block that the receiver said it knows."""
    ZERO = 3
    SEEK = 4
    """No pages: the cursor moves."""


class Literals(IntEnum):
    RAW = 0
    ZSTD = 1
    SHADOW = 2
    """One zstd frame whose prefix is the shadow: what the baseline has in their place."""


MAX_OPERATIONS: Final = 8192
"""Most operations of a block: two for each page of the largest one, with as many seeks."""

_SHADOW_MARGIN_BYTES = 1 << 20

_HEADER = struct.Struct(">BBBBI")

_LONG_VALUE = 31
"""The value in an operation's first byte that says that more bytes follow."""

_MAX_CURSOR = 1 << 40


@dataclass(frozen=True, kw_only=True, slots=True)
class Step:
    operation: Operation
    """Never SEEK."""
    count: int
    cursor: int
    """The page of the baseline that stands where the first of them does: the one after the last that was
    taken from there, unless a SEEK came between."""


@dataclass(frozen=True, kw_only=True)
class PageBody:
    steps: Sequence[Step]
    """They give the full pages of the block in order."""
    literals: Literals
    before: int
    """Pages by which a shadow begins before its literals."""
    after: int
    """Pages by which a shadow ends behind its literals."""
    content: bytes | memoryview
    """The literal pages, then the rest of the block after its last full page."""


def pack(steps: Iterable[Step], first: int, literals: Literals, before: int, after: int) -> bytes:
    """Everything of a body before its literals. `first` is the number of the block's first page in
    the file."""
    operations = bytearray()
    cursor = first
    for step in steps:
        if step.cursor != cursor:
            distance = step.cursor - cursor
            _write_operation(operations, Operation.SEEK, distance * 2 if distance >= 0 else -distance * 2 - 1)
        _write_operation(operations, step.operation, step.count - 1)
        cursor = step.cursor + step.count
    return _HEADER.pack(literals, before, after, 0, len(operations)) + operations


def unpack(body: memoryview, raw_length: int, first: int) -> PageBody:
    """DamagedError unless the steps give exactly the full pages of the block."""
    if len(body) < _HEADER.size:
        raise CorruptDataError(f"the body is too short for page operations ({len(body)} bytes)")
    literals, before, after, reserved, length = _HEADER.unpack_from(body)
    if literals > Literals.SHADOW or reserved:
        raise CorruptDataError(f"unknown literal encoding {literals} (reserved byte {reserved})")
    end = _HEADER.size + length
    if end > len(body):
        raise CorruptDataError(f"{length} bytes of operations do not fit in a body of {len(body)} bytes")
    steps: list[Step] = []
    cursor = first
    remaining = raw_length // PAGE
    position = _HEADER.size
    operation_count = 0
    while position < end:
        kind, value, position = _read_operation(body, position, end)
        operation_count += 1
        if operation_count > MAX_OPERATIONS:
            raise CorruptDataError(f"more than {MAX_OPERATIONS} operations")
        if kind == Operation.SEEK:
            cursor += -(value + 1) // 2 if value & 1 else value // 2
            if not 0 <= cursor <= _MAX_CURSOR:
                raise CorruptDataError(f"the seek to page {cursor} is out of range")
            continue
        if kind > Operation.SEEK:
            raise CorruptDataError(f"operation {kind} is unknown")
        count = value + 1
        if count > remaining:
            raise CorruptDataError(
                f"an operation covers {count} pages, but only {remaining} are left in the block"
            )
        steps.append(Step(operation=Operation(kind), count=count, cursor=cursor))
        cursor += count
        remaining -= count
    if remaining:
        raise CorruptDataError(f"the operations leave {remaining} pages of the block undefined")
    return PageBody(steps=steps, literals=Literals(literals), before=before, after=after, content=body[end:])


def shadow_limit(raw_length: int) -> int:
    """So that a body of a few bytes can't make the receiver read for long."""
    return 2 * raw_length + _SHADOW_MARGIN_BYTES


def shadow(steps: Iterable[Step], before: int, after: int, size: int, limit: int) -> list[tuple[int, int]]:
    """Where the literals lie in the baseline if nothing moved, from `before` pages less to `after` more:
    `(offset, length)` in bytes, ascending and apart. Together they are the prefix of the literals.
    DamagedError when they exceed `limit` bytes."""
    extents = sorted(
        (max(0, step.cursor - before) * PAGE, min(size, (step.cursor + step.count + after) * PAGE))
        for step in steps
        if step.operation is Operation.LITERAL
    )
    ranges = merge_ranges((start, end) for start, end in extents if start < end)
    total = sum(end - start for start, end in ranges)
    if total > limit:
        raise CorruptDataError(f"the shadow has {total} bytes; at most {limit} are allowed")
    return [(start, end - start) for start, end in ranges]


def _write_operation(operations: bytearray, kind: Operation, value: int) -> None:
    if value < _LONG_VALUE:
        operations.append(value << 3 | kind)
        return
    operations.append(_LONG_VALUE << 3 | kind)
    value -= _LONG_VALUE
    while value > 0x7F:
        operations.append(value & 0x7F | 0x80)
        value >>= 7
    operations.append(value)


def _read_operation(body: memoryview, position: int, end: int) -> tuple[int, int, int]:
    kind, value = body[position] & 7, body[position] >> 3
    position += 1
    if value < _LONG_VALUE:
        return kind, value, position
    for shift in range(0, 49, 7):
        if position >= end:
            raise CorruptDataError("the last operation is truncated")
        byte = body[position]
        position += 1
        value += (byte & 0x7F) << shift
        if byte < 0x80:
            return kind, value, position
    raise CorruptDataError("a number is longer than 49 bits")
