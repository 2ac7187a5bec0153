import asyncio
import json
import time

import pytest

from dwcp_runtime.consensus.api import key_encoding
from dwcp_runtime.consensus.etcd.formats.cluster_keys import JOINING
from tests.fakes.consensus_api import serving
from tests.fakes.consensus_statuses import ALONE


@pytest.fixture
def client(etcd):
    """Of an API over it."""
    return serving(etcd.client_url)


async def granted(client, seconds: int) -> str:
    status, _, told = await client.ask("POST", "/v1/leases", json.dumps({"seconds": seconds}).encode())
    assert (status, told["seconds"]) == (201, seconds)
    return told["lease"]


async def test_keys_go_with_their_lease_when_it_is_ended(client):
    lease = await granted(client, 60)
    assert (await client.ask("PUT", f"/v1/keys/a?lease={lease}", b"1"))[0] == 200
    text = json.dumps({"do": [{"put": "b%FF", "text": "", "lease": lease}, {"put": "c", "text": ""}]})
    assert (await client.ask("POST", "/v1/transactions", text.encode()))[0] == 200
    assert (await client.ask("GET", f"/v1/leases/{lease}"))[2]["keys"] == ["a", "b%FF"]
    assert (await client.ask("DELETE", f"/v1/leases/{lease}"))[2] == {"ended": True}
    assert [each["key"] for each in (await client.ask("GET", "/v1/keys"))[2]["keys"]] == ["c"]
    assert (await client.ask("DELETE", f"/v1/leases/{lease}"))[2] == {"ended": False}


async def test_who_keeps_a_lease_has_its_keys_and_who_was_away_is_told(client):
    lease, away = await granted(client, 2), await granted(client, 1)
    for name, of in (("kept", lease), ("away", away)):
        await client.ask("PUT", f"/v1/keys/{name}?lease={of}", b"")
    end = time.monotonic() + 30
    while (await client.ask("GET", "/v1/keys/away"))[0] == 200:
        told = (await client.ask("PUT", f"/v1/leases/{lease}"))[2]
        assert (told["lease"], told["seconds"]) == (lease, 2)
        assert time.monotonic() < end
        await asyncio.sleep(0.2)
    assert (await client.ask("GET", "/v1/keys/kept"))[0] == 200
    for asked in (("PUT", f"/v1/leases/{away}"), ("GET", f"/v1/leases/{away}")):
        status, _, told = await client.ask(*asked)
        assert (status, told["error"]) == (
            410,
            "the lease has expired or was revoked, and its keys were deleted",
        )
    status, _, told = await client.ask("PUT", f"/v1/keys/late?lease={away}", b"")
    assert (status, told["outcome"]) == (410, "not done")
    assert (await client.ask("GET", "/v1/keys/late"))[0] == 404


async def test_no_client_names_a_lease_of_the_agents(client):
    member = client.agent.etcd
    own = await member.grant_lease(60)
    await member.put(JOINING + b"x", b"", lease=own.id)
    for asked in (
        ("DELETE", f"/v1/leases/{own.id:016x}"),
        ("PUT", f"/v1/leases/{own.id:016x}"),
        ("GET", f"/v1/leases/{own.id:016x}"),
        ("PUT", f"/v1/keys/a?lease={own.id:016x}"),
    ):
        status, _, told = await client.ask(*asked)
        assert (status, "is not a valid lease ID" in told["error"]) == (400, True)
    assert (await member.range(JOINING + b"x")).kvs


@pytest.mark.parametrize("body", [b"", b"{}", b"[1]", b'{"seconds": "5"}', b'{"seconds": 0}'])
async def test_a_lease_has_a_time(client, body):
    status, _, told = await client.ask("POST", "/v1/leases", body)
    assert (status, told["allowed"]) == (400, '{"seconds": 15}, with a value from 1 to 86400')


async def test_without_a_group_nobody_is_told_that_a_lease_has_ended(client):
    lease = await granted(client, 60)
    await client.known(ALONE)
    assert (await client.ask("PUT", f"/v1/leases/{lease}"))[0] == 503


async def test_a_put_without_a_lease_makes_a_key_stay(client):
    lease = await granted(client, 60)
    await client.ask("PUT", f"/v1/keys/a?lease={lease}", b"1")
    await client.ask("PUT", "/v1/keys/a", b"2")
    await client.ask("DELETE", f"/v1/leases/{lease}")
    assert (await client.ask("GET", "/v1/keys/a"))[2] == b"2"
    assert (await client.agent.etcd.range(key_encoding.stored(b"a"))).kvs[0].lease == 0
