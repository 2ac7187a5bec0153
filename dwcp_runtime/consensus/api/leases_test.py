import asyncio
import json
import time

import pytest

from dwcp_runtime.consensus.api import key_encoding
from dwcp_runtime.consensus.api.access_control import Caller
from dwcp_runtime.consensus.api.request_context import RequestContext
from dwcp_runtime.consensus.decisions.key_permissions import KeyPermission
from dwcp_runtime.consensus.etcd.formats.cluster_keys import JOINING
from tests.fakes.consensus_api import serving
from tests.fakes.consensus_statuses import NO_QUORUM


@pytest.fixture
def client(etcd):
    """Return a client of an API that is backed by a real etcd."""
    return serving(etcd.client_url)


async def grant_lease(client, seconds: int) -> str:
    status, _, response = await client.request(
        "POST", "/v1/leases", json.dumps({"seconds": seconds}).encode()
    )
    assert (status, response["seconds"]) == (201, seconds)
    return response["lease"]


async def test_revoking_a_lease_deletes_its_keys(client):
    lease = await grant_lease(client, 60)
    assert (await client.request("PUT", f"/v1/keys/a?lease={lease}", b"1"))[0] == 200
    text = json.dumps({"do": [{"put": "b%FF", "text": "", "lease": lease}, {"put": "c", "text": ""}]})
    assert (await client.request("POST", "/v1/transactions", text.encode()))[0] == 200
    assert (await client.request("GET", f"/v1/leases/{lease}"))[2]["keys"] == ["a", "b%FF"]
    assert (await client.request("DELETE", f"/v1/leases/{lease}"))[2] == {"ended": True}
    assert [each["key"] for each in (await client.request("GET", "/v1/keys"))[2]["keys"]] == ["c"]
    assert (await client.request("DELETE", f"/v1/leases/{lease}"))[2] == {"ended": False}


async def test_renewed_lease_keeps_its_keys_and_expired_lease_returns_410(client):
    lease, expiring = await grant_lease(client, 2), await grant_lease(client, 1)
    for name, lease_id in (("kept", lease), ("away", expiring)):
        await client.request("PUT", f"/v1/keys/{name}?lease={lease_id}", b"")
    deadline = time.monotonic() + 30
    while (await client.request("GET", "/v1/keys/away"))[0] == 200:
        response = (await client.request("PUT", f"/v1/leases/{lease}"))[2]
        assert (response["lease"], response["seconds"]) == (lease, 2)
        assert time.monotonic() < deadline
        await asyncio.sleep(0.2)
    assert (await client.request("GET", "/v1/keys/kept"))[0] == 200
    for request in (("PUT", f"/v1/leases/{expiring}"), ("GET", f"/v1/leases/{expiring}")):
        status, _, response = await client.request(*request)
        assert (status, response["error"]) == (
            410,
            "the lease has expired or was revoked, and its keys were deleted",
        )
    status, _, response = await client.request("PUT", f"/v1/keys/late?lease={expiring}", b"")
    assert (status, response["outcome"]) == (410, "not done")
    assert (await client.request("GET", "/v1/keys/late"))[0] == 404


async def test_clients_cannot_use_a_lease_of_the_agents(client):
    member = client.agent.etcd
    agent_lease = await member.grant_lease(60)
    await member.put(JOINING + b"x", b"", lease=agent_lease.id)
    for request in (
        ("DELETE", f"/v1/leases/{agent_lease.id:016x}"),
        ("PUT", f"/v1/leases/{agent_lease.id:016x}"),
        ("GET", f"/v1/leases/{agent_lease.id:016x}"),
        ("PUT", f"/v1/keys/a?lease={agent_lease.id:016x}"),
    ):
        status, _, response = await client.request(*request)
        assert (status, "is not a valid lease ID" in response["error"]) == (400, True)
    assert (await member.range(JOINING + b"x")).kvs


