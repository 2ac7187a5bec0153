import asyncio

import pytest

from dwcp_runtime.api.region import status_cache
from dwcp_runtime.api.region.region_summary import Answers, NoAnswer
from dwcp_runtime.api.region.status_cache import RegionAnswer
from dwcp_runtime.process.clocks import Clocks

AWAY = Answers(consensus=NoAnswer(reason="connection refused"))


class Asking:
    """Counts how often the parts are asked. Each time waits until it is let go, and may fail."""

    def __init__(self):
        self.count = 0
        self.go = asyncio.Event()
        self.fails = False
        self.clocks = Clocks("this server")
        self.region = self.answer()

    def answer(self):
        return RegionAnswer(self.ask, self.orders, region="lab-1", environment="lab", clocks=self.clocks)

    async def ask(self):
        self.count += 1
        await self.go.wait()
        if self.fails:
            raise OSError("broken")
        return AWAY

    async def orders(self):
        # Without consensus nobody can tell them, and nobody waits for that.
        await asyncio.Event().wait()


async def test_all_who_ask_at_about_the_same_time_get_one_answer(monkeypatch):
    asking = Asking()
    first, *others = [asyncio.create_task(asking.region.get()) for _ in range(100)]
    await asyncio.sleep(0)
    first.cancel()
    await asyncio.sleep(0)
    asking.go.set()
    (answer,) = set(await asyncio.gather(*others))
    assert b"connection refused" in answer.json
    assert (await asking.region.get(), asking.count) == (answer, 1)
    monkeypatch.setattr(status_cache, "SHARED_SECONDS", 0.0)
    asking.region = asking.answer()
    await asking.region.get()
    await asking.region.get()
    assert asking.count == 3


async def test_a_fault_is_not_remembered():
    asking = Asking()
    asking.go.set()
    asking.fails = True
    with pytest.raises(OSError, match="broken"):
        await asking.region.get()
    asking.fails = False
    assert await asking.region.get()


async def test_a_clock_that_differs_is_a_problem_of_the_region():
    asking = Asking()
    asking.go.set()
    asking.clocks.hear("consensus", {"Date": "Thu, 24 Dec 2020 08:00:00 GMT"})
    assert "the clocks of this server and consensus differ by " in (await asking.region.get()).text.decode()
