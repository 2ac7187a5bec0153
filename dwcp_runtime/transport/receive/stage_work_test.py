import asyncio
import threading

import pytest

from dwcp_runtime.transport.receive.stage_work import StageWork
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode


async def test_wait_idle_waits_for_a_thread_whose_caller_was_cancelled():
    started, resume, ended = threading.Event(), threading.Event(), []

    def work():
        started.set()
        resume.wait(10)
        ended.append(True)

    stage = StageWork()
    caller = asyncio.ensure_future(stage.run(work))
    await asyncio.get_running_loop().run_in_executor(None, started.wait)
    caller.cancel()
    idle = asyncio.ensure_future(stage.wait_idle())
    await asyncio.wait({caller})
    assert not idle.done()
    resume.set()
    await idle
    assert ended


async def test_stop_keeps_the_first_error():
    stage = StageWork()
    stage.raise_if_stopped()
    for code in (ErrorCode.NO_SPACE, ErrorCode.IO):
        stage.stop(DwcpError(code, "the disk"))
    for _ in range(2):
        with pytest.raises(DwcpError, match="no-space: "):
            await stage.wait_stopped()
