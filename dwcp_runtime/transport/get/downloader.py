"""Download a file or a directory: a transfer in which the receiver opens every connection.

The first connection carries the request. When the sender needs another connection, it sends a CALL frame on
the first one. This side then dials the sender and hands the new connection to a `Receiver`, as if it had been
accepted.
"""

from __future__ import annotations

import asyncio
import json
import math
import shutil
from abc import ABC, abstractmethod
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import reduce
from pathlib import Path
from typing import Any, Final

from charts_py.contract import path_checks
from dwcp_runtime.encoding.inventory import DEFAULT_MAX_PAGES, Inventory
from dwcp_runtime.encoding.pages import PAGE
from dwcp_runtime.transport.connection.channel import Channel
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.connection.frame_connection import FrameConnection, dial_and_negotiate
from dwcp_runtime.transport.connection.patience import Patience
from dwcp_runtime.transport.get.request import GetRequest
from dwcp_runtime.transport.lifetime import Lifetime
from dwcp_runtime.transport.packed_list import PackedList
from dwcp_runtime.transport.progress import FINAL_STATES, Progress, State
from dwcp_runtime.transport.query.server import QueryServer
from dwcp_runtime.transport.receive.receiver import Receiver
from dwcp_runtime.transport.receive.staging import INCOMING, stage_path
from dwcp_runtime.transport.send.combined_progress import add_progress
from dwcp_runtime.transport.send.retry import Retry
from dwcp_runtime.transport.target_name import RECEIVER_DIR, components
from dwcp_runtime.transport.wire.capabilities import SINGLE_FILE, Offer
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Ask, Call, Frame, Get, Reply

INDEX_DIR: Final = f"{RECEIVER_DIR}/older"
"""The directory that holds the page indexes of existing files during a download."""

SPARE_CONNECTIONS: Final = 16
"""Connections allowed in addition to the data connections: the control connection, and those that are still
closing while others open.
"""

CLOSE_TIMEOUT_SECONDS: Final = 5.0
"""Time that the sender has to close the connections after everything has arrived."""


class BaseDownloader(ABC):
    """Repeats a download request until it is complete or the request's retry timeout expires."""

    description: str
    """How messages refer to the download."""
    is_one_file: bool
    """Whether an error in one transfer is the reason why the download failed. With several files, the others
    continue.
    """

    def __init__(self, request: GetRequest, *, dial: Dial) -> None:
        self._request = request
        self._dial = dial
        self._loop = asyncio.get_running_loop()
        self._receiver: Receiver | None = None
        self._runs: list[Progress] = []
        """The final progress of each transfer that has ended."""
        self._channel: Channel | None = None
        """The connection that carries the request."""
        self._local_error: DwcpError | None = None
        """The error with which this side ended the last transfer."""
        self._last_error: DwcpError | None = None

    @abstractmethod
    def _request_frame(self) -> Frame:
        """Return the frame that starts a new attempt."""

    @property
    @abstractmethod
    def _is_done(self) -> bool: ...

    def _on_response(self, response: Reply) -> None:  # noqa: B027 - unused for a single file
        """Handle the sender's report on what it is sending."""

    def _on_transfer_ended(self, run: Progress) -> None:
        self._runs.append(run)

    async def _download(self, receiver: Receiver) -> None:
        """Run attempts until the download is complete. Raise DwcpError if it cannot be completed."""
        self._receiver = receiver
        retry = Retry(self._request.retry_timeout, self._loop.time())
        try:
            while True:
                before = self._received_bytes
                try:
                    await self._attempt(receiver)
                    return
                except DwcpError as error:
                    if self._is_done:
                        return
                    self._last_error = error
                    backoff = retry.next_delay(
                        error, self._loop.time(), progressed=self._received_bytes > before
                    )
                    await asyncio.sleep(backoff)
        finally:
            receiver.drain()
            await receiver.interrupt()
            receiver.close()

    @property
    def _received_bytes(self) -> int:
        """Bytes received in the transfers that have ended."""
        # A transfer that received nothing may have ended before it determined how much it could resume.
        return sum(run.durable - run.resumed for run in self._runs if run.wire)

    async def _attempt(self, receiver: Receiver) -> None:
        """Send the request once. Raise DwcpError unless the download is complete afterwards."""
        self._local_error = None
        peer = self._request.peer
        channel, agreement = await dial_and_negotiate(self._dial, Offer())
        self._channel = channel
        try:
            connection = FrameConnection(channel, agreement, ConnectionRole.REQUEST_FROM_SENDER)
            await connection.send(self._request_frame())
            await self._handle_calls(connection, receiver)
        finally:
            channel.close()
        if not self._is_done:
            disconnected = DwcpError(
                ErrorCode.CLOSED, f"{peer} disconnected before {self.description} had arrived"
            )
            raise self._local_error or disconnected

    async def _handle_calls(self, connection: FrameConnection, receiver: Receiver) -> None:
        """Open the connections that the sender requests, until it closes the request connection."""
        tasks: set[asyncio.Task[None]] = set()
        # A volume that accepts no writes may still serve this download.
        patience = Patience(
            self._request.retry_timeout, self._request.peer, lambda: [run.wire for run in receiver.progress()]
        )
        try:
            while (frame := await patience.next_frame(connection)) is not None:
                match frame:
                    case Call(token=token) if len(tasks) < self._request.streams[1] + SPARE_CONNECTIONS:
                        task = asyncio.create_task(self._serve_call(token, receiver))
                        tasks.add(task)
                        task.add_done_callback(tasks.discard)
                    case Reply():
                        self._on_response(frame)
                    case _:
                        pass
            if tasks:
                # The sender has closed these too. Any local error is known only after they have finished.
                await asyncio.wait(tasks, timeout=CLOSE_TIMEOUT_SECONDS)
        finally:
            for task in list(tasks):
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _serve_call(self, token: bytes, receiver: Receiver) -> None:
        """Open one connection that the sender requested, and serve it until it closes."""
        with suppress(DwcpError):
            channel, _ = await dial_and_negotiate(self._dial, Offer(), first=Call(token=token))
            try:
                await receiver.serve(channel, self._request.peer)
            except DwcpError as error:
                ended_transfer = self._runs and self._runs[-1].error == error.display_message
                if self.is_one_file and ended_transfer and not error.from_peer:
                    self._local_error = error
            finally:
                channel.close()


