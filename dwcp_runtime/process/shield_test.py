import asyncio

import pytest

from dwcp_runtime.process.shield import shield


async def test_failure_after_a_cancelled_wait_reaches_the_other_waiter_and_is_not_logged():
    loop, logged = asyncio.get_running_loop(), []
    loop.set_exception_handler(lambda _, context: logged.append(context))
    future = loop.create_future()
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0):
            await shield(future)

    loop.call_soon(future.set_exception, OSError("the disk is full"))
    with pytest.raises(OSError, match="the disk is full"):
        await shield(future)
    assert logged == []
