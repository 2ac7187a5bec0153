"""Notice that the volume of a receiver's directory hangs, as it does when an NFS server is lost.

The duration of a transfer's own system calls proves nothing, because syncing a large file can take minutes on
a healthy volume. The monitor therefore times a small probe of its own.
"""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

from dwcp_runtime.transport.wire.limits import MIN_STALL_SECONDS

TICK_SECONDS: Final = 0.5

_SECTORS_WRITTEN_FIELD: Final = 6
"""The position of that counter in a block device's `stat` file."""


def probe_volume(directory: Path) -> int | None:
    """Block until the volume has handled a write, and return its device number if it is known.

    An error counts as a response, because a transfer reports it by itself.
    """
    device = None
    with suppress(OSError):
        file = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
        try:
            device = os.fstat(file).st_dev
            # A network file system always asks its server for this.
            os.fstatvfs(file)
            # This write changes only the directory's ctime, and needs no permission.
            os.fchown(file, -1, -1)
            os.fsync(file)
        finally:
            os.close(file)
    return device


def sectors_written(device: int | None) -> int | None:
    """Return how many sectors a block device has finished writing, or None for any other kind of volume."""
    if device is None:
        return None
    try:
        fields = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()
        return int(fields[_SECTORS_WRITTEN_FIELD])
    except (OSError, ValueError, IndexError):
        return None


class VolumeMonitor:
    """Probes the volume of `directory` on demand, with at most one probe at a time.

    `on_change` is called with True when the volume stalls, and with False when it responds again.
    """

    def __init__(self, directory: Path, on_change: Callable[[bool], None]) -> None:
        self.silent_seconds = 0.0
        """How long the volume has left the current probe unanswered without doing other work."""
        self._directory = directory
        self._on_change = on_change
        self._device: int | None = None
        with suppress(OSError):
            self._device = directory.stat().st_dev
        self._probing: asyncio.Task[None] | None = None
        self._responding = asyncio.Event()
        self._responding.set()

    @property
    def is_stalled(self) -> bool:
        return not self._responding.is_set()

    async def wait_responding(self) -> None:
        await self._responding.wait()

    def start_probe(self) -> None:
        """Start a probe, unless one is running or has just ended."""
        if self._probing is None or self._probing.done():
            self._probing = asyncio.create_task(self._probe())

    def close(self) -> None:
        if self._probing is not None:
            self._probing.cancel()

    async def _probe(self) -> None:
        loop, answered = asyncio.get_running_loop(), asyncio.Event()

        def probe() -> None:
            self._device = probe_volume(self._directory) or self._device
            # The loop may have closed in the meantime.
            with suppress(RuntimeError):
                loop.call_soon_threadsafe(answered.set)

        # A hung volume soon blocks every thread of the executors, so the probe needs its own.
        threading.Thread(target=probe, name="volume-probe", daemon=True).start()
        written = sectors_written(self._device)
        while True:
            await asyncio.sleep(TICK_SECONDS)
            if answered.is_set():
                break
            # On a busy disk, the probe can wait long behind other writes.
            before, written = written, sectors_written(self._device)
            # Count ticks rather than elapsed time, because this process may have been suspended.
            self._set_silence(self.silent_seconds + TICK_SECONDS if written == before else 0.0)
        self._set_silence(0.0)

    def _set_silence(self, seconds: float) -> None:
        self.silent_seconds = seconds
        is_stalled = seconds >= MIN_STALL_SECONDS
        if is_stalled == self.is_stalled:
            return
        if is_stalled:
            self._responding.clear()
        else:
            self._responding.set()
        self._on_change(is_stalled)
