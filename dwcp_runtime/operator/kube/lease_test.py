import asyncio

import pytest

from dwcp_runtime.operator.kube.client import KubeError
from dwcp_runtime.operator.kube.lease import LEASE_DURATION_SECONDS, RENEW_DEADLINE_SECONDS, LeaderElector
from tests.fakes.virtual_time_loop import run


class FakeLeaseStore:
    """Stores one Lease and checks resourceVersions as the API server does."""

    def __init__(self):
        self.lease = None
        self.version = 0

    def put(self, body):
        expected_version = body["metadata"].get("resourceVersion")
        if (self.lease is None) != (expected_version is None) or (
            self.lease and expected_version != str(self.version)
        ):
            raise KubeError("conflict", status=409)
        self.version += 1
        self.lease = {**body, "metadata": {**body["metadata"], "resourceVersion": str(self.version)}}
        return self.lease


class FakeClient:
    """One replica's connection to the store, with injectable faults."""

    def __init__(self, store):
        self.store = store
        self.partitioned = False
        self.hangs = False
        self.loses_response = False

    async def _connect(self):
        await asyncio.sleep(3600 if self.hangs else 0.01)
        if self.partitioned:
            raise KubeError("no route")

    async def _write(self, body):
        await self._connect()
        written = self.store.put(body)
        if self.loses_response:
            self.loses_response = False
            # The resent write fails because its resourceVersion is out of date.
            return self.store.put(body)
        return written

    async def find(self, _path):
        await self._connect()
        return self.store.lease

    async def create(self, _path, body):
        return await self._write(body)

    async def replace(self, _path, body):
        return await self._write(body)


class Replicas:
    """Competing replicas. `terms` records the name, start time and end time of each leader."""

    def __init__(self, *names):
        store = FakeLeaseStore()
        self.clients = {name: FakeClient(store) for name in names}
        self.terms = []
        self.tasks = {name: asyncio.create_task(self.run_replica(name)) for name in names}

    async def run_replica(self, name):
        async def work():
            entry = [name, asyncio.get_running_loop().time() - 1000, None]
            self.terms.append(entry)
            try:
                await asyncio.Event().wait()
            finally:
                entry[2] = asyncio.get_running_loop().time() - 1000

        await LeaderElector(self.clients[name], identity=name).run(work)

    async def stop(self, *names):
        for name in names or self.tasks:
            self.tasks[name].cancel()
        await asyncio.gather(*(self.tasks[name] for name in names or self.tasks), return_exceptions=True)


def leadership_terms(names, scenario):
    """Start the replicas, run `scenario` once they have a leader, and return the leadership terms."""

    async def main():
        replicas = Replicas(*names)
        await asyncio.sleep(10)
        await scenario(replicas, replicas.terms[0][0])
        await replicas.stop()
        return replicas.terms

    return run(main())


def test_stopped_leader_hands_over_the_lease_within_seconds():
    async def scenario(replicas, first):
        await replicas.stop(first)
        await asyncio.sleep(5)

    first, second = leadership_terms("ab", scenario)
    assert second[1] - first[2] < 3


@pytest.mark.parametrize("fault", ["partitioned", "hangs"])
def test_partitioned_leader_stops_before_another_replica_takes_over(fault):
    async def scenario(replicas, first):
        setattr(replicas.clients[first], fault, True)
        await asyncio.sleep(60)

    first, second, *_ = leadership_terms("ab", scenario)
    assert first[0] != second[0]
    assert first[2] <= 10 + RENEW_DEADLINE_SECONDS
    assert 10 + LEASE_DURATION_SECONDS - 3 <= second[1] <= 10 + LEASE_DURATION_SECONDS + 3


def test_leader_survives_a_short_outage_and_a_conflict_with_its_own_write():
    async def scenario(replicas, first):
        client = replicas.clients[first]
        client.partitioned = True
        await asyncio.sleep(RENEW_DEADLINE_SECONDS - 3)
        client.partitioned = False
        await asyncio.sleep(60)
        client.loses_response = True
        await asyncio.sleep(60)

    assert len(leadership_terms("a", scenario)) == 1


def test_restarted_process_resumes_its_pods_lease_immediately():
    async def scenario(replicas, first):
        client = replicas.clients[first]
        # A killed process does not release the Lease.
        client.partitioned = True
        await replicas.stop(first)
        client.partitioned = False
        restarted = asyncio.create_task(replicas.run_replica(first))
        await asyncio.sleep(1)
        restarted.cancel()

    first, second, *_ = leadership_terms("ab", scenario)
    assert (second[0], second[1] - first[2] < 1) == (first[0], True)


def test_exception_in_leader_work_is_propagated():
    async def main():
        async def work():
            raise ValueError("a fault")

        await LeaderElector(FakeClient(FakeLeaseStore()), identity="a").run(work)

    with pytest.raises(ValueError, match="a fault"):
        run(main())
