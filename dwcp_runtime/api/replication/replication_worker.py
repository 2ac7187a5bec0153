"""Does the orders that are kept. Of all API servers of a region one does it at a time, and the next goes on
where it stopped.

A try is written down before the store is asked for it, under an id that the store begins once. So whoever
comes next may ask again, and one that was paused meanwhile does no harm: what it writes needs its own token.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from http import HTTPStatus
from secrets import token_hex
from typing import Final

from charts_py.contract.access import http_paths
from dwcp_runtime.api.http.bodies import to_json
from dwcp_runtime.api.models.images import Replication, StoredTransfers, for_the_store
from dwcp_runtime.api.replica_store import Store, below
from dwcp_runtime.api.replication import job_state, schedules
from dwcp_runtime.api.replication.job_state import KeptReplication, Step, advanced
from dwcp_runtime.api.replication.job_store import (
    ENDED,
    OPEN,
    PREFIX,
    SCHEDULES,
    ReplicationStore,
    opening,
    readable,
    target,
)
from dwcp_runtime.api.replication.schedules import KeptSchedule
from dwcp_runtime.consensus_client import ABSENT, ConflictError, ConsensusError, Delete, Lease, Put
from dwcp_runtime.process import logs, traces
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.http_error import HttpError

LEADER: Final = f"{PREFIX}orders/leader"

TURN_SECONDS: Final = 1.0
"""Between two looks at the open orders."""

CLEAN_SECONDS: Final = 30.0
"""Between two looks at those that have ended, too."""

KEPT_FOR: Final = timedelta(days=1)
"""How long an ended order is known."""

_log = logs.logger("orders")


class ReplicationWorker:
    """`name` tells people which server it is. `failing` is told how many orders fail. `clocks` hears what
    `orders` and `store` are told."""

    def __init__(
        self,
        orders: ReplicationStore,
        store: Store,
        clocks: Clocks,
        *,
        name: str,
        failing: Callable[[int], None] = lambda _: None,
        turn_seconds: float = TURN_SECONDS,
    ) -> None:
        self._failing = failing
        self._orders = orders
        self._store = store
        self._name = name
        self._turn_seconds = turn_seconds
        self._clean_at = 0.0
        self._clocks = clocks
        self._wrong_clocks: list[str] = []

    async def run(self) -> None:
        while True:
            try:
                async with await self._orders.client().lease() as lease:
                    await self._lead(lease, await lease.take(LEADER, self._name.encode(), wait=True))
            except ConsensusError as error:
                logs.event(_log, "orders-wait", level=logging.DEBUG, error=str(error))
            except Exception as error:
                # One order that can't be read must not end the server.
                logs.fault(_log, "orders-fault", error)
            finally:
                self._failing(0)
            await asyncio.sleep(self._turn_seconds)

    async def _lead(self, lease: Lease, token: int) -> None:
        logs.event(_log, "orders-taken-up", token=token)
        while lease.held:
            try:
                await self.order_scheduled(token)
                await self.advance(token)
                if time.monotonic() >= self._clean_at:
                    await self.clean_up(token)
                    self._clean_at = time.monotonic() + CLEAN_SECONDS
            except ConflictError as error:
                if error.revisions.get(LEADER) not in (None, token):
                    return
            await asyncio.sleep(self._turn_seconds)

    async def order_scheduled(self, token: int) -> None:
        """Order what schedules want by now. Raises ConsensusError."""
        found = list(readable(await self._orders.client().list(SCHEDULES), KeptSchedule))
        if not found or (now := await self._now()) is None:
            return
        for kept, entry in found:
            if not schedules.due(kept, now):
                continue
            if kept.next > now:
                facts = {"id": kept.id, "next": kept.next.isoformat()}
                logs.event(_log, "schedule-dated-wrong", level=logging.WARNING, **facts)
            after_it, order = schedules.run(kept, now, token_hex(8))
            writes = opening(order)
            known = {**{write.key: ABSENT for write in writes}, entry.key: entry.revision, LEADER: token}
            try:
                await self._orders.client().commit([*writes, Put(entry.key, to_json(after_it))], known)
            except ConflictError as error:
                if LEADER in error.revisions:
                    raise
                # The run before, or somebody's own order, still copies to this place.

    async def advance(self, token: int) -> None:
        """Take the step that is due for each open order. Raises ConsensusError."""
        listing = await self._orders.client().list(OPEN)
        if not listing.entries:
            return
        if (now := await self._now()) is None:
            return
        orders = {kept.id: (kept, entry.revision) for kept, entry in readable(listing, KeptReplication)}
        for kept, revision in list(orders.values()):
            if (dated := job_state.redated(kept, now)) != kept:
                orders[kept.id] = dated, await self._write(dated, revision, token)
        for kept in job_state.new_tries([kept for kept, _ in orders.values()], now):
            revision = await self._write(kept, orders[kept.id][1], token)
            orders[kept.id] = kept, revision
        try:
            _, told = await self._store.ask("GET", http_paths.DWCP_TRANSFERS, StoredTransfers)
        except HttpError:
            # What it has goes on without us. The others may end.
            newest: dict[str, Replication] | None = None
        else:
            newest = {each.id: each for each in told.transfers}
        for kept, revision in orders.values():
            if not kept.trying:
                changed = advanced(kept, None, now)
            elif newest is not None:
                changed = await self._tried(kept, newest.get(kept.transfer), now)
            else:
                continue
            if changed != kept:
                await self._write(changed, revision, token)

    async def _now(self) -> datetime | None:
        """None while clocks differ and none decides: then nothing is begun or given up by time."""
        if self._clocks.now() is None:
            with suppress(HttpError):
                await self._store.ask("GET", http_paths.DWCP_TRANSFERS, StoredTransfers)
        wrong = self._clocks.problems()
        if wrong != self._wrong_clocks:
            self._wrong_clocks = wrong
            for words in wrong:
                logs.event(_log, "clock-wrong", level=logging.WARNING, error=words)
        now = self._clocks.now()
        return None if now is None else datetime.fromtimestamp(now, UTC)

    async def _tried(
        self, kept: KeptReplication, newest: Replication | None, now: datetime
    ) -> KeptReplication:
        path = below(http_paths.DWCP_TRANSFERS, kept.transfer)
        try:
            match job_state.next_step(kept, newest):
                case Step.START:
                    order = for_the_store(kept.order, kept.replaces)
                    with traces.span("order", parent=kept.trace):
                        _, newest = await self._store.ask("PUT", path, Replication, sent=order)
                case Step.CANCEL:
                    _, newest = await self._store.ask("DELETE", path, Replication)
        except HttpError as error:
            if error.status == HTTPStatus.BAD_REQUEST:
                return job_state.refused(kept, str(error), now)
            # Full, away, or busy with another copy to the same place: the next look asks again.
            return kept
        return advanced(kept, newest, now)

    async def _write(self, kept: KeptReplication, revision: int, token: int) -> int:
        """Only while nobody else has changed it, or does the orders."""
        own = OPEN + kept.id
        body = to_json(kept)
        if kept.ended is None:
            writes: list[Put | Delete] = [Put(own, body)]
        else:
            writes = [Delete(own), Delete(target(kept)), Put(ENDED + kept.id, body)]
            state, region = kept.ended.state, kept.order.region
            logs.event(_log, "order-ended", id=kept.id, state=state, region=region, error=kept.ended.error)
        return (await self._orders.client().commit(writes, {own: revision, LEADER: token})).revision

    async def clean_up(self, token: int) -> None:
        """Tell how many orders fail, and forget those that ended long ago. Raises ConsensusError."""
        client = self._orders.client()
        ended = list(readable(await client.list(ENDED), KeptReplication))
        still = [kept for kept, _ in readable(await client.list(OPEN), KeptReplication)]
        self._failing(len(job_state.failing([*(kept for kept, _ in ended), *still])))
        now = self._clocks.moment()
        newest = {kept.last for kept, _ in readable(await client.list(SCHEDULES), KeptSchedule)}
        for kept, entry in ended:
            if kept.id in newest:
                continue
            if kept.ended is not None and kept.ended.ended and abs(now - kept.ended.ended) > KEPT_FOR:
                keys = [entry.key, *([] if kept.once is None else [kept.once])]
                revisions = {entry.key: entry.revision, LEADER: token}
                await client.commit([Delete(key) for key in keys], revisions)
