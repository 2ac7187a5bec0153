"""What a region says of itself when its operator is away, by the agents of consensus."""

import asyncio

import pytest

from charts_py.contract import names
from charts_py.contract.processes import commands
from dwcp_runtime.operator import stale_status
from dwcp_runtime.operator.kube import kind, lease
from tests.e2e.rbac import refused, unused
from tests.operator.fake_region import operator, published, region, until

POD = {commands.REGION_VARIABLE: "local", commands.ENVIRONMENT_VARIABLE: "example"}
OLD = ("Unknown", "OperatorAway")


def roles():
    found = [file.object for file in published().of_kind("Role")]
    return [role for role in found if role["metadata"]["name"] == names.OPERATOR_AWAY]


@pytest.mark.long(seconds=15)
async def test_without_an_operator_no_status_claims_anything_and_else_it_alone_writes(tmp_path, monkeypatch):
    monkeypatch.setattr(stale_status, "LOOK_SECONDS", 0.1)
    monkeypatch.setattr(stale_status, "AWAY_SECONDS", 2.5)
    monkeypatch.setattr(lease, "RENEW_SECONDS", 0.2)
    async with region(tmp_path) as played:
        await played.deliver()
        async with operator(played):
            await until(lambda: played.condition("Ready", kind.CLUSTERS, "example")[0] == "True")
        played.server.uses.clear()
        async with (
            played.server.served(tmp_path) as where,
            stale_status.watched(where, POD),
            stale_status.watched(where, POD),
        ):
            await until(lambda: played.condition("Ready", kind.CLUSTERS, "example") == OLD)
            assert played.condition("Ready") == played.condition("Degraded") == OLD
            assert refused(roles(), played.server.uses) == []
            assert list(unused(roles(), played.server.uses)) == []
            before = played.server.writes.copy()
            await asyncio.sleep(1)
            assert played.server.writes == before
            async with operator(played):
                await until(lambda: played.condition("Ready") == ("True", "AllReady"))
                await asyncio.sleep(3)
                assert played.condition("Ready") == ("True", "AllReady")


async def test_an_api_server_that_is_away_says_nothing_of_the_operator(tmp_path, monkeypatch):
    monkeypatch.setattr(stale_status, "LOOK_SECONDS", 0.05)
    monkeypatch.setattr(stale_status, "AWAY_SECONDS", 0.5)
    async with region(tmp_path) as played:
        await played.deliver()
        async with operator(played):
            await until(lambda: played.condition("Ready")[0] == "True")
        played.server.forbidden.add(kind.LEASES.one(names.OPERATOR))
        async with (
            played.server.served(tmp_path) as where,
            stale_status.watched(where, POD),
        ):
            await asyncio.sleep(1.5)
            assert played.condition("Ready")[0] == "True"


async def test_outside_of_a_pod_nobody_looks():
    before = asyncio.all_tasks()
    async with stale_status.watched(None, POD):
        assert asyncio.all_tasks() == before


def test_a_region_of_which_nothing_was_said_yet_stays_so():
    assert stale_status.unknown([], since="", now=0) is None