def clean_up(directory: Path, stored: Iterable[str]) -> None:
    """Remove the receiver's internal files for the `stored` files.

    Keep only what a repeated command needs to resume.
    """
    for name in stored:
        with suppress(OSError):
            stage_path(directory, name).with_suffix(".done").unlink(missing_ok=True)
    for internal_dir in (INDEX_DIR, INCOMING, RECEIVER_DIR):
        with suppress(OSError):
            (directory / internal_dir).rmdir()


class Downloader(BaseDownloader):
    """Downloads one file from one peer. Call `run` only once.

    If an older version exists at the destination path, only the changes are transferred.
    """

    description = "the file"
    is_one_file = True

    def __init__(self, request: GetRequest, *, dial: Dial) -> None:
        super().__init__(request, dial=dial)
        self._directory = request.path.parent
        self._stage = stage_path(self._directory, request.path.name)
        self._indexes = self._directory / INDEX_DIR / self._stage.name
        self._lifetime = Lifetime()
        self.compared = 0
        """Bytes of the existing file that have been read so far to find out what does not need to be sent."""
        self.comparing = False
        """Whether the existing file is being read."""

    async def run(self) -> Progress:
        """Run the download and return its final progress, whose `state`, `code` and `error` give the outcome.

        Only CancelledError is raised. The partial file is then kept, so that a later download of the same
        file can resume.
        """
        await self._lifetime.run(self._run())
        return self.progress()

    @property
    def error(self) -> DwcpError | None:
        return self._lifetime.error

    async def _run(self) -> None:
        request = self._request
        try:
            components(request.name, stored=True)
            components(request.path.name)
            self.comparing = True
            try:
                inventory = await self._loop.run_in_executor(None, self._index_existing_file)
            finally:
                self.comparing = False
            receiver = Receiver(
                self._directory,
                # The peer was asked for one file, so do not let it send anything else.
                offer=Offer(capabilities=SINGLE_FILE),
                streams=request.streams[1],
                on_ended=self._on_transfer_ended,
                store_as=request.path.name,
                inventory=inventory,
            )
            await self._download(receiver)
        finally:
            if not path_checks.exists(self._stage.with_suffix(".part")):
                shutil.rmtree(self._indexes, ignore_errors=True)
            clean_up(self._directory, [request.path.name] if self._is_done else [])

    def _index_existing_file(self) -> Inventory:
        """Index the pages of the existing file, if there is one. The index is stored on disk."""
        inventory = Inventory(self._directory, self._indexes)
        with suppress(OSError):
            # The inventory would not hold any page of a larger file.
            if self._request.path.stat().st_blocks * 512 <= DEFAULT_MAX_PAGES * PAGE:
                inventory.ensure_indexed(self._request.path, on_progress=self._on_index_progress)
        return inventory

    def _on_index_progress(self, read: int) -> None:
        self.compared = read
        if not self.comparing:
            raise InterruptedError(f"stopped after {read} bytes")

    def _request_frame(self) -> Get:
        request = self._request
        return Get(
            name=request.name,
            min_streams=request.streams[0],
            max_streams=request.streams[1],
            level=request.level,
            rate=request.rate_limit or 0,
            timeout=math.ceil(request.retry_timeout),
        )

    @property
    def _is_done(self) -> bool:
        return any(run.state is State.DONE for run in self._runs)

    def _on_transfer_ended(self, run: Progress) -> None:
        super()._on_transfer_ended(run)
        if run.state is State.DONE and self._channel is not None:
            self._loop.call_later(CLOSE_TIMEOUT_SECONDS, self._channel.close)

    def progress(self) -> Progress:
        transfers = self._receiver.progress() if self._receiver is not None else ()
        running = [run for run in transfers if run.state not in FINAL_STATES]
        ended, elapsed = self._lifetime.ended, self._lifetime.elapsed
        fields = self._lifetime.progress_fields(None if running else self._last_error)
        if running and not ended:
            fields["state"] = State.RUNNING
        empty = Progress(transfer="", name="", peer=self._request.peer, direction="in", **fields)
        merged = merge_attempts([*self._runs, *running] or [empty])
        rate = merged.rate
        if ended:
            rate = (merged.durable - merged.resumed) / elapsed if elapsed else 0.0
        return replace(merged, name=str(self._request.path), rate=rate, **fields)


