import asyncio
import logging
from collections import Counter
from contextlib import suppress
from itertools import pairwise

from dwcp_runtime.operator.kube.workqueue import LONGEST_PAUSE_SECONDS, MOST_TOLD, FailureLog, WorkQueue
from tests.fakes.virtual_time_loop import run


def worked(work, add, seconds):
    """The times at which a queue called `work`, in `seconds` of its life."""
    begun, runs = [], Counter()

    async def turn(name):
        begun.append((name, asyncio.get_running_loop().time() - 1000))
        return await work(len(begun))

    async def live():
        queue = WorkQueue(turn, runs)
        add(queue)
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await queue.run()

    run(live())
    return begun, runs


def test_a_name_that_is_added_often_is_worked_on_once_at_a_time_and_once_more():
    async def work(_count):
        await asyncio.sleep(1)

    def add(queue):
        for _ in range(5):
            queue.add("status")
        asyncio.get_running_loop().call_later(0.5, queue.add, "status")

    begun, _ = worked(work, add, 10)

    assert [round(at, 3) for _, at in begun] == [0, 1]


def test_names_do_not_wait_for_each_other():
    async def work(count):
        await asyncio.sleep(60 if count == 1 else 0)

    begun, _ = worked(work, lambda queue: [queue.add(name) for name in "ab"], 10)

    assert [name for name, _ in begun] == ["a", "b"]


def test_work_says_itself_when_it_wants_to_look_again():
    async def work(count):
        return 5.0 if count < 3 else None

    begun, _ = worked(work, lambda queue: queue.add("a"), 100)

    assert [round(at, 3) for _, at in begun] == [0, 5, 10]


def test_a_failure_is_tried_again_after_ever_longer_pauses_whoever_asks_meanwhile():
    async def work(_count):
        raise OSError("away")

    def add(queue):
        queue.add("a")
        for tenth in range(1, 1000):
            asyncio.get_running_loop().call_later(tenth / 10, queue.add, "a")

    begun, runs = worked(work, add, 300)
    pauses = [later - earlier for (_, earlier), (_, later) in pairwise(begun)]

    assert runs == {("a", "failed"): len(begun)}
    assert pauses == sorted(pauses)
    assert pauses[0] < 1
    assert round(pauses[-1], 3) == LONGEST_PAUSE_SECONDS


def test_what_goes_wrong_is_logged_once_until_it_went_well(caplog):
    caplog.set_level(logging.INFO, logger="dwcp.operator")
    failures = FailureLog()

    def said():
        found = [record.getMessage() for record in caplog.records]
        caplog.clear()
        return found

    for _ in range(1000):
        failures.add("status", OSError("no route"))
        failures.add("volumes", OSError("no route"))
        failures.add("status", OSError("no answer"))
    assert said() == ["failed"] * 3
    failures.over("status")
    failures.over("status")
    assert said() == ["recovered"]
    failures.add("status", OSError("no route"))
    failures.add("status", ValueError("no route"), fault=True)
    assert said() == ["failed", "fault"]
    for port in range(1000):
        failures.add("status", OSError(f"no route from port {port}"))
    assert len(said()) == MOST_TOLD - 2
