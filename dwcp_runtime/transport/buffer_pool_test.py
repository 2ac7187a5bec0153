import asyncio
import gc
import weakref

import pytest

from dwcp_runtime.transport import buffer_pool
from dwcp_runtime.transport.buffer_pool import BufferPool
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import image


async def start_waiter(pool):
    """Return a task that is blocked waiting for a buffer."""
    task = asyncio.create_task(pool.acquire())
    await asyncio.sleep(0)
    assert not task.done()
    return task


async def test_waiters_get_released_buffers_in_fifo_order():
    pool = BufferPool(count=1, size=8)
    buffer = await pool.acquire()
    first, second = await start_waiter(pool), await start_waiter(pool)
    pool.release(buffer)
    assert await first is buffer
    assert not second.done()
    pool.release(buffer)
    assert await second is buffer


async def test_cancelled_waiter_does_not_leak_a_buffer():
    pool = BufferPool(count=1, size=8)
    buffer = await pool.acquire()
    waiter = await start_waiter(pool)
    pool.release(buffer)
    waiter.cancel()
    await asyncio.gather(waiter, return_exceptions=True)
    assert await asyncio.wait_for(pool.acquire(), 1) is buffer


async def test_grow_wakes_waiters_and_never_shrinks_the_pool():
    pool = BufferPool(count=1, size=8)
    await pool.acquire()
    waiter = await start_waiter(pool)
    pool.grow(2)
    await asyncio.wait_for(waiter, 1)
    pool.grow(1)
    assert pool.max_bytes == 16


class Buffer(bytearray):
    """A buffer that can be tracked in a `WeakSet`."""

    __hash__ = object.__hash__


@pytest.fixture
def buffers(monkeypatch):
    """Track the buffers that are in memory, with automatic garbage collection disabled."""
    live = weakref.WeakSet()
    allocate = BufferPool._allocate

    def tracked_allocate(pool):
        buffer = Buffer(allocate(pool))
        live.add(buffer)
        return memoryview(buffer)

    monkeypatch.setattr(BufferPool, "_allocate", tracked_allocate)
    gc.collect()
    gc.disable()
    yield live
    gc.enable()


@pytest.mark.long(seconds=12)
async def test_buffers_of_finished_transfers_are_freed_when_the_next_one_starts(
    ends, tmp_path, monkeypatch, buffers
):
    monkeypatch.setattr(buffer_pool, "UNCOLLECTED_BYTES", 0)
    transfers = 24
    for number in range(transfers):
        source = image(tmp_path / f"{number}.img", 20 * MIN_BLOCK, seed=number)
        assert (await ends.send(source)).state is State.DONE
        assert len(buffers) < transfers // 2