def merge_attempts(runs: list[Progress]) -> Progress:
    """Merge the progress of successive attempts at one file.

    Each attempt resumes from what the previous one stored.
    """
    # An attempt that received nothing may have ended before it determined how much it could resume.
    resumed_bytes = [run.resumed for run in runs if run.resumed or run.wire]
    return replace(
        reduce(add_progress, runs), transfer=runs[-1].transfer, resumed=min(resumed_bytes, default=0)
    )


@dataclass(kw_only=True)
class DirectoryDownloadResult:
    """The sender's final report on a directory download."""

    report: dict[str, Any] = field(default_factory=dict)
    skipped: list[tuple[str, str]] = field(default_factory=list)
    """The sender's paths that were not transferred, each with the reason."""
    changes: PackedList[tuple[str, str]] = field(default_factory=PackedList)
    """What happened to each name in the directory; see `Change`."""
    ended: bool = False


class DirectoryDownloader(BaseDownloader):
    """Downloads the contents of a remote directory into the existing directory `request.path`.

    `options` holds additional fields of the `send` query. If `deletes` is among them, the sender may remove
    local files that it does not have.
    """

    description = "all files"
    is_one_file = False

    def __init__(self, request: GetRequest, options: dict[str, Any], *, dial: Dial) -> None:
        super().__init__(request, dial=dial)
        self._options = options
        self.outcome = DirectoryDownloadResult()

    async def run(self) -> DirectoryDownloadResult:
        """Run the download and return the sender's report. Raise DwcpError if it fails."""
        directory = self._request.path
        receiver = Receiver(
            directory,
            offer=Offer(),
            streams=self._request.streams[1],
            on_ended=self._on_transfer_ended,
            inventory=Inventory(directory, directory / INDEX_DIR),
            super_user=bool(self._options.get("super")),
        )
        if self._options.get("deletes") is not None:
            receiver.on_ask = QueryServer(directory).serve
        try:
            await self._download(receiver)
        finally:
            clean_up(directory, [run.name for run in self._runs if run.state is State.DONE])
        return self.outcome

    def _request_frame(self) -> Ask:
        # The sender repeats everything that it reported in an earlier attempt.
        self.outcome = DirectoryDownloadResult()
        request = self._request
        query = {
            "send": [request.name],
            "streams": request.streams,
            "level": request.level,
            "rate": request.rate_limit,
            "patience": request.retry_timeout,
            **self._options,
        }
        return Ask(body=json.dumps(query))

    @property
    def _is_done(self) -> bool:
        return self.outcome.ended

    def _on_response(self, response: Reply) -> None:
        try:
            fields = json.loads(response.body)
            self.outcome.skipped += [(path, reason) for path, reason in fields.get("refused", ())]
            self.outcome.changes.extend((name, change) for name, change in fields.get("changes", ()))
            self.outcome.report |= fields.get("report", {})
            self.outcome.ended |= bool(fields.get("end"))
        except (ValueError, TypeError, AttributeError) as error:
            raise DwcpError(ErrorCode.MALFORMED, f"{self._request.peer} sent an invalid response") from error

    @property
    def received_wire_bytes(self) -> int:
        """Bytes received on the wire so far."""
        transfers = self._receiver.progress() if self._receiver else ()
        running = [run for run in transfers if run.state not in FINAL_STATES]
        return sum(run.wire for run in [*self._runs, *running])
