"""Adaptive timing on a long line: real agents settle, are watched, and lose their leader again and again."""

from __future__ import annotations

import argparse
import asyncio
import itertools
import re
import statistics
import time
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final, NamedTuple

import aiohttp

from bench.acp.puts import KEYS
from bench.measure import MeasureError, guarded, say
from bench.table import markdown
from bench.verdict import Section, Verdict
from charts_py.contract import names
from dwcp_runtime.consensus.decisions import peer_map
from dwcp_runtime.consensus.decisions.peer_map import ordinal_of
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.observe import agent_report
from dwcp_runtime.consensus_client.status import GroupStatus, TimingStatus
from tests.acp.cluster import Group
from tests.acp.network import Network
from tests.acp.store import Api, Etcd
from tests.harness.processes import Supervisor

MEMBERS: Final = 3
FAR: Final = MEMBERS - 1
"""The member at the other end of the line: so a leader's quorum is at hand, and those that outlive it are a
round trip apart."""

TITLE: Final = "Adaptive timing"
RTT_MS: Final = 150.0
WATCH_S: Final = 600.0

SETTLE_S: Final = 420.0
STILL_S: Final = 90.0
"""Timings change after 60 s that ask for it, and so does the leader: what is to come has come by then."""

CALM_EVERY_S: Final = 0.5
KILL_EVERY_S: Final = 0.04
"""Between two puts at a member, while the group is watched and while its leader is killed."""

_WHOLE_S: Final = 120.0
_WHOLE_STILL_S: Final = 8.0
_WARM_S: Final = 3.0
_FAILOVER_S: Final = 30.0
_PUT_S: Final = 15.0
_NEVER: Final = float("inf")


@dataclass(frozen=True, kw_only=True)
class Timing:
    """`elections`: terms within `watched_s` that nobody asked for. `settled_s`: from the start of the group
    to the start of the watch. `failovers`: seconds from the kill of a leader to the first acknowledgement of
    a put that started after it, at whichever survivor; infinite: there was none in time."""

    heartbeat_ms: int
    election_ms: int
    settled_s: float
    watched_s: float
    elections: int
    failovers: Sequence[float] = ()

    @property
    def bound_s(self) -> float:
        """What a failover may take: twice the election timeout."""
        return 2 * self.election_ms / 1000

    @property
    def late(self) -> int:
        """Failovers that took longer than the bound, or never came."""
        return sum(each > self.bound_s for each in self.failovers)

    @property
    def median(self) -> float:
        return statistics.median_high(self.failovers)

    @property
    def verdicts(self) -> list[Verdict]:
        """The first one needs ten minutes; failovers are judged as every time here is, by their median, and
        beside it by the slowest one."""
        kills, goal = len(self.failovers), f"adaptive timing, RTT {RTT_MS:g} ms:"
        within = "failover within two election timeouts"
        calm = Verdict(
            f"{goal} no spurious election in 10 minutes",
            False if self.elections else True if self.watched_s >= WATCH_S else None,
            f"{self.elections} in {self.watched_s:.0f} s",
        )
        if not kills:
            names = (f"{goal} median {within}", f"{goal} every single {within}")
            return [calm, *(Verdict(name, None, "no leader was killed") for name in names)]
        figures = f"{_seconds(self.median)} of {self.bound_s:.2f} s"
        return [
            calm,
            Verdict(f"{goal} median {within}", self.median <= self.bound_s, figures),
            Verdict(f"{goal} every single {within}", not self.late, f"{kills - self.late} of {kills} kills"),
        ]

    @property
    def paragraphs(self) -> list[str]:
        said = (
            f"{MEMBERS} agents over a line of {RTT_MS:g} ms, {MEMBERS - 1} at one end. After "
            f"{self.settled_s:.0f} s all ran a heartbeat of {self.heartbeat_ms} ms and an election timeout "
            f"of {self.election_ms} ms, and the term had stood still for a while. In the "
            f"{self.watched_s:.0f} s after that, with a few puts a second at each member, "
            f"{self.elections} elections that nobody had asked for."
        )
        if not self.failovers:
            return [said]
        rows = [
            (str(number), _seconds(each), "OVER" if each > self.bound_s else "")
            for number, each in enumerate(self.failovers, 1)
        ]
        rows.append(("median", _seconds(self.median), f"{self.late} of {len(self.failovers)} over"))
        return [said, _KILLS, markdown(("kill", "next put", f"bound: {self.bound_s:.2f} s"), rows), _WHY]


