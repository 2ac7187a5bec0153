"""Clients of the key-value API: NovaCron's Python client, behind the sidecar of a team's pod."""

from __future__ import annotations

import asyncio
import itertools
import threading
import uuid
from dataclasses import replace
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import ports
from dwcp_runtime.consensus_client import (
    ABSENT,
    ConflictError,
    ConsensusClient,
    NotDoneError,
    UnknownOutcomeError,
)
from tests.acp.history import Operation, now
from tests.acp.store import Op
from tests.istio.proxies import network_namespace
from tests.production.verdicts import Period, is_acknowledged_write, longest_pause

_URL: Final = f"http://{names.CONSENSUS_CLIENT}.{names.NAMESPACE}.svc:{ports.CONSENSUS_HTTP.number}"
_WRITERS: Final = 2
_KEY_LIFETIME_NANOSECONDS: Final = 5 * 10**9
"""Porcupine's work grows quickly with the length of a key's history."""


class KeyClients:
    """Writers that contend for one key at a time, and a watch that sees every write that was applied."""

    def __init__(self, pod_process: int) -> None:
        self._operations: list[Operation] = []
        self.watched_values: list[str] = []
        self.watched_revision = 0
        self.think_seconds = 0.4
        self._pod_process = pod_process
        self._prefix = f"shop/{uuid.uuid4().hex}/"
        self._values = itertools.count()

    def run(self, stop: threading.Event) -> None:
        with network_namespace(self._pod_process):
            asyncio.run(self._run(stop))

    def operations_so_far(self) -> list[Operation]:
        """Return all operations. Those that are still in progress have an unknown outcome."""
        return list(self._operations)

    def longest_pause(self, period: Period) -> float:
        """Return the longest time in which one of the writers had no write acknowledged."""
        writes = list(filter(is_acknowledged_write, self.operations_so_far()))
        pauses = []
        for writer in range(_WRITERS):
            times = [write.answered / 1e9 for write in writes if write.client == writer]
            pauses.append(longest_pause(times, period))
        return max(pauses)

    async def _run(self, stop: threading.Event) -> None:
        async with ConsensusClient([_URL]) as client, asyncio.TaskGroup() as tasks:
            listing = await client.list(self._prefix)
            watch = tasks.create_task(self._watch(client, listing.revision))
            await asyncio.gather(*(self._write(writer, stop) for writer in range(_WRITERS)))
            watch.cancel()

    async def _watch(self, client: ConsensusClient, after: int) -> None:
        async for changes in client.watch(self._prefix, after=after):
            self.watched_values += [entry.value.decode() for entry in changes.put]
            self.watched_revision = changes.revision

    async def _write(self, writer: int, stop: threading.Event) -> None:
        async with ConsensusClient([_URL]) as client:
            while not stop.is_set():
                key = f"{self._prefix}{now() // _KEY_LIFETIME_NANOSECONDS}"
                read = await self._record(client, writer, "get", key)
                await self._record(client, writer, "cas", key, expect=read.revision)
                # Only an unconditional write can be applied twice.
                await self._record(client, writer, "put", key)
                await asyncio.sleep(self.think_seconds)

    async def _record(
        self, client: ConsensusClient, writer: int, op: Op, key: str, *, expect: int = ABSENT
    ) -> Operation:
        value = None if op == "get" else f"{writer}.{next(self._values)}"
        operation = Operation(
            client=writer, op=op, key=key, call=now(), outcome="ok", value=value, expect=expect
        )
        index = len(self._operations)
        self._operations.append(replace(operation, outcome="unknown", answered=now()))
        try:
            operation = await _execute(client, operation)
        except ConflictError:
            operation = replace(operation, swapped=False)
        except NotDoneError:
            operation = replace(operation, outcome="failed")
        except UnknownOutcomeError:
            operation = replace(operation, outcome="unknown")
        self._operations[index] = replace(operation, answered=now())
        return operation


async def _execute(client: ConsensusClient, operation: Operation) -> Operation:
    """Return the operation with its result."""
    if operation.value is None:
        entry = await client.get(operation.key)
        return replace(operation, value=entry.value.decode(), revision=entry.revision) if entry else operation
    condition = operation.expect if operation.op == "cas" else None
    revision = await client.put(operation.key, operation.value.encode(), if_revision=condition)
    return replace(operation, revision=revision, swapped=operation.op == "cas")