@pytest.mark.parametrize("body", [b"", b"{}", b"[1]", b'{"seconds": "5"}', b'{"seconds": 0}'])
async def test_lease_request_without_a_valid_ttl_is_rejected(client, body):
    status, _, response = await client.request("POST", "/v1/leases", body)
    assert (status, response["allowed"]) == (400, '{"seconds": 15}, with a value from 1 to 86400')


async def test_renewal_without_quorum_returns_503_instead_of_expired(client):
    lease = await grant_lease(client, 60)
    await client.set_status(NO_QUORUM)
    assert (await client.request("PUT", f"/v1/leases/{lease}"))[0] == 503


async def test_put_without_a_lease_detaches_the_key_from_its_lease(client):
    lease = await grant_lease(client, 60)
    await client.request("PUT", f"/v1/keys/a?lease={lease}", b"1")
    await client.request("PUT", "/v1/keys/a", b"2")
    await client.request("DELETE", f"/v1/leases/{lease}")
    assert (await client.request("GET", "/v1/keys/a"))[2] == b"2"
    assert (await client.agent.etcd.range(key_encoding.to_etcd_key(b"a"))).kvs[0].lease == 0


@pytest.mark.parametrize(("method", "call"), [("PUT", "renew_lease"), ("GET", "lease_keys")])
async def test_request_that_a_silent_leader_swallowed_is_sent_again(client, monkeypatch, method, call):
    lease = await grant_lease(client, 60)
    send, swallowed = getattr(client.agent.etcd, call), asyncio.Event()

    async def swallow_once(lease_id):
        if not swallowed.is_set():
            swallowed.set()
            await asyncio.Event().wait()
        return await send(lease_id)

    monkeypatch.setattr(client.agent.etcd, call, swallow_once)
    status, _, response = await asyncio.wait_for(client.request(method, f"/v1/leases/{lease}"), 10)
    assert (status, response["lease"]) == (200, lease)


async def test_key_cannot_be_attached_to_the_lease_of_another_client(client, monkeypatch):
    def act_as(name):
        permission = KeyPermission(name=name, writes=True, prefix=b"")
        caller = Caller(permissions=[permission], names=frozenset({name}))
        monkeypatch.setattr(RequestContext, "caller", lambda *_: caller)

    act_as("shop")
    lease = await grant_lease(client, 60)
    transaction = json.dumps({"do": [{"put": "b", "text": "", "lease": lease}]}).encode()
    for name, status in (("billing", 403), ("shop", 200)):
        act_as(name)
        assert (await client.request("PUT", f"/v1/keys/a?lease={lease}", b"1"))[0] == status
        assert (await client.request("POST", "/v1/transactions", transaction))[0] == status


async def test_lease_without_an_owner_is_open_only_to_writers_of_its_keys(client, monkeypatch):
    """Such a lease is from a time when the members did not identify their clients."""
    lease = await grant_lease(client, 60)
    await client.request("PUT", f"/v1/keys/shop/lock?lease={lease}", b"1")
    for name, status in (("billing", 403), ("shop", 200)):
        permission = KeyPermission(name=name, writes=True, prefix=f"{name}/".encode())
        caller = Caller(permissions=[permission], names=frozenset({name}))
        monkeypatch.setattr(RequestContext, "caller", lambda *_, caller=caller: caller)
        for method in ("GET", "DELETE"):
            found, _, response = await client.request(method, f"/v1/leases/{lease}")
            assert found == status
            assert status == 200 or "shop/lock" not in str(response)
    assert (await client.request("DELETE", f"/v1/leases/{lease}"))[2] == {"ended": False}


@pytest.mark.parametrize("query", ["", "?values=1"])
async def test_listing_marks_the_keys_that_have_a_lease(client, query):
    await client.request("PUT", f"/v1/keys/lock?lease={await grant_lease(client, 60)}", b"1")
    await client.request("PUT", "/v1/keys/owner", b"1")
    _, _, listing = await client.request("GET", f"/v1/keys{query}")
    assert {each["key"]: each.get("leased") for each in listing["keys"]} == {"lock": True, "owner": None}
