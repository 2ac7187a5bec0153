"""What all trials of a run share: the network, the processes, and one group that goes from trial to trial."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

import aiohttp

from dwcp_runtime.consensus.etcd.formats import cluster_keys
from tests.acp.cluster import Group
from tests.acp.neighbor import Neighbour
from tests.acp.network import Network
from tests.acp.store import Api, BothWays, Etcd
from tests.acp.trial import Measured, trial
from tests.harness.processes import Supervisor

VOTERS = 5
MOST = 11
NEIGHBOURS = (-1, MOST)
"""Where other groups are: just before the members, and just behind them."""


@dataclass(kw_only=True)
class Site:
    """`measured` are the trials that passed, for the table; `seed` is that of what is left to chance."""

    network: Network
    supervisor: Supervisor
    session: aiohttp.ClientSession
    seed: int = 1
    measured: list[Measured] = field(default_factory=list)
    etcd: Etcd = field(default_factory=Etcd)
    _group: Group | None = None
    _watching: asyncio.Task[None] | None = None
    _neighbours: tuple[Neighbour, ...] = ()

    def __post_init__(self) -> None:
        self._numbers = itertools.count(1)
        self.store = BothWays(Api(self.session), self.etcd)

    def group(self, name: str, first: int = 0, kind: type[Group] = Group) -> Group:
        """One that has no members yet."""
        folder = self.supervisor.folder / name
        return kind(
            network=self.network, supervisor=self.supervisor, folder=folder, etcd=self.etcd, first=first
        )

    async def neighbours(self) -> tuple[Neighbour, ...]:
        """They are founded before any group, and stay until the end of the run."""
        if not self._neighbours:
            made = (self.group(f"neighbour{first}", first, Neighbour) for first in self.network.beside)
            self._neighbours = tuple(each for each in made if isinstance(each, Neighbour))
            await asyncio.gather(*(each.found() for each in self._neighbours))
        return self._neighbours

    async def five(self) -> Group:
        """Five healthy members: those of the trial before, or new ones if it left none."""
        await self.neighbours()
        kept = self._group
        if kept is not None and kept.pods == set(range(VOTERS)) and await kept.wrong(VOTERS) is None:
            return kept
        await self.clear()
        self._group = group = self.group(f"group{next(self._numbers)}")
        self._watching = asyncio.create_task(group.watch())
        group.start(*range(VOTERS))
        await group.healthy(VOTERS, seconds=120)
        await soon(lambda: bool(group.leaders), "a leader is seen")
        return group

    async def clear(self) -> None:
        if self._group is None or self._watching is None:
            return
        self._watching.cancel()
        await asyncio.gather(self._watching, return_exceptions=True)
        self.network.heal()
        self._group.end()
        self._group = None

    async def measure(
        self,
        name: str,
        group: Group,
        fault: Callable[[], Awaitable[None]],
        *,
        within_s: float = 60,
    ) -> None:
        """The neighbours lose power meanwhile, and must be as they were in the end."""
        seed, neighbours = next(self._numbers), await self.neighbours()

        async def beside_neighbours() -> None:
            await asyncio.gather(fault(), *(each.restart() for each in neighbours))

        measured = await trial(
            name, group, self.store, beside_neighbours, voters=VOTERS, seed=seed, within_s=within_s
        )
        for each in neighbours:
            await each.check()
        self.measured.append(measured)

    async def want(self, group: Group, voters: int) -> None:
        await self.etcd.at(group.addresses()[0]).put(cluster_keys.VOTERS, str(voters).encode())

    async def lead(self, group: Group, member: int) -> None:
        if group.leader != member:
            to = (await self.etcd.at(group.address(member)).status()).member_id
            await self.etcd.at(group.address(group.leader)).move_leader(to)
            await soon(lambda: group.leader == member, f"member {member} leads")


async def soon(holds: Callable[[], bool], what: str, seconds: float = 60) -> None:
    """Wait until that is so; AssertionError with `what` if it isn't in time."""
    end = asyncio.get_running_loop().time() + seconds
    while not holds():
        assert asyncio.get_running_loop().time() < end, f"waited {seconds:.0f} s in vain for: {what}"
        await asyncio.sleep(0.05)
