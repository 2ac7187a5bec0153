"""Passes anonymous files to a running QEMU as block nodes, and takes them back.

QEMU before 9.1 closes a removed descriptor only while its guest runs: see `monitor_fdset_cleanup` in its
monitor/fds.c. Each file therefore has a descriptor set (fdset) whose ID follows from the file's purpose. If
QEMU has kept the file, the next sync uses it again.
"""

from __future__ import annotations

import asyncio
import tempfile
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Final

from blake3 import blake3

from dwcp_runtime.vms.protect.qemu_graph import PREFIX
from dwcp_runtime.vms.protect.qmp import Monitor

_FIRST_FDSET_ID: Final = 1 << 30
"""QEMU gives other programs the lowest free ID, so they never get one of ours. An ID must be below 2^31."""


@dataclass(frozen=True, kw_only=True)
class Descriptor:
    """A file descriptor that a sync has passed to QEMU."""

    fdset: int
    number: int


async def add_read_only(monitor: Monitor, node: str, content: bytes, *, size: int) -> None:
    """Add a node for a file that has `content`, followed by zeros up to `size` bytes."""

    @contextmanager
    def create() -> Iterator[IO[bytes]]:
        with tempfile.NamedTemporaryFile() as image:
            image.write(content)
            image.truncate(max(size, len(content)))
            with Path(image.name).open("rb") as file:
                yield file

    await _add(monitor, node, _fdset_id(f"{content.hex()} {size}"), create, read_only=True, may_reuse=True)


async def add_scratch(
    monitor: Monitor, node: str, *, directory: Path, disk: str, size: int, may_reuse: bool
) -> None:
    """Add a node for a disk's scratch file on the volume of `directory`.

    Args:
        may_reuse: True only if no node of an earlier sync can still be using the disk's scratch file.
    """

    @contextmanager
    def create() -> Iterator[IO[bytes]]:
        # The file is anonymous, so nothing remains after QEMU closes it.
        with tempfile.TemporaryFile(dir=directory) as file:
            file.truncate(size)
            yield file

    fdset = _fdset_id(f"scratch {directory.stat().st_dev} {disk}")
    if await _add(monitor, node, fdset, create, read_only=False, may_reuse=may_reuse):
        await monitor.execute("block_resize", {"node-name": node, "size": size})


def _fdset_id(purpose: str) -> int:
    return _FIRST_FDSET_ID + int.from_bytes(blake3(purpose.encode()).digest(4)) % _FIRST_FDSET_ID


async def _add(
    monitor: Monitor,
    node: str,
    fdset: int,
    create: Callable[[], AbstractContextManager[IO[bytes]]],
    *,
    read_only: bool,
    may_reuse: bool,
) -> bool:
    """Add the node, and return whether it uses a file that QEMU already had."""
    async with monitor.session() as session:
        is_reused = may_reuse and any(each.fdset == fdset for each in await own_descriptors(session))
        if not is_reused:
            # QEMU opens the newest descriptor of a set.
            with create() as file:
                await session.execute("add-fd", {"fdset-id": fdset, "opaque": PREFIX}, file=file.fileno())
        await session.execute(
            "blockdev-add",
            {"driver": "file", "node-name": node, "filename": f"/dev/fdset/{fdset}", "read-only": read_only},
        )
    return is_reused


async def own_descriptors(monitor: Monitor) -> list[Descriptor]:
    return [
        Descriptor(fdset=fdset["fdset-id"], number=entry["fd"])
        for fdset in await monitor.execute("query-fdsets")
        for entry in fdset["fds"]
        if entry.get("opaque") == PREFIX
    ]


@asynccontextmanager
async def held_open(monitor: Monitor) -> AsyncIterator[None]:
    """Keep our files open in this process too, until the end of the block.

    The last process to close a large file waits for the file system. This process then waits instead of QEMU
    and its guest.
    """
    with ExitStack() as stack:
        for each in await own_descriptors(monitor):
            with suppress(OSError):
                stack.enter_context(Path(f"/proc/{monitor.pid}/fd/{each.number}").open("rb"))
        yield
        await asyncio.to_thread(stack.close)
