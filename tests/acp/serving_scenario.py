"""Members that run and can't serve: they say so, and what a restart helps is restarted."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import time
from http import HTTPStatus

import aiohttp

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from tests.acp.cluster import Group
from tests.acp.testbed import VOTERS, Site, soon

_, _, READY = ports.HEALTH_PATHS[names.CONSENSUS]
NOTICED_S = 8.0
"""Within which a member must know that its leader doesn't answer it."""
REFUSED_S = 1.0
"""Within which it must refuse a request from then on."""
WATCHED_S = 15.0
READY_S = 30.0
RESTARTED_S = 60.0


async def a_member_that_is_not_heard_says_so(site: Site) -> None:
    group = await site.five()
    deaf = group.followers()[0]
    others = sorted(group.pods - {deaf})
    for member in sorted(group.pods):
        await _until(site, group, member, ready=True, seconds=READY_S)
    site.network.close(deaf, ports.ETCD_PEER.number)
    begun = time.monotonic()
    await _until(site, group, deaf, ready=False, seconds=NOTICED_S)
    while time.monotonic() - begun < WATCHED_S:
        for verb in ("GET", "PUT"):
            asked = time.monotonic()
            status = await _asked(site, group, deaf, f"{http_paths.CONSENSUS_KEYS}/a", verb)
            assert status == HTTPStatus.SERVICE_UNAVAILABLE
            assert time.monotonic() - asked < REFUSED_S, f"{verb} was refused too late"
        for other in others:
            assert await _asked(site, group, other, READY) == HTTPStatus.OK, other
        await asyncio.sleep(0.2)
    site.network.heal()
    await _until(site, group, deaf, ready=True, seconds=READY_S)
    await group.healthy(VOTERS)


async def a_leader_that_is_not_heard_is_replaced(site: Site) -> None:
    group = await site.five()
    leader = group.leader
    await _until(site, group, leader, ready=True, seconds=READY_S)
    site.network.close(leader, ports.ETCD_PEER.number)
    await _until(site, group, leader, ready=False, seconds=NOTICED_S)
    begun = time.monotonic()
    while time.monotonic() - begun < WATCHED_S:
        assert await _asked(site, group, leader, READY) == HTTPStatus.SERVICE_UNAVAILABLE
        await asyncio.sleep(0.1)
    for other in sorted(group.pods - {leader}):
        await _until(site, group, other, ready=True, seconds=READY_S)
    site.network.heal()
    await _until(site, group, leader, ready=True, seconds=READY_S)
    await group.healthy(VOTERS)


async def an_etcd_that_hangs_is_restarted(site: Site) -> None:
    group = await site.five()
    victim = group.followers()[0]
    before = _etcd(group, victim)
    os.kill(before, signal.SIGSTOP)
    await soon(lambda: _etcd(group, victim) != before, "another etcd is started", RESTARTED_S)
    (said,) = (one for one in group.events(victim) if one["event"] == "etcd-hangs")
    assert "unresponsive and idle" in said["why"]
    await group.healthy(VOTERS)


def _etcd(group: Group, member: int) -> int:
    """The process id of the member's etcd that was started last."""
    return int([one["pid"] for one in group.events(member) if one["event"] == "etcd-started"][-1])


async def _until(site: Site, group: Group, member: int, *, ready: bool, seconds: float) -> None:
    end = time.monotonic() + seconds
    while (await _asked(site, group, member, READY) == HTTPStatus.OK) != ready:
        assert time.monotonic() < end, f"member {member} is {'not' if ready else 'still'} ready"
        await asyncio.sleep(0.1)


async def _asked(site: Site, group: Group, member: int, path: str, verb: str = "GET") -> int:
    url = f"http://{group.address(member)}:{ports.CONSENSUS_HTTP.number}{path}"
    async with site.session.request(verb, url, timeout=aiohttp.ClientTimeout(total=10)) as answer:
        body = await answer.read()
        if answer.status == HTTPStatus.SERVICE_UNAVAILABLE and path != READY:
            assert json.loads(body)["condition"]["reason"] == "LeaderDoesNotAnswer", body
        return answer.status


SCENARIOS = {
    "A member that its leader does not hear says so within seconds, and the others stay ready": (
        a_member_that_is_not_heard_says_so
    ),
    "A leader that the others do not hear is replaced and does not call itself ready": (
        a_leader_that_is_not_heard_is_replaced
    ),
    "An etcd that hangs is restarted": an_etcd_that_hangs_is_restarted,
}
