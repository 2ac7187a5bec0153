"""Keeps the scratch data of a sync from filling a volume, which may also hold the disks of running VMs."""

from __future__ import annotations

import asyncio
import ctypes
import shutil
import subprocess
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.errors import RetryableError, VmError

FLOOR_BYTES: Final = 1 << 30
"""The free space that scratch data never uses."""

MIN_FREE_BYTES: Final = FLOOR_BYTES + (1 << 30)
"""Every sync gives up below this much free space. The margin absorbs the writes until the snapshots have
ended. The speed of the volume bounds those writes, so the margin does not grow with the number of disks.
"""

RESERVE_BYTES: Final = 512 << 20
"""Preallocated past the end of a scratch file, in case another program fills the volume between checks."""

CHECK_INTERVAL_SECONDS: Final = 0.25

_STEP_BYTES: Final = 16 << 20
"""Space is preallocated in steps, so that concurrent syncs cannot all count on the same free space."""

_KEEP_SIZE: Final = 1
"""FALLOC_FL_KEEP_SIZE of fallocate(2)."""

_LIBC: Final = ctypes.CDLL(None, use_errno=True)

_RESUME_SCRIPT: Final = """\
while sleep 0.25 && kill -0 $PPID; do
  [ $(($(stat -f -c '%a * %S' -- "$1"))) -ge "$2" ] || kill -CONT $PPID
done
"""


@dataclass(frozen=True, kw_only=True)
class ScratchFile:
    """A scratch file that grows at its end, and whose failure to grow would fail the guest's write."""

    path: Path
    max_size: int

    def reserve(self) -> range:
        """Return the offsets that should be preallocated."""
        size = self.path.stat().st_size
        return range(size, min(size + RESERVE_BYTES, self.max_size))

    def missing_bytes(self) -> int:
        reserve = self.reserve()
        return max(0, min(len(reserve), reserve.stop - self.path.stat().st_blocks * 512))


def require_space(directory: Path, files: Sequence[ScratchFile] = ()) -> None:
    """Extend the reserves of `files`. Raise RetryableError if the volume would have too little free space.

    If the file system cannot preallocate, the reserves only count against its free space.
    """
    try:
        missing = {file: file.missing_bytes() for file in files}
        _require_free(directory, sum(missing.values()))
        for file in filter(missing.get, files):
            _preallocate(file)
    except FileNotFoundError:
        # libvirt deletes the scratch files when a backup ends.
        raise RetryableError(
            f"the scratch data in {directory} is gone: the VM has stopped, or another program stopped the "
            "backup job that this sync was reading from"
        ) from None
    except OSError as error:
        raise RetryableError(f"cannot check the scratch space in {directory}: {error.strerror}") from error


def _require_free(directory: Path, reserve_bytes: int = 0) -> None:
    if shutil.disk_usage(directory).free - reserve_bytes < MIN_FREE_BYTES:
        raise RetryableError(
            f"{directory} has too little free space for the blocks that the VM overwrites during a sync. To "
            f"keep the VMs running, a sync gives up if it would leave less than {MIN_FREE_BYTES >> 30} GiB; "
            "free some space on that volume"
        )


def _preallocate(file: ScratchFile) -> None:
    reserve = file.reserve()
    with file.path.open("rb+") as opened:
        for offset in reserve[::_STEP_BYTES]:
            _require_free(file.path.parent)
            length = min(_STEP_BYTES, reserve.stop - offset)
            if _LIBC.fallocate64(opened.fileno(), _KEEP_SIZE, ctypes.c_int64(offset), ctypes.c_int64(length)):
                return


@asynccontextmanager
async def guard(
    directory: Path, files: Sequence[ScratchFile], end_snapshot: Callable[[], Awaitable[None]]
) -> AsyncIterator[asyncio.Future[str]]:
    """Call `require_space` throughout the block, and end the snapshot as soon as that fails.

    The snapshot ends without waiting for its readers, because the guest keeps writing meanwhile. The yielded
    future gets the reason before that, and its owner must then stop reading. The reason replaces any error of
    the block.
    """
    loop = asyncio.get_running_loop()
    reason: asyncio.Future[str] = loop.create_future()
    # The loop's default threads can all be waiting for slow disks.
    thread = ThreadPoolExecutor(max_workers=1, thread_name_prefix="scratch")

    async def watch() -> None:
        try:
            while True:
                await loop.run_in_executor(thread, require_space, directory, files)
                await asyncio.sleep(CHECK_INTERVAL_SECONDS)
        except RetryableError as error:
            reason.set_result(str(error))
        # The view's own cleanup follows, and reports a failure.
        with suppress(VmError):
            await end_snapshot()

    watching = asyncio.create_task(watch())
    try:
        with _resumed_when_low(directory):
            yield reason
    except Exception:
        if reason.done():
            raise RetryableError(reason.result()) from None
        raise
    finally:
        if not reason.done():
            watching.cancel()
        await asyncio.wait({watching})
        thread.shutdown(wait=False)


@contextmanager
def _resumed_when_low(directory: Path) -> Iterator[None]:
    """Resume this process if it is suspended, as by Ctrl-Z, while the volume runs low."""
    with subprocess.Popen(
        ["/bin/sh", "-c", _RESUME_SCRIPT, "dwcp-scratch-guard", directory, str(MIN_FREE_BYTES)],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    ) as watchdog:
        try:
            yield
        finally:
            watchdog.kill()
