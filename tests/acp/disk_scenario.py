"""A disk that is full, and then isn't."""

from __future__ import annotations

import asyncio
import errno
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from dwcp_runtime.consensus.etcd.errors import EtcdError
from tests.acp.testbed import Site

VOLUME_MEBIBYTES = 400
"""Room for etcd's log, which it reserves in pieces of 64 MiB. The agent takes no snapshot with so little."""
WRITES = 150
WRITE_BYTES = 200_000
"""More in all than the rest of a log piece: the member must ask its disk for room."""


async def a_full_disk_of_the_leader_stops_nobody_else(site: Site) -> None:
    group = await site.five()
    victim = group.leader
    group.kill(victim)
    with small(group.data(victim), VOLUME_MEBIBYTES):
        group.start(victim)
        await group.healthy(5)
        await site.lead(group, victim)

        async def fault() -> None:
            fill(group.data(victim))
            other = group.address(group.followers()[0])
            for _ in range(WRITES):
                try:
                    async with asyncio.timeout(3):
                        await site.store.do(other, "put", "large", "x" * WRITE_BYTES)
                except (EtcdError, TimeoutError):
                    await asyncio.sleep(0.1)
            assert "no space left" in group.said(victim), "the disk was full and nobody said so"
            make_room(group.data(victim))

        await site.measure("the leader's disk is full", group, fault)
        group.kill(victim)
    group.start(victim)
    await group.healthy(5)


SCENARIOS = {
    "A full disk of the leader stops nobody else, and with room it comes back": (
        a_full_disk_of_the_leader_stops_nobody_else
    ),
}


_BALLAST = "ballast"


@contextmanager
def small(folder: Path, mebibytes: int) -> Iterator[None]:
    """Make `folder`, with what is in it, a file system of its own; nobody may use it at the ends."""
    kept = folder.with_name(f"{folder.name}-kept")
    folder.rename(kept)
    folder.mkdir()
    _run("mount", "-t", "tmpfs", "-o", f"size={mebibytes}m", "tmpfs", str(folder))
    try:
        shutil.copytree(kept, folder, dirs_exist_ok=True)
        shutil.rmtree(kept)
        yield
        shutil.copytree(folder, kept)
    finally:
        _run("umount", "-l", str(folder))
        if kept.exists():
            folder.rmdir()
            kept.rename(folder)


def fill(folder: Path) -> int:
    """Leave no room at all; how many bytes that took."""
    with (folder / _BALLAST).open("wb", buffering=0) as ballast:
        for size in (1 << 20, 1 << 12, 1):
            try:
                while True:
                    ballast.write(bytes(size))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
        return ballast.tell()


def make_room(folder: Path) -> None:
    (folder / _BALLAST).unlink()


def _run(*words: str) -> None:
    subprocess.run(words, check=True, capture_output=True)
