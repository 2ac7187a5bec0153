import asyncio
from dataclasses import replace

import pytest

from charts_py.contract.access import http_paths
from dwcp_runtime.consensus.api import leader_change
from tests.fakes.consensus_api import serving

LEASE = f"{http_paths.CONSENSUS_LEASES}/4000000000000001"


@pytest.mark.parametrize(
    "request_parts",
    [
        ("PUT", f"{http_paths.CONSENSUS_KEYS}/a", b"1"),
        ("POST", http_paths.CONSENSUS_LEASES, b'{"seconds": 15}'),
        ("DELETE", LEASE),
    ],
)
async def test_dropped_write_ends_with_an_unknown_outcome_once_the_leader_has_changed(
    monkeypatch, request_parts
):
    monkeypatch.setattr(leader_change, "POLL_INTERVAL_SECONDS", 0.01)
    monkeypatch.setattr(leader_change, "COMMIT_GRACE_SECONDS", 0.01)
    proposed = asyncio.Event()

    async def drop_proposal(reader, writer):
        proposed.set()
        await reader.read()
        writer.close()

    etcd = await asyncio.start_server(drop_proposal, "127.0.0.1", 0)
    async with etcd, serving(f"http://127.0.0.1:{etcd.sockets[0].getsockname()[1]}", timeout=30) as api:
        await api.set_status(replace(api.agent.current_status, term=1))
        write = asyncio.create_task(api.request(*request_parts))
        await asyncio.wait_for(proposed.wait(), 10)
        await asyncio.wait([write], timeout=0.1)
        assert not write.done()

        await api.set_status(replace(api.agent.current_status, term=2))
        status, _, body = await write
    assert (status, body["outcome"]) == (504, "unknown")
    assert "the leader changed" in body["error"]
