"""Only progress extends a sender's patience. `tests/dwcp/hung_volume_test.py` uses a real hung volume."""

import asyncio
import itertools
import threading
import time

import pytest

from dwcp_runtime.transport.connection.patience import ReceiverStalledError
from dwcp_runtime.transport.receive import stall_reporter, volume_monitor
from dwcp_runtime.transport.receive.staging import Staging
from tests.fakes.transfer_ends import image, receiving

STALL_SECONDS = 1

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def short_timeouts(monkeypatch):
    for module in (stall_reporter, volume_monitor):
        monkeypatch.setattr(module, "TICK_SECONDS", 0.125)
        monkeypatch.setattr(module, "MIN_STALL_SECONDS", STALL_SECONDS)
    monkeypatch.setattr(volume_monitor, "sectors_written", lambda device: None)


@pytest.fixture
def probe_hangs(monkeypatch):
    released = threading.Event()
    monkeypatch.setattr(volume_monitor, "probe_volume", lambda directory: released.wait() and None)
    yield
    released.set()


def open_slowly(monkeypatch, *, reports_progress):
    """Make the receiver busy for longer than the sender's patience before it accepts a file."""
    open_stage = Staging.open

    def work(*arguments, on_progress, **options):
        deadline = time.monotonic() + 2 * STALL_SECONDS
        while time.monotonic() < deadline:
            time.sleep(0.01)
            if reports_progress:
                on_progress(0)
        return open_stage(*arguments, on_progress=on_progress, **options)

    monkeypatch.setattr(Staging, "open", work)


async def send(tmp_path):
    async with receiving(tmp_path / "in") as ends:
        sender = ends.sender(image(tmp_path / "file", 1000), retry_timeout=0)
        await sender.run()
        await ends.receiver.wait_idle()
    return sender.error


async def test_long_work_on_a_responsive_volume_finishes(tmp_path, monkeypatch):
    monkeypatch.setattr(volume_monitor, "probe_volume", lambda directory: None)
    open_slowly(monkeypatch, reports_progress=False)
    assert await send(tmp_path) is None


async def test_work_that_progresses_finishes_while_the_probe_waits(tmp_path, monkeypatch, probe_hangs):
    open_slowly(monkeypatch, reports_progress=True)
    assert await send(tmp_path) is None


async def test_disk_that_is_busy_writing_is_not_stalled(tmp_path, monkeypatch, probe_hangs):
    sectors = itertools.count()
    monkeypatch.setattr(volume_monitor, "sectors_written", lambda device: next(sectors))
    open_slowly(monkeypatch, reports_progress=False)
    assert await send(tmp_path) is None


async def test_sender_gives_up_if_nothing_progresses(tmp_path, monkeypatch, probe_hangs):
    released, open_stage = threading.Event(), Staging.open
    monkeypatch.setattr(Staging, "open", lambda *a, **options: released.wait() and open_stage(*a, **options))
    async with receiving(tmp_path / "in") as ends:
        sender = ends.sender(image(tmp_path / "file", 1000), retry_timeout=0)
        try:
            await asyncio.wait_for(sender.run(), 60)
        finally:
            released.set()
        await ends.receiver.wait_idle()
    assert isinstance(sender.error, ReceiverStalledError)
