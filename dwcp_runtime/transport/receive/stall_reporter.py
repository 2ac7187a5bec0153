"""Tell a peer that its request is stuck on a hung volume, because PINGs alone would keep it waiting.

A request is stuck if it has made no progress, and the volume has neither answered a probe nor completed a
write for four seconds.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.receive.volume_monitor import TICK_SECONDS, VolumeMonitor
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.frames import Stalled
from dwcp_runtime.transport.wire.limits import MIN_STALL_SECONDS


class StallReporter:
    """Watches the volume on behalf of one connection."""

    def __init__(self, connection: FrameConnection, monitor: VolumeMonitor) -> None:
        self._connection = connection
        self._monitor = monitor
        self._has_progressed = False

    def record_progress(self) -> None:
        """Record work that the peer cannot see, such as hashing a block. Safe to call from any thread."""
        self._has_progressed = True

    @contextmanager
    def running(self) -> Iterator[None]:
        task = asyncio.create_task(self._run())
        try:
            yield
        finally:
            task.cancel()

    async def _run(self) -> None:
        silent_at_progress = 0.0
        # The task that serves the connection detects a disconnected peer.
        with suppress(DwcpError):
            while True:
                # Most requests end before the first tick, and need no probe.
                await asyncio.sleep(TICK_SECONDS)
                self._monitor.start_probe()
                silent = self._monitor.silent_seconds
                if self._has_progressed or silent < silent_at_progress:
                    self._has_progressed, silent_at_progress = False, silent
                seconds = int(silent - silent_at_progress)
                if seconds >= MIN_STALL_SECONDS:
                    await self._connection.send(Stalled(seconds=seconds))
