"""Test write outcomes when the database is full. agent_full_database_test.py tests the recovery."""

import asyncio
import re
import signal

import pytest

from dwcp_runtime.consensus.api.transactions import MAX_VALUE_BYTES
from dwcp_runtime.consensus.conftest import add_voter
from tests.fakes.consensus_api import serving

VALUE = bytes(MAX_VALUE_BYTES)


async def pending_proposals(etcd):
    """Return the number of writes that the member has proposed but that are not yet committed."""
    match = re.search(rb"^etcd_server_proposals_pending (\d+)", await etcd.metrics(), re.MULTILINE)
    return int(match[1])


@pytest.mark.slow
async def test_write_that_exceeds_the_quota_is_not_reported_as_not_done(start_etcd):
    # Update the database size after every write, and avoid an election while the second voter is paused.
    options = ("--quota-backend-bytes", str(5 << 19), "--backend-batch-limit", "1")
    options += ("--election-timeout", "4000")
    etcd = start_etcd("only", *options)
    paths = [f"/v1/keys/lock/{number}" for number in range(4)]
    async with serving(etcd.client_url, timeout=40.0) as client:
        second = await add_voter(client.agent.etcd, start_etcd, "second", etcd, options=options)
        # Nothing commits until the voter resumes, so etcd accepts all the locks while there is still space.
        second.process.send_signal(signal.SIGSTOP)
        puts = asyncio.gather(*(client.request("PUT", path, VALUE, If_None_Match="*") for path in paths))
        while await pending_proposals(client.agent.etcd) < len(paths):
            await asyncio.sleep(0.05)
        second.process.send_signal(signal.SIGCONT)
        outcomes = [(status, body.get("outcome")) for status, _, body in await puts]
        exists = [(await client.request("GET", path))[0] == 200 for path in paths]
        assert (504, "unknown") in [
            outcome for outcome, written in zip(outcomes, exists, strict=True) if written
        ]
        assert set(outcomes) <= {(200, None), (504, "unknown")}
        status, _, body = await client.request("PUT", "/v1/keys/late", b"1")
        assert (status, body["outcome"]) == (507, "not done")
