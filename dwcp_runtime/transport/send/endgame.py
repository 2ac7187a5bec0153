"""The end of a transfer: which streams still take a block, and whose blocks are sent again by others. Pure.

A stream that loss has slowed down can need seconds for a block that its neighbours send in a tenth of one.
While there are many blocks that costs nothing; the last ones decide when the whole file is there.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

SLACK_SECONDS: Final = 0.25
"""Seconds by which a stream may be later than the others: what is known of it can be as old as that."""

TOLERANCE_FACTOR: Final = 1.25
"""A stream may take this many times as long as the others, since rates vary."""

MIN_SPEEDUP_FACTOR: Final = 2.0
"""A block is sent twice if it comes so many times faster by an idle stream."""


@dataclass(frozen=True, kw_only=True)
class StreamLoad:
    """What one stream still has to carry."""

    stream: int
    waiting: float
    """Bytes that it took and that the peer's kernel has not acknowledged."""
    rate: float
    """Bytes per second while it had something to send; 0 where that is not known yet."""

    def seconds_to_deliver(self, extra_bytes: float = 0.0) -> float:
        """Seconds until `more` bytes would be there too; none for a stream of which nothing is known."""
        return (self.waiting + extra_bytes) / self.rate if self.rate > 0 else 0.0


def streams_to_hold(loads: Sequence[StreamLoad], *, untaken: float, block: int) -> frozenset[int]:
    """Streams that would still be busy with another block when the others have sent all: `left` bytes that no
    stream has taken, and what they have taken. Never all of them."""
    rate = sum(load.rate for load in loads)
    if rate <= 0:
        return frozenset()
    end = (untaken + sum(load.waiting for load in loads)) / rate * TOLERANCE_FACTOR + SLACK_SECONDS
    soonest = min(load.seconds_to_deliver(block) for load in loads)
    return frozenset(load.stream for load in loads if load.seconds_to_deliver(block) > max(end, soonest))


def streams_to_duplicate(loads: Sequence[StreamLoad], *, block: int) -> frozenset[int]:
    """With nothing left to take: streams whose blocks would be there sooner if idle ones sent them again.

    An idle stream of which nothing is known counts as fast: a short transfer ends before any rate was seen.
    """
    idle = [load for load in loads if load.waiting <= 0]
    if not idle:
        return frozenset()
    resend_seconds = min(block / load.rate if load.rate > 0 else 0.0 for load in idle)
    return frozenset(
        load.stream
        for load in loads
        if load.waiting > 0
        and load.seconds_to_deliver() > MIN_SPEEDUP_FACTOR * resend_seconds + SLACK_SECONDS
    )
