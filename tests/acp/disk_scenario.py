"""Scenario in which the leader's disk fills up, and the space is later freed."""

from __future__ import annotations

import asyncio
import errno
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from dwcp_runtime.consensus.etcd.errors import EtcdError
from tests.acp.testbed import Testbed

VOLUME_MEBIBYTES = 400
"""Enough for etcd's log, which it preallocates in 64 MiB segments, but too little for the agent to
snapshot.
"""
WRITES = 150
WRITE_BYTES = 200_000
"""The writes total more than the rest of a log segment, so the member must allocate disk space."""


async def leader_disk_fills_up(testbed: Testbed) -> None:
    cluster = await testbed.healthy_cluster()
    victim = cluster.leader
    cluster.kill(victim)
    with small_volume(cluster.data(victim), VOLUME_MEBIBYTES):
        cluster.start(victim)
        await cluster.wait_until_healthy(5)
        await testbed.make_leader(cluster, victim)

        async def fault() -> None:
            fill_disk(cluster.data(victim))
            other = cluster.address(cluster.followers()[0])
            for _ in range(WRITES):
                try:
                    async with asyncio.timeout(3):
                        await testbed.store.do(other, "put", "large", "x" * WRITE_BYTES)
                except (EtcdError, TimeoutError):
                    await asyncio.sleep(0.1)
            assert "no space left" in cluster.log_text(victim), "the full disk was not logged"
            free_space(cluster.data(victim))

        await testbed.measure("the leader's disk is full", cluster, fault)
        cluster.kill(victim)
    cluster.start(victim)
    await cluster.wait_until_healthy(5)


SCENARIOS = {
    "A leader with a full disk does not stop the others, and recovers when space is freed": (
        leader_disk_fills_up
    ),
}


_BALLAST = "ballast"


@contextmanager
def small_volume(directory: Path, mebibytes: int) -> Iterator[None]:
    """Move `directory` onto a small file system. It must not be in use when the context starts or ends."""
    backup = directory.with_name(f"{directory.name}-kept")
    directory.rename(backup)
    directory.mkdir()
    _run("mount", "-t", "tmpfs", "-o", f"size={mebibytes}m", "tmpfs", str(directory))
    try:
        shutil.copytree(backup, directory, dirs_exist_ok=True)
        shutil.rmtree(backup)
        yield
        shutil.copytree(directory, backup)
    finally:
        _run("umount", "-l", str(directory))
        if backup.exists():
            directory.rmdir()
            backup.rename(directory)


def fill_disk(directory: Path) -> int:
    """Use up all free space, and return the number of bytes written."""
    with (directory / _BALLAST).open("wb", buffering=0) as ballast:
        for size in (1 << 20, 1 << 12, 1):
            try:
                while True:
                    ballast.write(bytes(size))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
        return ballast.tell()


def free_space(directory: Path) -> None:
    (directory / _BALLAST).unlink()


def _run(*argv: str) -> None:
    subprocess.run(argv, check=True, capture_output=True)