def _seconds(seconds: float) -> str:
    return "none" if seconds == _NEVER else f"{seconds:.2f} s"


class Seen(NamedTuple):
    """A group that is whole: every member runs, votes, and names the same leader in the same term."""

    leader: int
    term: int
    timings: TimingStatus


def whole(told: Sequence[GroupStatus]) -> Seen | None:
    """What the members say together, if the group is whole."""
    agreed = {(each.leader, each.term, each.timings_running) for each in told}
    led = [each for each in told if each.leads]
    if len(told) < MEMBERS or len(agreed) != 1 or len(led) != 1:
        return None
    quorum, timings, leader = led[0].quorum, led[0].timings_running, ordinal_of(led[0].name)
    if quorum is None or (quorum.voters, quorum.healthy) != (MEMBERS, MEMBERS):
        return None
    return Seen(leader, led[0].term or 0, timings) if timings is not None and leader is not None else None


_BECAME: Final = re.compile(r"\bbecame (pre-candidate|candidate|follower|leader) at term (\d+)")


def elections(logs: Iterable[str], after: int) -> int:
    """How many terms after that one began because a member heard no leader. It asks for pre-votes then; one
    that was asked to take leadership over stands at once."""
    found = set()
    for log in logs:
        for before, became in itertools.pairwise(_BECAME.findall(log)):
            if before[0] == "pre-candidate" and became[0] == "candidate":
                found.add(int(became[1]))
    return sum(term > after for term in found)


def measure(supervisor: Supervisor, folder: Path, options: argparse.Namespace) -> Iterator[Section]:
    """What is known so far: after the watch, and after each kill."""
    found: Timing | None = None
    problems: list[str] = []
    say(f"adaptive timing: {RTT_MS:g} ms, {options.watch:g} s")
    with (
        guarded("adaptive timing", problems),
        Network(MEMBERS) as network,
        network.at_hub(),
        # A line is passed on each way.
        network.delayed([FAR]) as hold,
        asyncio.Runner() as runner,
    ):
        hold(RTT_MS / 2000)
        group = Group(network=network, supervisor=supervisor, folder=folder / "timing", etcd=Etcd())
        group.start(*range(MEMBERS))
        try:
            found = runner.run(_watch(group, options.watch))
            yield _section(found, problems)
            for _ in range(options.kills):
                seconds = runner.run(_failover(group))
                say(f"  next put after {_seconds(seconds)}")
                found = replace(found, failovers=(*found.failovers, seconds))
                yield _section(found, problems)
        finally:
            group.end()
            runner.run(group.etcd.close())
    if problems:
        yield _section(found, problems)


def _section(found: Timing | None, problems: Sequence[str]) -> Section:
    verdicts, paragraphs = (found.verdicts, found.paragraphs) if found else ([], [])
    return Section(title=TITLE, verdicts=verdicts, paragraphs=paragraphs, problems=problems)


async def _watch(group: Group, seconds: float) -> Timing:
    begun = time.monotonic()
    what = "the group did not settle on timings for the line"
    settled = await _until(group, what, still_s=STILL_S, limit_s=SETTLE_S)
    settled_s = time.monotonic() - begun
    say(f"  settled after {settled_s:.0f} s: {settled}")
    async with _puts(group, CALM_EVERY_S):
        await asyncio.sleep(seconds)
    logs = (group.said(member) for member in range(MEMBERS))
    return Timing(
        **vars(settled.timings),
        settled_s=settled_s,
        watched_s=seconds,
        elections=elections(logs, after=settled.term),
    )


