import asyncio
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from dwcp_runtime.consensus import pause_guard, pause_timer


@pytest.fixture
def guarded():
    with subprocess.Popen(["sleep", "600"]) as process:
        yield process
        process.kill()


def guard_pid() -> int:
    children = [
        pid for each in Path("/proc/self/task").glob("*/children") for pid in each.read_text().split()
    ]
    (guard,) = (pid for pid in children if pause_timer.__file__ in Path(f"/proc/{pid}/cmdline").read_text())
    return int(guard)


@pytest.mark.slow
async def test_frozen_process_is_killed_without_help_from_the_agent(guarded, caplog):
    async with pause_guard.killed_if_frozen(guarded.pid, seconds=1):
        for pid in (guard_pid(), guarded.pid):
            os.kill(pid, signal.SIGSTOP)
        # This blocks the event loop, as if the agent were frozen too.
        assert guarded.wait(30) == -signal.SIGKILL
    assert "etcd-killed-after-pause" in caplog.text


@pytest.mark.slow
async def test_running_process_outlives_the_timer_a_sigterm_to_the_guard_and_the_block(guarded, caplog):
    async with pause_guard.killed_if_frozen(guarded.pid, seconds=3):
        guard = guard_pid()
        os.kill(guard, signal.SIGTERM)
        await asyncio.sleep(3.5)
    assert not Path(f"/proc/{guard}").exists()
    with pytest.raises(subprocess.TimeoutExpired):
        guarded.wait(0.2)
    assert not caplog.text


async def test_guard_that_cannot_start_is_logged_and_kills_nothing(guarded, monkeypatch, caplog):
    monkeypatch.setattr(sys, "executable", "/bin/false")
    async with pause_guard.killed_if_frozen(guarded.pid):
        assert "no-pause-guard" in caplog.text
    assert guarded.poll() is None
