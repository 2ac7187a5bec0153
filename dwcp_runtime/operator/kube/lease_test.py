import asyncio

import pytest

from dwcp_runtime.operator.kube.client import KubeError
from dwcp_runtime.operator.kube.lease import STOP_SECONDS, TAKE_SECONDS, Leadership
from tests.fakes.virtual_time_loop import run


class Store:
    """One Lease, as the API server keeps it."""

    def __init__(self):
        self.lease = None
        self.version = 0

    def put(self, body):
        wanted = body["metadata"].get("resourceVersion")
        if (self.lease is None) != (wanted is None) or (self.lease and wanted != str(self.version)):
            raise KubeError("conflict", status=409)
        self.version += 1
        self.lease = {**body, "metadata": {**body["metadata"], "resourceVersion": str(self.version)}}
        return self.lease


class Line:
    """One replica's way to the store."""

    def __init__(self, store):
        self.store = store
        self.cut = False
        self.hangs = False
        self.loses_answer = False

    async def _reach(self):
        await asyncio.sleep(3600 if self.hangs else 0.01)
        if self.cut:
            raise KubeError("no route")

    async def _write(self, body):
        await self._reach()
        written = self.store.put(body)
        if self.loses_answer:
            self.loses_answer = False
            # Whoever sends the write again learns that its version is too old.
            return self.store.put(body)
        return written

    async def find(self, _path):
        await self._reach()
        return self.store.lease

    async def create(self, _path, body):
        return await self._write(body)

    async def replace(self, _path, body):
        return await self._write(body)


class Replicas:
    """Some replicas, and who led from when to when."""

    def __init__(self, *names):
        store = Store()
        self.lines = {name: Line(store) for name in names}
        self.led = []
        self.tasks = {name: asyncio.create_task(self.live(name)) for name in names}

    async def live(self, name):
        async def work():
            entry = [name, asyncio.get_running_loop().time() - 1000, None]
            self.led.append(entry)
            try:
                await asyncio.Event().wait()
            finally:
                entry[2] = asyncio.get_running_loop().time() - 1000

        await Leadership(self.lines[name], me=name).run(work)

    async def end(self, *names):
        for name in names or self.tasks:
            self.tasks[name].cancel()
        await asyncio.gather(*(self.tasks[name] for name in names or self.tasks), return_exceptions=True)


def led(names, story):
    """Who led from when to when, where `story` happens to replicas of these names that have a leader."""

    async def live():
        replicas = Replicas(*names)
        await asyncio.sleep(10)
        await story(replicas, replicas.led[0][0])
        await replicas.end()
        return replicas.led

    return run(live())


def test_a_leader_that_ends_hands_over_within_moments():
    async def story(replicas, first):
        await replicas.end(first)
        await asyncio.sleep(5)

    first, second = led("ab", story)
    assert second[1] - first[2] < 3


@pytest.mark.parametrize("fault", ["cut", "hangs"])
def test_a_leader_that_loses_the_api_server_has_stopped_before_another_begins(fault):
    async def story(replicas, first):
        setattr(replicas.lines[first], fault, True)
        await asyncio.sleep(60)

    first, second, *_ = led("ab", story)
    assert first[0] != second[0]
    assert first[2] <= 10 + STOP_SECONDS
    assert 10 + TAKE_SECONDS - 3 <= second[1] <= 10 + TAKE_SECONDS + 3


def test_neither_a_short_absence_of_the_api_server_nor_a_conflict_with_an_own_write_ends_a_leader():
    async def story(replicas, first):
        line = replicas.lines[first]
        line.cut = True
        await asyncio.sleep(STOP_SECONDS - 3)
        line.cut = False
        await asyncio.sleep(60)
        line.loses_answer = True
        await asyncio.sleep(60)

    assert len(led("a", story)) == 1


def test_a_process_that_was_killed_goes_on_under_its_pods_name_at_once():
    async def story(replicas, first):
        line = replicas.lines[first]
        # Nothing is given back by a process that was killed.
        line.cut = True
        await replicas.end(first)
        line.cut = False
        again = asyncio.create_task(replicas.live(first))
        await asyncio.sleep(1)
        again.cancel()

    first, second, *_ = led("ab", story)
    assert (second[0], second[1] - first[2] < 1) == (first[0], True)


def test_work_that_fails_ends_the_process():
    async def live():
        async def work():
            raise ValueError("a fault")

        await Leadership(Line(Store()), me="a").run(work)

    with pytest.raises(ValueError, match="a fault"):
        run(live())