async def _failover(group: Group) -> float:
    """Of a leader that is where two members are, as the agents place it in the end."""
    leader = (await _until(group, "the group was not whole again")).leader
    if leader == FAR:
        to = (await group.etcd.at(group.address(0)).status()).member_id
        await group.etcd.at(group.address(FAR)).move_leader(to)
        leader = (await _until(group, "the leader was not where two members are", near=True)).leader
    async with _puts(group, KILL_EVERY_S) as answered:
        await asyncio.sleep(_WARM_S)
        moment = time.monotonic()
        group.kill(leader)
        later: list[float] = []
        while not later and time.monotonic() - moment < _FAILOVER_S:
            await asyncio.sleep(0.2)
            later = [end for start, end in answered if start > moment]
    group.start(leader)
    return min(later) - moment if later else _NEVER


async def _until(
    group: Group,
    what: str,
    *,
    still_s: float = _WHOLE_STILL_S,
    limit_s: float = _WHOLE_S,
    near: bool = False,
) -> Seen:
    """The group once it has been whole with timings for the line, and the same for `still_s`. MeasureError
    when it isn't within `limit_s`. `near`: the leader must be where two members are."""
    end = time.monotonic() + limit_s
    since = time.monotonic()
    last: Seen | None = None
    async with aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(total=5)) as session:
        while time.monotonic() < end:
            peers = peer_map.parse(f"{names.CONSENSUS}-{{i}}={group.network.pattern(0)}").members[:MEMBERS]
            told = await asyncio.gather(*(agent_report(peer, session) for peer in peers))
            found = whole([each for each in told if each is not None])
            if found is None or found != last or found.timings.election_ms < 10 * RTT_MS:
                since, last = time.monotonic(), found
            elif near and found.leader == FAR:
                since = time.monotonic()
            elif time.monotonic() - since >= still_s:
                return found
            await asyncio.sleep(1)
    raise MeasureError(f"{what} within {limit_s:g} s; last seen: {last or 'not whole'}")


@asynccontextmanager
async def _puts(group: Group, every_s: float) -> AsyncIterator[list[tuple[float, float]]]:
    """Puts at every member, none waiting for another. Gives when those that were acknowledged were started,
    and when they were answered."""
    answered: list[tuple[float, float]] = []

    async def put(address: str, number: int) -> None:
        begun = time.monotonic()
        with suppress(EtcdError):
            await api.do(address, "put", f"probe/{address}/{number % KEYS}", "x")
            answered.append((begun, time.monotonic()))

    async def put_on() -> None:
        async with asyncio.TaskGroup() as puts:
            for number in itertools.count():
                for address in group.addresses():
                    puts.create_task(put(address, number))
                await asyncio.sleep(every_s)

    limits = aiohttp.ClientTimeout(total=_PUT_S)
    async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0), timeout=limits) as session:
        api = Api(session)
        putting = asyncio.create_task(put_on())
        try:
            yield answered
        finally:
            putting.cancel()
            await asyncio.gather(putting, return_exceptions=True)


_KILLS: Final = """\
Each time the agent and the etcd of the leader are killed at once, at the end where two members are, so
that those that are left are a round trip apart. The time runs from the kill to the first acknowledgement, at
either of them, of a put that was started after it; puts start every 40 ms and wait for none before them."""

_WHY: Final = """\
etcd's members wait at random between one and two election timeouts (T) before they ask for pre-votes; then
pre-vote, vote, the new leader's first entry and the first put take a round trip each. There are two ways to
be late. Two that ask within half a round trip of each other split the votes and wait anew, which takes more
than 2T together: about one kill in T / RTT, whatever the heartbeat. And all that are left may wait nearly 2T.
With etcd's own raft in simulated time (`make simulate-elections`) 83 % of such kills end within 2T, and 79 to
84 % with heartbeats of 0.5 to 1.5 round trips and T of ten. Twice this T makes it 94 % and the median 1.8
times as long; survivors near each other make it 99 %."""
