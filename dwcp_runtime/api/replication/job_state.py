"""An order to copy an image, as consensus keeps it, and what is done for it next. Pure."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime, timedelta
from enum import Enum
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from dwcp_runtime.api.http.bodies import to_json
from dwcp_runtime.api.models.images import Order, Replication
from dwcp_runtime.process.clocks import DIFFER_SECONDS
from dwcp_runtime.transport.wire.errors import RETRYABLE

ENDED: Final = frozenset({"done", "failed", "cancelled"})
LASTS: Final = timedelta(days=1)
"""How long an order is tried when it says nothing."""

AGAIN: Final = timedelta(seconds=10)
"""After a try that failed. The store itself tries for a minute."""

MOST_OF_A_REGION: Final = 16
"""Copies to one region at a time: one that is away keeps no place of the others."""

_CUT: Final = "shutdown"
"""The code of a transfer that the store's next process goes on with."""

_RETRIED: Final = frozenset(code.label for code in RETRYABLE)


class KeptReplication(Struct, frozen=True, kw_only=True):
    id: str
    order: Order
    by: str
    """The name of the token that ordered."""
    ordered: datetime
    until: datetime
    """No try begins after it."""
    replaces: str | None = None
    """What the copy may take the place of, if the client said that."""
    once: str | None = None
    """The key that keeps its `Idempotency-Key`."""
    schedule: str | None = None
    trace: str | None = None
    tries: int = 0
    trying: bool = False
    """Whether the store may have the newest try."""
    again: datetime | None = None
    """No try begins before it."""
    cancelled: bool = False
    error: str | None = None
    code: str | None = None
    ended: Replication | None = None

    @property
    def first(self) -> KeptReplication:
        """As it was when it was given."""
        return KeptReplication(
            id=self.id, order=self.order, by=self.by, ordered=self.ordered, until=self.until
        )

    @property
    def transfer(self) -> str:
        """The id of the newest try at the store."""
        return f"{self.id}-{self.tries}"

    @property
    def target(self) -> tuple[str, str]:
        """Region and name of the copy."""
        return self.order.region, self.order.name or self.order.image


def digest(order: Order, replaces: str | None) -> str:
    """Tells whether two orders say the same."""
    return hashlib.sha256(to_json(order) + (replaces or "").encode()).hexdigest()


def of_transfer(id: str) -> str:
    """The order that the store's transfer belongs to; its own id for one that was not ordered here."""
    return id.partition("-")[0]


def replication(kept: KeptReplication, newest: Replication | None = None) -> Replication:
    """The copy as clients see it. `newest` is what the store tells of its newest try."""
    found = kept.ended or _open(kept, newest)
    if kept.ended is None and found.state in ENDED:
        # It is over when the place is free for the next order.
        return replace(found, state="running", error=None, code=None, ended=None)
    return found


def _open(kept: KeptReplication, newest: Replication | None) -> Replication:
    region, name = kept.target
    if newest is None or not kept.trying:
        newest = Replication(
            id=kept.id,
            name=name,
            region=region,
            direction="out",
            state="connecting",
            error=kept.error,
            code=kept.code,
        )
    return replace(
        newest,
        id=kept.id,
        region=region,
        state="connecting" if _goes_on(kept, newest) else newest.state,
        image=kept.order.image,
        baseline=kept.order.baseline,
        ordered=kept.ordered,
        until=kept.until,
    )


def _goes_on(kept: KeptReplication, newest: Replication) -> bool:
    """Whether the order is open though its try has ended."""
    if newest.code == _CUT:
        return True
    return newest.state == "failed" and newest.code in _RETRIED and not kept.cancelled


def redated(kept: KeptReplication, now: datetime) -> KeptReplication:
    """The order as if it were given now, where a clock that was ahead has dated it."""
    ahead = kept.ordered - now
    if ahead <= timedelta(seconds=DIFFER_SECONDS):
        return kept
    return replace(kept, ordered=now, until=kept.order.until or kept.until - ahead, again=None)


class Step(Enum):
    START = "the newest try, which may be there"
    CANCEL = "the end of the newest try, which may never have begun"


def new_tries(orders: Iterable[KeptReplication], now: datetime) -> Iterator[KeptReplication]:
    """The orders whose next try begins now, as they are to be written before: the oldest first."""
    orders = sorted(orders, key=lambda kept: kept.ordered)
    running = Counter(kept.order.region for kept in orders if kept.trying)
    for kept in orders:
        waits = now >= kept.until or (kept.again is not None and now < kept.again)
        if kept.trying or kept.cancelled or waits or running[kept.order.region] >= MOST_OF_A_REGION:
            continue
        running[kept.order.region] += 1
        yield replace(kept, tries=kept.tries + 1, trying=True, again=None)


def next_step(kept: KeptReplication, newest: Replication | None) -> Step | None:
    """What the store is asked for an order that it may have."""
    if newest is not None and newest.state in ENDED:
        return None
    if kept.cancelled:
        return Step.CANCEL
    return Step.START if newest is None else None


def advanced(kept: KeptReplication, newest: Replication | None, now: datetime) -> KeptReplication:
    """The order as it is to be written after what the store said, or the same one. `ended` is set when
    nothing more is done for it."""
    if not kept.trying:
        if kept.cancelled:
            return _over(kept, "cancelled", "cancelled", "cancelled", now)
        if now >= kept.until:
            why = kept.error or "the transfer could not start"
            over = f"{why}; the deadline passed at {kept.until.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"
            return _over(kept, "failed", over, "deadline", now)
        return kept
    if newest is None or newest.state not in ENDED or newest.code == _CUT:
        return kept
    if _goes_on(kept, newest):
        return replace(kept, trying=False, again=now + AGAIN, error=newest.error, code=newest.code)
    return replace(kept, ended=replace(_open(kept, newest), ended=now))


def refused(kept: KeptReplication, error: str, now: datetime) -> KeptReplication:
    """The order after the store has said that it can't be done."""
    return _over(kept, "failed", error, "refused", now)


def _over(kept: KeptReplication, state: str, error: str, code: str, now: datetime) -> KeptReplication:
    last = replication(replace(kept, trying=False))
    return replace(kept, ended=replace(last, state=state, error=error, code=code, ended=now))


def failing(orders: Iterable[KeptReplication]) -> list[KeptReplication]:
    """Those whose last try failed, the newest of each place or schedule: what was ordered again since doesn't
    count."""
    newest = {kept.schedule or kept.target: kept for kept in sorted(orders, key=lambda kept: kept.ordered)}
    return [
        kept
        for kept in newest.values()
        if (kept.error is not None if kept.ended is None else kept.ended.state == "failed")
    ]


def problems(orders: Iterable[KeptReplication]) -> Iterator[str]:
    """A sentence for each region that copies don't reach."""
    by_region: dict[str, list[str]] = {}
    for kept in failing(orders):
        error = replication(kept).error or "unknown reason"
        by_region.setdefault(kept.order.region, []).append(error)
    for region, errors in sorted(by_region.items()):
        copies = (
            "1 replication job is failing"
            if len(errors) == 1
            else f"{len(errors)} replication jobs are failing"
        )
        yield f"{copies} for destination {region}: {errors[-1]}"
