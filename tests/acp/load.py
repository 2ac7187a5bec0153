"""Generate continuous client load, and record every operation and its result."""

from __future__ import annotations

import asyncio
import itertools
import random
from collections import Counter
from collections.abc import Callable, Sequence

from dwcp_runtime.consensus.etcd.errors import EtcdError
from tests.acp.history import History, Operation, Outcome, now
from tests.acp.store import Op, Store, StoreResult

CLIENTS = 6
KEYS = 4
PROBE_INTERVAL_SECONDS = 0.04
"""Probe writes do not wait for each other, so a gap measures the cluster's downtime and not a client's
timeout.
"""
KEY_ROTATION_SECONDS = 4.0
"""How long a set of keys is used. The checker's work grows quickly with the length of a key's history."""
READERS = 32
"""The number of clients that read all keys at the end."""
OPERATION_TIMEOUT_SECONDS = 3.0
"""How long a client waits for a response before it records an unknown outcome."""
THINK_TIME_SECONDS = 0.03
"""The delay between a client's operations, so that this computer is not the bottleneck."""


class Load:
    """Runs clients that contend for a few keys, and a probe that checks durability.

    The probe writes one new key after another, to each member in turn. Every acknowledged key must survive.
    """

    def __init__(self, store: Store, addresses: Callable[[], Sequence[str]], *, seed: int = 1) -> None:
        """`addresses` returns the members that clients may currently use."""
        self._store = store
        self._addresses = addresses
        self._seed = seed
        self._started_at = now()
        self.history = History()
        self.acknowledged_writes: dict[str, str] = {}
        """The probe's acknowledged keys, with their values."""
        self.error_counts: Counter[str] = Counter()
        """How often each error prevented an operation from being acknowledged."""
        self._stop = asyncio.Event()
        self._tasks: list[asyncio.Task[None]] = []

    def start(self) -> None:
        self._tasks = [asyncio.create_task(self._run_client(client)) for client in range(CLIENTS)]
        self._tasks.append(asyncio.create_task(self._probe()))

    async def stop(self) -> None:
        """Stop the clients, and raise any exception that one of them raised."""
        self._stop.set()
        await asyncio.gather(*self._tasks)

    async def read_all(self) -> list[str]:
        """Read every key into the history, and describe each key that is unreadable or lost its value."""
        shared = sorted(
            {operation.key for operation in self.history.operations} - set(self.acknowledged_writes)
        )
        lost: list[str] = []
        queue = [*shared, *self.acknowledged_writes]

        async def reader(client: int) -> None:
            address = random.Random(client).choice(self._addresses())
            while queue:
                key = queue.pop()
                result = await self._execute(client, "get", key, address)
                if result.outcome != "ok":
                    lost.append(f"{key}: not readable")
                elif key in self.acknowledged_writes and result.value != self.acknowledged_writes[key]:
                    lost.append(f"{key}: {result.value!r} instead of {self.acknowledged_writes[key]!r}")

        await asyncio.gather(*(reader(CLIENTS + 1 + number) for number in range(READERS)))
        return lost

    async def _probe(self) -> None:
        writes: set[asyncio.Task[None]] = set()
        for number in itertools.count():
            if self._stop.is_set():
                break
            addresses = self._addresses()
            write = asyncio.create_task(self._probe_write(number, addresses[number % len(addresses)]))
            writes.add(write)
            write.add_done_callback(writes.discard)
            await asyncio.sleep(PROBE_INTERVAL_SECONDS)
        await asyncio.gather(*writes)

    async def _probe_write(self, number: int, address: str) -> None:
        key, value = f"kept-{self._seed}-{number}", f"probe.{number}"
        result = await self._execute(CLIENTS, "put", key, address, value=value)
        if result.outcome == "ok":
            self.acknowledged_writes[key] = value

    async def _run_client(self, client: int) -> None:
        rng = random.Random(f"{self._seed}/{client}")
        address = rng.choice(self._addresses())
        revisions: dict[str, int] = {}
        number = 0
        while not self._stop.is_set():
            number += 1
            generation = int((now() - self._started_at) / 1e9 / KEY_ROTATION_SECONDS)
            key = f"shared-{self._seed}-{generation}-{rng.randrange(KEYS)}"
            op = rng.choices(["get", "put", "cas", "delete"], [8, 5, 5, 1])[0]
            value = f"{client}.{number}" if op in ("put", "cas") else None
            result = await self._execute(client, op, key, address, value=value, expect=revisions.get(key, 0))
            if result.outcome != "ok":
                address = rng.choice(self._addresses())
            elif op == "get" or result.swapped or op == "put":
                revisions[key] = 0 if op == "delete" else result.revision
            await asyncio.sleep(THINK_TIME_SECONDS)

    async def _execute(
        self, client: int, op: Op, key: str, address: str, *, value: str | None = None, expect: int = 0
    ) -> Operation:
        call = now()
        response = StoreResult(revision=0)
        outcome: Outcome = "ok"
        try:
            async with asyncio.timeout(OPERATION_TIMEOUT_SECONDS):
                response = await self._store.do(address, op, key, value or "", expect)
        except (EtcdError, TimeoutError) as error:
            outcome = "unknown" if getattr(error, "outcome_unknown", True) else "failed"
            self.error_counts[f"{outcome}: {str(error) or type(error).__name__}"] += 1
        operation = Operation(
            client=client,
            op=op,
            key=key,
            call=call,
            answered=now(),
            outcome=outcome,
            value=response.value if op == "get" else value,
            expect=expect if op == "cas" else 0,
            revision=response.revision,
            swapped=response.swapped,
        )
        self.history.add(operation)
        return operation
