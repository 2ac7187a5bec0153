"""Lines that become longer: the group takes up slower timings, one member at a time."""

from __future__ import annotations

import asyncio
from pathlib import Path

from tests.acp.cluster import Group
from tests.acp.testbed import VOTERS, Site, soon

LINE_S = 0.04
ROUND_TRIP_MS = 160
"""Four passages of a line: out and in, there and back."""
PATIENCE_S = 240.0
"""A minute in which the lines stay long, and a restart of each member."""
FLAG = "--heartbeat-interval"


async def timings_follow_the_lines(site: Site) -> None:
    group = await site.five()
    before = {member: _restarts(group, member) for member in group.pods}
    leader = group.leader
    elections = len(group.leaders)

    def taken_up() -> bool:
        return all(_heartbeat(site, member) >= ROUND_TRIP_MS // 2 + 50 for member in group.pods)

    with site.network.delayed(range(VOTERS)) as hold:

        async def fault() -> None:
            hold(LINE_S)
            await soon(taken_up, "every member runs with the timings of the longer lines", PATIENCE_S)

        await site.measure("timings roll over a line of 160 ms", group, fault)
        order = _order(group)
        assert sorted(order) == list(range(VOTERS)), f"restarted: {order}"
        assert order[-1] == leader, f"member {leader} led, restarted: {order}"
        heartbeats = [_heartbeat(site, member) for member in range(VOTERS)]
        assert len(set(heartbeats)) == 1, f"members run with different heartbeats: {heartbeats}"
        assert 0.5 <= heartbeats[0] / ROUND_TRIP_MS <= 1.5, f"a heartbeat of {heartbeats[0]} ms"
        assert all(_restarts(group, member) == before[member] + 1 for member in group.pods)
        assert len(group.leaders) - elections <= 1, "more than the leader's own hand-over"
        hold(0)
        await asyncio.sleep(1)
    await site.clear()


def _restarts(group: Group, member: int) -> int:
    return sum(one["event"] == "restarting" for one in group.events(member))


def _order(group: Group) -> list[int]:
    """The members in the order of their latest restarts, each of which began when the one before was over."""
    seen = sorted(
        (one["ts"], one["event"], member)
        for member in group.pods
        for one in group.events(member)
        if one["event"] in ("restarting", "etcd-started")
    )
    last = [(event, member) for _, event, member in seen][-2 * VOTERS :]
    order = [member for event, member in last if event == "restarting"]
    one_by_one = [(event, member) for member in order for event in ("restarting", "etcd-started")]
    assert last == one_by_one, f"not one at a time: {last}"
    return order


def _heartbeat(site: Site, member: int) -> int:
    """What the member's etcd was started with, in milliseconds; 0 while it doesn't run."""
    for pid in site.network.pids(member):
        try:
            words = Path(f"/proc/{pid}/cmdline").read_text().split("\0")
        except (FileNotFoundError, ProcessLookupError):
            continue
        for word, following in zip(words, [*words[1:], ""], strict=True):
            name, _, value = word.partition("=")
            if name == FLAG:
                return int(value or following)
    return 0


SCENARIOS = {
    "Timings follow longer lines, one member at a time, and nobody is elected without need": (
        timings_follow_the_lines
    ),
}
