"""What the answers of a full store mean. The way out is in agent_full_store_test."""

import asyncio
import re
import signal

import pytest

from dwcp_runtime.consensus.api.transactions import MOST_VALUE_BYTES
from dwcp_runtime.consensus.conftest import add_voter
from tests.fakes.consensus_api import serving

VALUE = bytes(MOST_VALUE_BYTES)


async def pending(etcd):
    """Writes that the member has proposed and that are not committed yet."""
    found = re.search(rb"^etcd_server_proposals_pending (\d+)", await etcd.metrics(), re.MULTILINE)
    return int(found[1])


@pytest.mark.slow
async def test_a_lock_that_took_the_store_over_its_limit_is_not_called_not_done(start_etcd):
    # After every write the size is known anew. No election comes while the second voter stands still.
    options = ("--quota-backend-bytes", str(5 << 19), "--backend-batch-limit", "1")
    options += ("--election-timeout", "4000")
    etcd = start_etcd("only", *options)
    paths = [f"/v1/keys/lock/{number}" for number in range(4)]
    async with serving(etcd.client_url, timeout=40.0) as client:
        second = await add_voter(client.agent.etcd, start_etcd, "second", etcd, options=options)
        # Nothing is committed until it goes on. So etcd lets all locks in while there is room.
        second.process.send_signal(signal.SIGSTOP)
        taking = asyncio.gather(*(client.ask("PUT", path, VALUE, If_None_Match="*") for path in paths))
        while await pending(client.agent.etcd) < len(paths):
            await asyncio.sleep(0.05)
        second.process.send_signal(signal.SIGCONT)
        told = [(status, body.get("outcome")) for status, _, body in await taking]
        held = [(await client.ask("GET", path))[0] == 200 for path in paths]
        assert (504, "unknown") in [answer for answer, there in zip(told, held, strict=True) if there]
        assert set(told) <= {(200, None), (504, "unknown")}
        status, _, body = await client.ask("PUT", "/v1/keys/late", b"1")
        assert (status, body["outcome"]) == (507, "not done")
