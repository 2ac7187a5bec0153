"""Test that the file and Lease implementations of the bootstrap grant give the same guarantees.

The Lease is served by a fake API server that implements 404, 409 and resource versions.
"""

import asyncio
import json
from contextlib import asynccontextmanager

import pytest

from charts_py.contract import names
from dwcp_runtime.consensus.decisions.bootstrap import GrantState
from dwcp_runtime.consensus.member.bootstrap_lock import FileGrant, GrantError, NoGrant
from dwcp_runtime.consensus.member.lease_grant import EPOCH_ANNOTATION, LeaseGrant, grant_from_lease
from dwcp_runtime.process.api_server import ApiServer
from tests.fakes import old_api_server
from tests.fakes.kubernetes import FakeKubernetes


@asynccontextmanager
async def lease_store(account):
    kubernetes = FakeKubernetes()
    async with kubernetes.served(account) as server:
        yield kubernetes, LeaseGrant(server, namespace=names.SYSTEM_NAMESPACE)


@asynccontextmanager
async def file_store(directory):
    yield None, FileGrant(directory / "grant")


@pytest.fixture(params=[file_store, lease_store], ids=["file", "lease"])
def store(request, tmp_path):
    return request.param(tmp_path)


async def test_grant_goes_only_to_the_first_taker(store):
    _, grant = store
    assert (await grant.read()).state is GrantState.ABSENT
    await asyncio.gather(*(grant.take(f"disk-{number}") for number in range(8)))
    first = await grant.read()
    assert (first.state, first.epoch, first.founded) == (GrantState.GIVEN, 1, False)
    await grant.take("late")
    assert await grant.read() == first


async def test_epoch_never_decreases_and_has_one_holder(store):
    _, grant = store
    await grant.take("founder")
    await grant.record(holder="a", epoch=2)
    before = await grant.read()
    assert (before.holder, before.epoch, before.founded) == ("a", 2, True)
    for holder, epoch in (("b", 2), ("a", 1), ("b", 1)):
        with pytest.raises(GrantError, match="it is already at epoch 2 and held by a"):
            await grant.record(holder=holder, epoch=epoch)
    await grant.record(holder="a", epoch=2)
    assert await grant.read() == before
    updates = (grant.record(holder=f"order-{number}", epoch=3) for number in range(8))
    outcomes = await asyncio.gather(*updates, return_exceptions=True)
    assert [type(each) for each in outcomes if each is not None] == [GrantError] * 7


async def test_record_recreates_a_missing_grant(store):
    _, grant = store
    await grant.record(holder="disk", epoch=2)
    assert (await grant.read()).epoch == 2


@pytest.mark.parametrize("content", ["", "{", "{}", "[]", '{"holder": 1, "epoch": 1, "founded": true}'])
async def test_unreadable_grant_file_is_unknown_and_not_overwritten(tmp_path, content):
    (tmp_path / "grant").write_text(content)
    grant = FileGrant(tmp_path / "grant")
    assert (await grant.read()).state is GrantState.UNKNOWN
    with pytest.raises(GrantError, match="Repair it, or move it away"):
        await grant.record(holder="disk", epoch=1)
    assert (tmp_path / "grant").read_text() == content


async def test_grant_file_is_plain_json_and_creation_errors_name_its_path(tmp_path):
    await FileGrant(tmp_path / "folder" / "file").take("disk")
    assert json.loads((tmp_path / "folder" / "file").read_text()) == {
        "holder": "disk",
        "epoch": 1,
        "founded": False,
        "mark": "disk",
    }
    with pytest.raises(GrantError, match="grant cannot be created"):
        await FileGrant(tmp_path / "folder" / "file" / "grant").take("disk")


async def test_unconfigured_grant_cannot_be_taken():
    assert (await NoGrant().read()).state is GrantState.UNUSED
    with pytest.raises(GrantError):
        await NoGrant().take("disk")


async def test_grant_is_unknown_when_the_api_server_refuses_or_is_unreachable(tmp_path):
    async with lease_store(tmp_path) as (kubernetes, grant):
        kubernetes.forbidden |= {grant._collection_path, grant._lease_path}
        assert "403 forbidden" in (await grant.read()).problem
        with pytest.raises(GrantError, match="403"):
            await grant.take("disk")
    unreachable = LeaseGrant(ApiServer(url="http://127.0.0.1:1", account=tmp_path), namespace="novacron")
    result = await unreachable.read()
    assert result.state is GrantState.UNKNOWN
    assert "token" not in result.problem


async def test_lease_is_readable_when_an_old_cluster_ca_has_no_key_identifier(tmp_path):
    async with old_api_server.served(tmp_path) as server:
        result = await LeaseGrant(server, namespace="novacron").read()
        assert (result.state, result.problem) == (GrantState.ABSENT, "")


@pytest.mark.parametrize("annotations", [{}, {EPOCH_ANNOTATION: "0"}, {EPOCH_ANNOTATION: "x"}, None])
def test_lease_without_a_valid_epoch_is_unknown(annotations):
    fields = {"metadata": {"annotations": annotations}, "spec": {"holderIdentity": "disk"}}
    assert grant_from_lease(fields, "Lease").state is GrantState.UNKNOWN
