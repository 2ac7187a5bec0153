"""Both kinds of a grant keep the same promises: a file, and a Lease of an API server with the answers of
Kubernetes: 404, 409 and versions."""

import asyncio
import json
from contextlib import asynccontextmanager

import pytest

from charts_py.contract import names
from dwcp_runtime.consensus.decisions.bootstrap import GrantState
from dwcp_runtime.consensus.member.bootstrap_lock import FileGrant, GrantError, NoGrant
from dwcp_runtime.consensus.member.lease_grant import EPOCH, LeaseGrant, grant_of
from dwcp_runtime.process.api_server import ApiServer
from tests.fakes import old_api_server
from tests.fakes.kubernetes import Kubernetes


@asynccontextmanager
async def served(account):
    kubernetes = Kubernetes()
    async with kubernetes.served(account) as server:
        yield kubernetes, LeaseGrant(server, namespace=names.SYSTEM_NAMESPACE)


@asynccontextmanager
async def kept(folder):
    yield None, FileGrant(folder / "grant")


@pytest.fixture(params=[kept, served], ids=["file", "lease"])
def store(request, tmp_path):
    return request.param(tmp_path)


async def test_the_grant_goes_to_whoever_is_first_and_to_nobody_else(store):
    _, grant = store
    assert (await grant.read()).state is GrantState.ABSENT
    await asyncio.gather(*(grant.take(f"disk-{number}") for number in range(8)))
    first = await grant.read()
    assert (first.state, first.epoch, first.founded) == (GrantState.GIVEN, 1, False)
    await grant.take("late")
    assert await grant.read() == first


async def test_an_epoch_never_falls_and_has_one_holder(store):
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
    raised = (grant.record(holder=f"order-{number}", epoch=3) for number in range(8))
    outcomes = await asyncio.gather(*raised, return_exceptions=True)
    assert [type(each) for each in outcomes if each is not None] == [GrantError] * 7


async def test_a_grant_that_is_gone_is_written_anew(store):
    _, grant = store
    await grant.record(holder="disk", epoch=2)
    assert (await grant.read()).epoch == 2


@pytest.mark.parametrize("content", ["", "{", "{}", "[]", '{"holder": 1, "epoch": 1, "founded": true}'])
async def test_a_file_that_cannot_be_read_is_unknown_and_not_written_over(tmp_path, content):
    (tmp_path / "grant").write_text(content)
    grant = FileGrant(tmp_path / "grant")
    assert (await grant.read()).state is GrantState.UNKNOWN
    with pytest.raises(GrantError, match="Repair it, or move it away"):
        await grant.record(holder="disk", epoch=1)
    assert (tmp_path / "grant").read_text() == content


async def test_a_file_is_plain_json_and_one_that_cannot_be_made_is_told_by_its_path(tmp_path):
    await FileGrant(tmp_path / "folder" / "file").take("disk")
    assert json.loads((tmp_path / "folder" / "file").read_text()) == {
        "holder": "disk",
        "epoch": 1,
        "founded": False,
        "mark": "disk",
    }
    with pytest.raises(GrantError, match="grant cannot be created"):
        await FileGrant(tmp_path / "folder" / "file" / "grant").take("disk")


async def test_without_a_grant_nothing_is_founded():
    assert (await NoGrant().read()).state is GrantState.UNUSED
    with pytest.raises(GrantError):
        await NoGrant().take("disk")


async def test_an_api_server_that_refuses_or_is_away_leaves_the_grant_unknown(tmp_path):
    async with served(tmp_path) as (kubernetes, grant):
        kubernetes.forbidden |= {grant._all, grant._one}
        assert "403 forbidden" in (await grant.read()).problem
        with pytest.raises(GrantError, match="403"):
            await grant.take("disk")
    away = LeaseGrant(ApiServer(url="http://127.0.0.1:1", account=tmp_path), namespace="novacron")
    found = await away.read()
    assert found.state is GrantState.UNKNOWN
    assert "token" not in found.problem


async def test_the_lease_of_an_old_cluster_is_read_though_its_authority_does_not_name_its_key(tmp_path):
    async with old_api_server.served(tmp_path) as server:
        found = await LeaseGrant(server, namespace="novacron").read()
        assert (found.state, found.problem) == (GrantState.ABSENT, "")


@pytest.mark.parametrize("annotations", [{}, {EPOCH: "0"}, {EPOCH: "x"}, None])
def test_a_lease_that_says_no_epoch_is_unknown(annotations):
    fields = {"metadata": {"annotations": annotations}, "spec": {"holderIdentity": "disk"}}
    assert grant_of(fields, "Lease").state is GrantState.UNKNOWN
