"""Send one file, starting new sessions until the receiver has published it.

A session ends when its control connection is lost. The next session resumes from the blocks that the receiver
has.
"""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.process import processors, traces
from dwcp_runtime.transport import spans
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.file_version import Version
from dwcp_runtime.transport.lifetime import Lifetime
from dwcp_runtime.transport.progress import Progress, State
from dwcp_runtime.transport.send.block_source import BlockSource
from dwcp_runtime.transport.send.file_source import FileSource
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.send.pipe_source import PipeSource
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.retry import Retry
from dwcp_runtime.transport.send.session import BlockSizeTooLargeError, SendSession
from dwcp_runtime.transport.send.steering import SendSteering
from dwcp_runtime.transport.target_name import INVENTORY_DIR, check_size, components
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Outcome
from dwcp_runtime.transport.wire.limits import MAX_STREAMS

if TYPE_CHECKING:
    from dwcp_runtime.encoding.baseline import Baseline


class Sender:
    """Sends one file to one peer. Call `run` only once.

    `available` and `on_demand` connect the transfer to an agent's stream pool, and `share` to the agent's
    rate limit; see `SendSteering`.
    """

    def __init__(
        self,
        request: SendRequest,
        *,
        dial: Dial,
        available: Callable[[], int] = lambda: MAX_STREAMS,
        on_demand: Callable[[int], None] = lambda streams: None,
        share: Callable[[], int | None] = lambda: None,
    ) -> None:
        self._request = request
        self._dial = dial
        self._lifetime = Lifetime()
        self._file = FileState(size=0, block_size=request.block_size)
        self._session: SendSession | None = None
        self._baseline: Baseline | None = None
        self._steering = SendSteering(request, available=available, on_demand=on_demand, share=share)
        self._transfer = b""
        self._cancelled = asyncio.Event()
        self._last_error: DwcpError | None = None
        self._stopped = False
        self.status: os.stat_result | None = None
        """The status of the file as it is sent. None until it is opened, and for sources that are not
        files.
        """
        self._started_at: float | None = None

    @property
    def error(self) -> DwcpError | None:
        """The error with which the transfer failed, if any."""
        return self._lifetime.error

    @property
    def digests(self) -> DigestTable:
        """A copy of the block digests that are known so far."""
        return self._file.digests.copy()

    @property
    def block_size(self) -> int:
        """The block size in use, in bytes. It is smaller than requested if the receiver requires that."""
        return self._file.block_size

    @property
    def outcomes(self) -> list[tuple[int, Outcome, bytes]]:
        """The receiver's results for the entries of a bundle."""
        return self._session.outcomes if self._session else []

    async def run(self) -> Progress:
        """Send the file and return the final progress, which gives the outcome.

        Only CancelledError is raised.
        """
        with traces.span("send"):
            self._started_at = time.time()
            await self._lifetime.run(self._run())
            if self._cancelled.is_set() and self.error and self.error.code is ErrorCode.CANCELLED:
                self._lifetime.state = State.CANCELLED
            last = self.progress()
            spans.record_sent(last)
            return last

    def cancel(self) -> None:
        """Cancel the transfer and have the receiver discard its partial file.

        Idempotent; `run` returns soon afterwards.

        To stop in a way that lets the same request resume later, cancel the task that awaits `run` instead.
        """
        self._cancelled.set()

    async def _run(self) -> None:
        components(self._request.name, stored=self._request.is_download)
        loop = asyncio.get_running_loop()
        threads = ThreadPoolExecutor(max_workers=2 * processors.usable() + 2, thread_name_prefix="send")
        try:
            source = await loop.run_in_executor(threads, self._open_source)
            try:
                await self._send(source, threads)
            finally:
                self._stopped = True
                # A worker may still be reading into its buffer.
                await asyncio.shield(loop.run_in_executor(None, threads.shutdown))
                source.close()
                if self._baseline is not None:
                    self._baseline.close()
        finally:
            threads.shutdown(wait=False)

    def _open_source(self) -> BlockSource:
        if self._request.source is not None:
            return self._request.source()
        assert self._request.path is not None
        request = self._request
        file = FileSource(self._request.path, force_mounted=request.force_mounted, boundary=request.boundary)
        self.status = file.status
        return file

    async def _send(self, source: BlockSource, threads: ThreadPoolExecutor) -> None:
        loop = asyncio.get_running_loop()
        self._split_into_blocks(source, self._request.block_size)
        if self._request.baseline is not None:
            await loop.run_in_executor(threads, self._open_baseline, self._request.baseline)
        retry = Retry(self._request.retry_timeout, loop.time())
        while True:
            self._session = SendSession(
                self._request,
                source=source,
                file=self._file,
                threads=threads,
                dial=self._dial,
                steering=self._steering,
                baseline=self._baseline,
                cancelled=self._cancelled,
                version=self._version,
            )
            if self._cancelled.is_set():
                raise self._file.cancellation_error(self._request.peer)
            self._lifetime.state = State.RUNNING
            before = self._file.gained
            try:
                return await self._session.run()
            except BlockSizeTooLargeError as smaller:
                self._split_into_blocks(source, smaller.max_block_size)
                continue
            except DwcpError as error:
                backoff = retry.next_delay(error, loop.time(), progressed=self._file.gained > before)
                self._lifetime.state, self._last_error = State.CONNECTING, error
            with suppress(TimeoutError):
                async with asyncio.timeout(backoff):
                    await self._cancelled.wait()

    def _split_into_blocks(self, source: BlockSource, block_size: int) -> None:
        """Reset the block state for `block_size`.

        Data that was sent with another block size is not reused.
        """
        check_size(self._request.name, size=source.size, block_size=block_size)
        self._file = FileState(size=source.size, block_size=block_size)
        self._file.schedule.growing = isinstance(source, PipeSource)
        if (known := source.known_digests(block_size)) is not None:
            self._file.digests = known.copy()
        self._transfer = source.transfer_id(self._request.name, block_size)

    def _open_baseline(self, path: Path) -> None:
        """Open the baseline in a worker thread.

        The thread stores the baseline instead of returning it. The waiting task may be cancelled, and nothing
        would then close the baseline.
        """
        from dwcp_runtime.encoding.baseline import Baseline

        try:
            # If the baseline is in a receiver's directory, that receiver has already indexed it.
            index_dirs = [directory / INVENTORY_DIR for directory in path.resolve().parents]
            self._baseline = Baseline(path, on_progress=self._raise_if_cancelled, index_dirs=index_dirs)
        except OSError as error:
            raise DwcpError(
                ErrorCode.IO, f"cannot read the baseline {path}: {error.strerror or error}"
            ) from error

    def _raise_if_cancelled(self, read: int) -> None:
        """Abort reading the baseline if the transfer has been cancelled."""
        if self._stopped or self._cancelled.is_set():
            raise DwcpError(
                ErrorCode.CANCELLED,
                f"the transfer was cancelled after {read} bytes of the baseline were read",
            )

    def progress(self) -> Progress:
        file, steering = self._file, self._steering
        elapsed, has_ended = self._lifetime.elapsed, self._lifetime.ended
        rate = steering.rate
        if has_ended:
            rate = (file.durable - file.resumed) / elapsed if elapsed > 0 else 0.0
        return Progress(
            transfer=self._transfer.hex(),
            name=self._request.name,
            peer=self._request.peer,
            direction="out",
            size=file.size,
            durable=file.durable,
            resumed=file.resumed,
            wire=file.tally.wire,
            resent=file.resent,
            duplicated=file.duplicated,
            begun=self._started_at,
            ended=self._started_at + elapsed if has_ended and self._started_at else None,
            version=self._version,
            rate=rate,
            streams=len(self._session.streams.running) if self._session else 0,
            most_streams=steering.peak_streams,
            lost_streams=file.lost_streams,
            source_changed=file.source_changed,
            baseline_used=file.baseline_used,
            rtt=steering.rtt,
            segments=steering.segments,
            retransmits=steering.retransmits,
            congestion=steering.congestion,
            limit=steering.limited.last,
            limited={limit.value: round(spent, 3) for limit, spent in steering.limited.seconds.items()},
            level=steering.level,
            **self._lifetime.progress_fields(self._last_error),
            **file.tally.progress_fields(),
        )

    @property
    def _version(self) -> Version | None:
        name, status = self._request.source_name, self.status
        if name is None or self._started_at is None:
            return None
        if self._request.source is not None:
            return Version(name=name, modified=self._started_at, tag=self._transfer.hex())
        return None if status is None else Version.from_stat(name, status)
