"""What may happen to the operator and to its API server, and what must hold after it."""

import random
from collections import Counter
from contextlib import suppress

import pytest

from charts_py.contract import names
from dwcp_runtime.operator.kube import kind
from tests.fakes.kubernetes import refusal
from tests.operator.fake_region import operator, region, until

TLS = [names.tls_secret(app) for app in (names.CONSENSUS, names.DWCP, names.API)]


async def settled(played, nodes):
    """Wait until the region is as the fleet asks for, and look whether anything is there twice."""
    await until(lambda: len(played.group.voters) == played.group.pods == nodes, 60)
    await until(lambda: played.condition("Ready") == ("True", "AllReady"), 60)
    await until(lambda: set(played.server.objects[kind.SECRETS.path]) == {*TLS, names.DWCP_TOKEN}, 60)
    authority = played.secret(names.OPERATOR_AUTHORITY, kind.OWN_SECRETS)["tls.crt"]
    assert all(authority in played.secret(name)["ca.crt"] for name in TLS)
    told = Counter(
        (each["involvedObject"]["name"], each["reason"], each["message"], each["firstTimestamp"])
        for each in played.server.objects[kind.EVENTS.path].values()
    )
    assert set(told.values()) == {1}


@pytest.mark.long(seconds=60)
async def test_an_operator_that_is_killed_a_hundred_times_leaves_nothing_twice_and_nothing_behind(tmp_path):
    chance = random.Random(7)
    async with region(tmp_path) as played:
        await played.deliver()
        for kill in range(100):
            if kill % 8 == 0 and played.find(kind.REGIONS, "local"):
                await played.change(dwcp_acp={"nodes": chance.choice((1, 3, 5))})
            played.server.left = chance.randrange(2, 40)
            async with operator(played):
                with suppress(TimeoutError):
                    await until(lambda: played.server.left < 0, 0.5)
                # It may have nothing left to do, and is killed all the same.
                played.server.left = min(played.server.left, -1)
        played.server.left = None
        await played.change(dwcp_acp={"nodes": 3})
        async with operator(played):
            await settled(played, 3)


@pytest.mark.slow
async def test_refusals_of_any_kind_only_delay_it(tmp_path):
    async with region(tmp_path) as played:
        await played.deliver()
        async with operator(played) as running:
            await until(lambda: running.leading)
            answers = [refusal(code, "no") for code in (500, 503, 409, 409, 403, 504) * 2]
            played.server.answers += [*answers, refusal(429, "slow down", **{"Retry-After": "1"})]
            await settled(played, 1)
            played.server.forgets = True
            await played.server.end_watches()
            await played.change(dwcp_acp={"nodes": 3})
            await settled(played, 3)


async def test_two_replicas_do_the_work_of_one(tmp_path):
    async with region(tmp_path) as played:
        await played.deliver()
        async with operator(played, "operator-0"), operator(played, "operator-1"):
            await until(lambda: played.group.orders == [1])
            await played.change(dwcp_acp={"nodes": 3})
            await settled(played, 3)
        assert played.group.orders == [1, 3]
