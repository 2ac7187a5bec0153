"""Manage the agent's outgoing transfers, and list them together with the incoming ones."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import secrets
from collections.abc import AsyncIterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final

from dwcp_runtime.node_agent.request_store import CLIENT_ID, RequestStore
from dwcp_runtime.node_agent.transfer_engine import (
    OutgoingTransfer,
    TransferEngine,
    TransferNotAcceptedError,
    log_finished,
)
from dwcp_runtime.node_agent.transfer_request import TransferRequest
from dwcp_runtime.process import logs
from dwcp_runtime.transport.progress import FINAL_STATES, Progress, State

MAX_RUNNING: Final = 64
"""Limit on concurrent outgoing transfers. Each needs block buffers and threads."""

MAX_FINISHED: Final = 256
"""Number of finished transfers that remain in the list."""

_INTERRUPTED_MESSAGE: Final = (
    "interrupted by the agent's shutdown; the next agent that uses this data directory will resume the "
    "transfer"
)

_log = logs.logger("transfers")


class DuplicateTransferError(TransferNotAcceptedError):
    """The transfer with ID `transfer` is already sending to the same name at the same peer."""

    def __init__(self, transfer: str) -> None:
        super().__init__(f"transfer {transfer} is already sending a file with that name to that peer")
        self.transfer = transfer


@dataclass(frozen=True, kw_only=True)
class TransferEntry:
    id: str
    """An outgoing transfer has an ID that is local to this agent and differs for each run of the same file.
    An incoming transfer has the ID that its sender assigned.
    """
    progress: Progress

    @property
    def ended(self) -> bool:
        return self.progress.state in FINAL_STATES

    def as_json(self) -> dict[str, Any]:
        return {"id": self.id, **self.progress.as_json()}


@dataclass(eq=False, kw_only=True)
class _Run:
    request: TransferRequest
    outgoing: OutgoingTransfer
    final_progress: Progress | None = None
    interrupted: bool = False
    """Whether the transfer was stopped because the agent is shutting down."""
    ended: asyncio.Event = field(default_factory=asyncio.Event)
    task: asyncio.Task[None] | None = None

    def progress(self) -> Progress:
        return self.final_progress if self.final_progress is not None else self.outgoing.progress()


class TransferManager:
    """Starts, lists, cancels and follows transfers. Use it from one event loop."""

    def __init__(self, engine: TransferEngine, request_store: RequestStore) -> None:
        self._engine = engine
        self._request_store = request_store
        self._runs: dict[str, _Run] = {}
        self._draining = False

    @property
    def running(self) -> int:
        return sum(run.final_progress is None for run in self._runs.values())

    def entries(self) -> list[TransferEntry]:
        """Return the outgoing transfers in start order, followed by the incoming ones."""
        outgoing = [TransferEntry(id=key, progress=run.progress()) for key, run in self._runs.items()]
        return outgoing + self._incoming()

    def _incoming(self) -> list[TransferEntry]:
        # The runs of one transfer share an ID and are sequential, so finished runs sort before the running
        # one.
        snapshots = sorted(self._engine.incoming.progress(), key=lambda each: each.state not in FINAL_STATES)
        return [TransferEntry(id=each.transfer, progress=each) for each in snapshots]

    def get(self, key: str) -> TransferEntry | None:
        """Return the latest run of the transfer with this ID, or None."""
        if (run := self._runs.get(key)) is not None:
            return TransferEntry(id=key, progress=run.progress())
        return next((each for each in reversed(self._incoming()) if each.id == key), None)

    async def describe(self, key: str) -> dict[str, Any] | None:
        """Return a transfer as a JSON object, falling back to the stored outcome for a client-chosen ID."""
        entry = self.get(key)
        return entry.as_json() if entry else await asyncio.to_thread(self._request_store.load_outcome, key)

    async def cancel_in_advance(self, key: str) -> dict[str, Any]:
        """Ensure that a client-chosen ID that is not running never starts. Return its outcome."""
        description = await self.describe(key)
        if description is None:
            cancelled = Progress(
                transfer="", name="", peer="", direction="out", state=State.CANCELLED, code="cancelled"
            )
            description = TransferEntry(id=key, progress=cancelled).as_json()
            await asyncio.to_thread(self._request_store.save_outcome, key, description)
        return description

    def start(self, request: TransferRequest, *, key: str | None = None) -> TransferEntry:
        """Start a transfer, or resume the one with ID `key`.

        Raises:
            TransferNotAcceptedError: The agent is draining, or too many transfers are running.
            DuplicateTransferError: A transfer to the same target is running. The two would keep displacing
                each other.
        """
        if self._draining:
            raise TransferNotAcceptedError(
                "this agent is draining; use another agent, or retry after this one has restarted"
            )
        if self.running >= MAX_RUNNING:
            raise TransferNotAcceptedError(
                f"{MAX_RUNNING} transfers are already running; wait for one to finish, or cancel one"
            )
        target = (request.endpoint, request.name)
        for other_key, other_run in self._runs.items():
            if (
                other_run.final_progress is None
                and (other_run.request.endpoint, other_run.request.name) == target
            ):
                raise DuplicateTransferError(other_key)
        run = _Run(request=request, outgoing=self._engine.send(request))
        key = key or secrets.token_hex(8)
        self._runs[key] = run
        run.task = asyncio.create_task(self._run_transfer(key, run), name=f"transfer {key}")
        self._prune_finished()
        logs.event(
            _log, "transfer-started", id=key, name=request.name, peer=request.region or request.endpoint
        )
        return TransferEntry(id=key, progress=run.progress())

    def sending(self, path: Path) -> str | None:
        """Return the ID of a running transfer that reads the file at this resolved path, or None."""
        for key, run in self._runs.items():
            if run.final_progress is None and path in (run.request.path, run.request.baseline):
                return key
        return None

    def cancel(self, key: str) -> bool:
        """Request cancellation of an outgoing transfer. Return False if `key` is not an outgoing transfer.

        A finished transfer is left unchanged.
        """
        run = self._runs.get(key)
        if run is None:
            return False
        if run.final_progress is None:
            run.outgoing.cancel()
        return True

    async def follow(self, key: str, *, interval: float) -> AsyncIterator[TransferEntry]:
        """Yield the transfer's state now, every `interval` seconds, and once more when it finishes.

        The iteration also stops if the transfer leaves the list.
        """
        while (entry := self.get(key)) is not None:
            yield entry
            if entry.ended:
                return
            run = self._runs.get(key)
            waiting = run.ended.wait() if run is not None else asyncio.Event().wait()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(waiting, interval)

    def drain(self) -> None:
        self._draining = True
        self._engine.incoming.drain()

    async def wait_idle(self) -> None:
        """Wait until no outgoing or incoming transfer is running."""
        for run in list(self._runs.values()):
            await run.ended.wait()
        await self._engine.incoming.wait_idle()

    async def interrupt(self, *, timeout: float) -> int:
        """Stop all running transfers so that they can resume later. Return the number of outgoing ones.

        Incoming senders are asked to retry later. Transfers that do not stop within `timeout` seconds are not
        awaited.
        """
        if timeout > 0:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(timeout):
                    await self._engine.incoming.interrupt()
        running = [run for run in self._runs.values() if run.final_progress is None]
        for run in running:
            run.interrupted = True
            run.outgoing.stop()
        tasks = [run.task for run in running if run.task is not None]
        if tasks:
            _, pending = await asyncio.wait(tasks, timeout=timeout)
            for task in pending:
                task.cancel()
            await asyncio.gather(*pending, return_exceptions=True)
        return len(running)

    async def _run_transfer(self, key: str, run: _Run) -> None:
        try:
            await self._save_request(key, run.request)
            run.final_progress = await run.outgoing.run()
        except asyncio.CancelledError:
            run.final_progress = _finalized(
                run.outgoing.progress(), State.CANCELLED, "interrupted", "cancelled"
            )
            raise
        except Exception as error:
            # The engine should never raise, but a bug in one transfer must not crash the agent.
            logs.fault(_log, "transfer-fault", error, id=key)
            message = f"internal error in the agent: {type(error).__name__}"
            run.final_progress = _finalized(run.outgoing.progress(), State.FAILED, message, "internal")
        finally:
            if (
                run.interrupted
                and run.final_progress is not None
                and run.final_progress.state is State.CANCELLED
            ):
                run.final_progress = replace(run.final_progress, error=_INTERRUPTED_MESSAGE, code="shutdown")
            self._release_request(key, run)
            run.ended.set()
            log_finished(key, run.progress())

    async def _save_request(self, key: str, request: TransferRequest) -> None:
        try:
            await asyncio.to_thread(self._request_store.save, key, request)
        except OSError as error:
            # Send the file anyway. The request is lost only if the agent restarts.
            logs.event(_log, "request-not-saved", level=logging.WARNING, id=key, error=str(error))

    def _release_request(self, key: str, run: _Run) -> None:
        if run.final_progress is not None and run.final_progress.code == "shutdown":
            # Leave the request for the next agent to resume.
            self._request_store.release(key)
            return
        if CLIENT_ID.fullmatch(key):
            try:
                # Save the outcome first. An ID with neither a request nor an outcome would be sent again.
                self._request_store.save_outcome(
                    key, TransferEntry(id=key, progress=run.progress()).as_json()
                )
            except OSError as error:
                logs.event(_log, "outcome-not-saved", level=logging.WARNING, id=key, error=str(error))
        self._request_store.delete(key)

    def _prune_finished(self) -> None:
        ended = [key for key, run in self._runs.items() if run.final_progress is not None]
        for key in ended[: max(0, len(ended) - MAX_FINISHED)]:
            del self._runs[key]


def _finalized(progress: Progress, state: State, error: str, code: str) -> Progress:
    return (
        progress if progress.state in FINAL_STATES else replace(progress, state=state, error=error, code=code)
    )
