"""Many clients of a real member, some of whom read nothing while large values change."""

import asyncio
import re
from pathlib import Path

import pytest

from tests.fakes.key_client import put

WATCHES = 64
VALUES = 10
MOST_MB = 256
"""Of the agent and etcd together: what a pod of the smallest region has. Without clients they take 80."""


def most_memory(pid):
    """That a process ever had, in MB."""
    found = re.search(r"VmHWM:\s+(\d+) kB", Path(f"/proc/{pid}/status").read_text())
    return int(found[1]) >> 10


async def follow(lab, ready, *, reads):
    """Until all values have come."""
    reader, writer = await asyncio.open_connection(f"{lab.net}.1", 9090)
    writer.write(b"GET /v1/watch?prefix=vm/ HTTP/1.1\r\nHost: x\r\n\r\n")
    await reader.readuntil(b'"events"')
    ready.release()
    seen = b""
    count = 0
    while reads and count < VALUES:
        piece = await reader.read(1 << 16)
        assert piece, f"cut off after {count} values"
        count += (seen + piece).count(b'"value"')
        # The word may lie across two pieces, and is counted once.
        seen = piece[-6:]
    if not reads:
        await asyncio.Event().wait()


@pytest.mark.long(seconds=25)
async def test_what_watchers_have_not_read_takes_no_memory(lab):
    lab.start_group(0)
    etcd = int((lab.root / "0" / "etcd.pid").read_text().split()[0])
    ready = asyncio.Semaphore(0)
    following = [asyncio.create_task(follow(lab, ready, reads=bool(n % 2))) for n in range(WATCHES)]
    for _ in following:
        await ready.acquire()
    for number in range(VALUES):
        await asyncio.to_thread(put, lab, 0, f"vm/{number}", bytes(1 << 20))
    async with asyncio.timeout(120):
        await asyncio.gather(*following[1::2])
    for each in following[::2]:
        each.cancel()
    assert most_memory(lab.agents[0].pid) + most_memory(etcd) < MOST_MB
