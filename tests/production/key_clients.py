"""Clients of the key-value API: NovaCron's Python client, behind the sidecar of a team's pod."""

from __future__ import annotations

import asyncio
import itertools
import threading
import uuid
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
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
from tests.acp.history import History, Operation, find_violation, now
from tests.acp.store import Op
from tests.harness.report import check_equal
from tests.harness.wait import wait_until
from tests.istio.proxies import network_namespace
from tests.production.verdicts import Period, is_acknowledged_write, longest_pause, write_problems

_URL: Final = f"http://{names.CONSENSUS_CLIENT}.{names.NAMESPACE}.svc:{ports.CONSENSUS_HTTP.number}"
_WRITERS: Final = 2
_LEASE_SECONDS: Final = 30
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

    def succeeded_since(self, since: float) -> bool:
        """Return whether each writer has had a write acknowledged that started after `since`."""
        writes = filter(is_acknowledged_write, self.operations_so_far())
        return len({write.client for write in writes if write.call > since * 1e9}) == _WRITERS

    def longest_pause(self, period: Period) -> float:
        """Return the longest time in which one of the writers had no write acknowledged."""
        return self._longest_pause(is_acknowledged_write, period)

    def longest_read_pause(self, period: Period) -> float:
        return self._longest_pause(lambda each: each.op == "get" and each.outcome == "ok", period)

    def check_history(self, directory: Path) -> None:
        """Check that no write is lost or applied twice, and that Porcupine accepts the history."""
        history = History(operations=self.operations_so_far())
        newest = max(operation.revision for operation in history.operations)
        wait_until("the watch has caught up", lambda: self.watched_revision >= newest)
        check_equal("wrong outcomes of writes", [], write_problems(history.operations, self.watched_values))
        file = directory / "history.jsonl"
        history.write(file)
        check_equal("Porcupine's objection", "", find_violation(file))

    def _longest_pause(self, is_success: Callable[[Operation], bool], period: Period) -> float:
        successes = list(filter(is_success, self.operations_so_far()))
        pauses = []
        for writer in range(_WRITERS):
            times = [each.answered / 1e9 for each in successes if each.client == writer]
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


class LockHolder:
    """Holds one lock. `run` fails if the client or etcd does not have it anymore at the end."""

    def __init__(self, pod_process: int) -> None:
        self.token = 0
        self._pod_process = pod_process

    def run(self, stop: threading.Event) -> None:
        with network_namespace(self._pod_process):
            asyncio.run(self._run(stop))

    async def _run(self, stop: threading.Event) -> None:
        async with ConsensusClient([_URL]) as client, await client.lease(_LEASE_SECONDS) as lease:
            key = f"shop/locks/{uuid.uuid4().hex}"
            self.token = await lease.take(key, b"held")
            await asyncio.to_thread(stop.wait)
            check_equal("the lease is still held", True, lease.held)
            entry = await client.get(key)
            check_equal("the lock's fencing token in etcd", self.token, entry and entry.revision)


async def _execute(client: ConsensusClient, operation: Operation) -> Operation:
    """Return the operation with its result."""
    if operation.value is None:
        entry = await client.get(operation.key)
        return replace(operation, value=entry.value.decode(), revision=entry.revision) if entry else operation
    condition = operation.expect if operation.op == "cas" else None
    revision = await client.put(operation.key, operation.value.encode(), if_revision=condition)
    return replace(operation, revision=revision, swapped=operation.op == "cas")
