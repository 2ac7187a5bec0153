import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

from dwcp_runtime.transport.connection.in_thread import in_thread


async def test_cancel_skips_queued_work_and_discards_the_result_of_running_work():
    started, release, done = threading.Event(), threading.Event(), []
    loop_errors = []
    asyncio.get_running_loop().set_exception_handler(lambda loop, context: loop_errors.append(context))

    def slow(name):
        started.set()
        release.wait(10)
        done.append(name)

    with ThreadPoolExecutor(1) as threads:
        first, second = in_thread(threads, slow, "first"), in_thread(threads, slow, "second")
        await asyncio.to_thread(started.wait)
        first.cancel()
        second.cancel()
        release.set()
        await in_thread(threads, int)
    assert done == ["first"]
    assert not loop_errors
    assert first.cancelled()
    assert second.cancelled()
