import asyncio
from itertools import count

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.consensus import measurements
from dwcp_runtime.consensus.agent_state import AgentState
from dwcp_runtime.consensus.decisions.peer_map import parse
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.measurements import MEDIAN_WINDOW, FsyncLatency, Measurements, RoundTrips

PEERS = parse("lab-{i}=127.0.0.{i+1}")


@pytest.mark.parametrize("error", [RuntimeError("a fault"), EtcdError("no answer")], ids=["fault", "etcd"])
async def test_measuring_continues_after_a_failure(monkeypatch, error):
    monkeypatch.setattr(measurements, "MEASURE_INTERVAL_SECONDS", 0.0)
    measured = Measurements(PEERS, EtcdClient("http://127.0.0.1:1"))
    called_again, calls = asyncio.Event(), count()

    async def broken(_peers):
        if next(calls):
            called_again.set()
        raise error

    measured.round_trips.measure = broken
    task = asyncio.create_task(measured.run(AgentState()))
    await asyncio.wait_for(called_again.wait(), 5)
    task.cancel()


def test_median_ignores_old_samples_and_a_single_outlier():
    trips = RoundTrips()
    for seconds in (1.0,) * MEDIAN_WINDOW + (9.0,) + (2.0,) * (MEDIAN_WINDOW - 1):
        trips.add_sample("lab-1", seconds)
    assert trips.medians == {"lab-1": 2.0}


async def test_round_trip_is_measured_and_dropped_when_the_member_leaves():
    server = await asyncio.start_server(lambda reader, writer: writer.close(), "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    reachable, unreachable = parse(
        f"lab-{{i}}=127.0.0.1:{{i*4+21000}}:{{i*4+21001}}:{{i*4+21002}}:{{i+{port}}}"
    ).members[:2]
    trips = RoundTrips()
    await trips.measure([reachable, unreachable])
    assert 0 < trips.medians["lab-0"] < 1
    await trips.measure([])
    assert trips.medians == {}
    server.close()


def fsync_metrics(total, count):
    name = "etcd_disk_wal_fsync_duration_seconds"
    return f'{name}_bucket{{le="1"}} 3\n{name}_sum {total}\n{name}_count {count}\n'.encode()


def test_fsync_latency_is_the_mean_since_the_previous_update():
    first = FsyncLatency().updated(fsync_metrics(1.0, 100))
    assert first.seconds == 0.01
    assert first.updated(fsync_metrics(1.0 + 0.02 * 50, 150)).seconds == pytest.approx(0.02)


def test_too_few_fsyncs_leave_the_latency_unchanged():
    first = FsyncLatency().updated(fsync_metrics(1.0, 100))
    assert first.updated(fsync_metrics(9.0, 115)) == first


def test_fsync_baseline_resets_after_an_etcd_restart():
    first = FsyncLatency().updated(fsync_metrics(1.0, 100))
    restarted = first.updated(fsync_metrics(0.5, 10))
    assert (restarted.seconds, restarted.count) == (0.01, 10)
    assert restarted.updated(fsync_metrics(0.5 + 0.03 * 20, 30)).seconds == pytest.approx(0.03)


@given(st.binary(max_size=200))
def test_unrelated_metrics_leave_the_latency_unchanged(metrics):
    assert FsyncLatency().updated(metrics) == FsyncLatency()


async def test_real_etcd_exports_the_fsync_histogram(start_etcd):
    etcd = start_etcd("only", "--unsafe-no-fsync=false")
    async with EtcdClient(etcd.client_url) as client:
        for number in range(20):
            await client.put(b"k%d" % number, b"v")
        assert (FsyncLatency().updated(await client.metrics()).seconds or 0) > 0
