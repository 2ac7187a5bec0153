"""Test a real member's memory use while large values change and some watch clients read nothing."""

import asyncio
import re
from pathlib import Path

import pytest

from tests.fakes.key_client import put

WATCHES = 64
VALUES = 10
MAX_MEMORY_MB = 256
"""For the agent and etcd together: the memory of a pod in the smallest region. Without clients they use
80.
"""


def peak_memory_mb(pid):
    """Return the peak resident memory of a process."""
    match = re.search(r"VmHWM:\s+(\d+) kB", Path(f"/proc/{pid}/status").read_text())
    return int(match[1]) >> 10


async def watch_client(lab, ready, *, reads):
    """Open a watch, and either read until all values have arrived or never read."""
    reader, writer = await asyncio.open_connection(f"{lab.net}.1", 9090)
    writer.write(b"GET /v1/watch?prefix=vm/ HTTP/1.1\r\nHost: x\r\n\r\n")
    await reader.readuntil(b'"events"')
    ready.release()
    tail = b""
    count = 0
    while reads and count < VALUES:
        chunk = await reader.read(1 << 16)
        assert chunk, f"cut off after {count} values"
        count += (tail + chunk).count(b'"value"')
        # The word may span two chunks. Keep too few bytes for it to be counted twice.
        tail = chunk[-6:]
    if not reads:
        await asyncio.Event().wait()


@pytest.mark.long(seconds=25)
async def test_unread_watch_events_do_not_accumulate_in_memory(lab):
    lab.start_cluster(0)
    etcd = int((lab.root / "0" / "etcd.pid").read_text().split()[0])
    ready = asyncio.Semaphore(0)
    watchers = [asyncio.create_task(watch_client(lab, ready, reads=bool(n % 2))) for n in range(WATCHES)]
    for _ in watchers:
        await ready.acquire()
    for number in range(VALUES):
        await asyncio.to_thread(put, lab, 0, f"vm/{number}", bytes(1 << 20))
    async with asyncio.timeout(120):
        await asyncio.gather(*watchers[1::2])
    for watcher in watchers[::2]:
        watcher.cancel()
    assert peak_memory_mb(lab.agents[0].pid) + peak_memory_mb(etcd) < MAX_MEMORY_MB
