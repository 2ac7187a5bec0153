import asyncio
from dataclasses import replace
from itertools import count, islice
from pathlib import Path

import pytest

from dwcp_runtime.node_agent import transfers as module
from dwcp_runtime.node_agent.request_store import RequestStore
from dwcp_runtime.node_agent.transfer_engine import TransferNotAcceptedError
from dwcp_runtime.node_agent.transfer_request import TransferRequest
from dwcp_runtime.node_agent.transfers import TransferManager
from dwcp_runtime.transport.progress import Progress, State
from tests.fakes.transfer_engine import FakeEngine

REQUEST = TransferRequest(
    path=Path("/data/disk"), name="disk", endpoint="two:8888", region="lab-2", names=frozenset()
)
INCOMING = Progress(transfer="ab" * 16, name="i", peer="lab-2", direction="in", state=State.RUNNING)


def distinct_requests():
    """Yield requests for the same file, each with a different target name."""
    return (replace(REQUEST, name=f"disk-{number}") for number in count())


@pytest.fixture
def engine():
    return FakeEngine()


@pytest.fixture
def transfers(engine, tmp_path):
    return TransferManager(engine, RequestStore(tmp_path))


async def test_incoming_transfers_are_listed_and_get_returns_latest_run(transfers, engine):
    engine.incoming.shown = [INCOMING, replace(INCOMING, state=State.FAILED)]
    assert [entry.progress.state for entry in transfers.entries()] == [State.FAILED, State.RUNNING]
    assert transfers.get(INCOMING.transfer).progress is INCOMING
    assert not transfers.cancel(INCOMING.transfer)


async def test_engine_exception_fails_only_that_transfer(transfers, engine):
    key = transfers.start(REQUEST).id
    engine.sent[0].crash(RuntimeError("broken"))
    await transfers.wait_idle()
    entry = transfers.get(key)
    assert (entry.progress.state, entry.progress.code) == (State.FAILED, "internal")


async def test_concurrent_transfers_are_limited(transfers, engine, monkeypatch):
    monkeypatch.setattr(module, "MAX_RUNNING", 2)
    requests = distinct_requests()
    transfers.start(next(requests))
    transfers.start(next(requests))
    with pytest.raises(TransferNotAcceptedError, match="2 transfers are already running"):
        transfers.start(next(requests))
    engine.sent[0].end()
    while transfers.running == 2:
        await asyncio.sleep(0)
    transfers.start(next(requests))
    await transfers.interrupt(timeout=1)


async def test_oldest_finished_transfers_are_pruned_but_running_ones_are_kept(transfers, engine, monkeypatch):
    monkeypatch.setattr(module, "MAX_FINISHED", 2)
    running = transfers.start(REQUEST).id
    for request in islice(distinct_requests(), 5):
        transfers.start(request)
        engine.sent[-1].end()
        while transfers.running > 1:
            await asyncio.sleep(0)
    assert len(transfers.entries()) == 1 + 2 + 1
    assert transfers.get(running) is not None
    await transfers.interrupt(timeout=1)


async def test_follow_stops_when_transfer_leaves_the_list(transfers, engine):
    engine.incoming.shown = [INCOMING]
    updates = 0
    async for _ in transfers.follow(INCOMING.transfer, interval=0):
        updates += 1
        engine.incoming.shown = []
    assert updates == 1
