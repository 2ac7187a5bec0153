"""Compute the SHA-256 of recovery point disks on demand, in background threads that clients poll."""

from __future__ import annotations

import asyncio
import logging
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

from charts_py.contract.access import http_paths
from dwcp_runtime.node_agent import thin_disks
from dwcp_runtime.process import logs
from dwcp_runtime.vms.integrity import verification
from dwcp_runtime.vms.integrity.verification import verify_disk
from dwcp_runtime.vms.recovery_points.record import Disk
from dwcp_runtime.vms.recovery_points.store_layout import StoredPoint, thin_file

MAX_CONCURRENT_READS: Final = 2

MIN_REREAD_INTERVAL_SECONDS: Final = 60.0
"""A client can force a disk to be read again only this often, and never twice at the same time."""

ABANDON_AFTER_SECONDS: Final = 3.0 * http_paths.STALL_SECONDS
"""Stop reading a recovery point's disks if no client has polled any of them for this long. The API polls
every 2 seconds while its client waits. If an API pod goes silent, the client may need two stalled requests to
reach another pod."""

_log = logs.logger("points")


@dataclass(kw_only=True)
class ChecksumJob:
    """The progress of reading one disk. `done` is in bytes."""

    done: int = 0
    damage: str | None = None
    error: str | None = None
    """Why the disk could not be read. It may be intact."""
    polled_at: float = field(default_factory=time.monotonic)

    @property
    def has_failed(self) -> bool:
        return self.damage is not None or self.error is not None

    def advance(self, done: int) -> None:
        if time.monotonic() - self.polled_at > ABANDON_AFTER_SECONDS:
            raise _AbandonedError
        self.done = done


class _AbandonedError(Exception):
    """No client waits for the checksum any more."""


class DiskChecksums:
    """Runs and tracks the checksum jobs. Call `close` when done."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._jobs: dict[Path, ChecksumJob] = {}
        self._discarded_at: dict[Path, float] = {}
        self._threads = ThreadPoolExecutor(MAX_CONCURRENT_READS, thread_name_prefix="sha256")

    async def discard(self, point: StoredPoint, disk: Disk) -> None:
        """Discard a disk's cached checksums, because a client downloaded data that does not match them."""
        now, path = time.monotonic(), point.disk(disk.name)
        self._discarded_at = {
            key: at for key, at in self._discarded_at.items() if now - at < MIN_REREAD_INTERVAL_SECONDS
        }
        if path not in self._discarded_at:
            self._discarded_at[path] = now
            logs.event(_log, "disk-reread-requested", vm=point.vm, point=point.path.name, disk=disk.name)
            with suppress(OSError):
                await asyncio.to_thread(verification.delete_cached_sha256, point, disk.name)

    async def sha256(
        self, point: StoredPoint, disk: Disk, *, thin: bool, is_first_poll: bool
    ) -> str | ChecksumJob:
        """Return the SHA-256 of the raw or thin disk, or the job that is computing it.

        A failed job is returned once, and only to a client that was waiting for it. It can be days older than
        another client's first poll, and the volume or the disk may have been repaired since.
        """
        # The API polls one disk at a time, but its client waits for all of them.
        for other_disk in point.record.disks:
            if running := self._jobs.get(_job_key(point, other_disk, thin=thin)):
                running.polled_at = time.monotonic()
        checksum = await asyncio.to_thread(cached_sha256, point, disk, thin=thin)
        if checksum is not None:
            return checksum
        path = _job_key(point, disk, thin=thin)
        job = self._jobs.get(path)
        if job is None or (job.has_failed and is_first_poll):
            job = self._jobs[path] = ChecksumJob()
            self._threads.submit(self._read, point, disk, thin, job)
        elif job.has_failed:
            del self._jobs[path]
        return job

    def _read(self, point: StoredPoint, disk: Disk, thin: bool, job: ChecksumJob) -> None:
        path = _job_key(point, disk, thin=thin)
        read = thin_disks.read_thin if thin else partial(verify_disk, sha256=True)
        damage = error = None
        try:
            damage = read(self._directory, point, disk, on_progress=job.advance)
        except _AbandonedError:
            logs.event(_log, "checksum-abandoned", vm=point.vm, file=str(path), done=job.done)
        except Exception as problem:
            # An exception in this thread would otherwise go unnoticed.
            error = getattr(problem, "strerror", None) or str(problem)
            logs.event(_log, "disk-not-read", level=logging.WARNING, vm=point.vm, file=str(path), error=error)
        if damage is None and error is None:
            del self._jobs[path]
        job.damage, job.error = damage, error

    def close(self) -> None:
        self._threads.shutdown(wait=False, cancel_futures=True)


def cached_sha256(point: StoredPoint, disk: Disk, *, thin: bool) -> str | None:
    return thin_disks.cached_sha256(point, disk) if thin else verification.cached_sha256(point, disk.name)


def _job_key(point: StoredPoint, disk: Disk, *, thin: bool) -> Path:
    """Return the path that identifies a job. For a thin disk, no such file exists."""
    return point.path / thin_file(disk.name) if thin else point.disk(disk.name)
