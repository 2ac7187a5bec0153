"""Two hubs with equally named platforms and regions do at random what people do. Whatever one does, no byte
that belongs to the other changes."""

import asyncio
import random
from contextlib import AsyncExitStack

import pytest

from charts_py.contract import labels, names
from dwcp_runtime.operator.kube import kind
from tests.operator.fake_region import until
from tests.operator.hub_harness import Party, clusters, hasty

REGIONS = ("eu", "us")
STEPS = 15
PEOPLES = kind.CLAIMS.one("data-of-people")


class Play:
    def __init__(self, seed, folder, there):
        self.random = random.Random(seed)
        self.folder = folder
        self.there = there
        self.told = []
        """What was done, to read where a seed fails."""

    async def begin(self, party):
        for number, region in enumerate(REGIONS):
            await self.lead(party, region, number)
        await party.apply(*REGIONS)

    async def lead(self, party, region, number):
        """The token in the Secret says who comes."""
        await party.lead(region, {**self.there[number][1], "token": party.uid})

    async def live(self, party):
        """One party's steps, each under an operator that ends when it is done, or in its midst."""
        async with party.works(self.folder):
            await until(lambda: party.is_settled("production"), 60)
        for _ in range(STEPS):
            async with party.works(self.folder):
                await self.step(party)
                if self.random.random() < 0.5:
                    await until(lambda: all(map(party.is_settled, party.platforms())), 60)
        async with party.works(self.folder):
            for name in party.platforms():
                await party.end(name)

    async def step(self, party):
        regions = self.random.sample(REGIONS, self.random.randint(1, 2))
        name = self.random.choice(["production", "renamed"])
        number = self.random.randrange(len(self.there))
        step = self.random.choice(["apply", "point", "end", "restart"])
        self.told.append((party.uid, step, name, regions, number))
        if step == "apply":
            await party.apply(*regions, of=name, deletionPolicy=self.random.choice(["Retain", "Delete"]))
        elif step == "point":
            await self.lead(party, regions[0], number)
        elif step == "end" and name in party.platforms():
            await party.end(name)

    def trespasses(self):
        """Changes of what had the marks of the other party, or none and was made by people."""
        return [
            (who, path)
            for cluster, _ in self.there
            for who, path, before in cluster.changes
            if path == PEOPLES or (before.get("labels") or {}).get(labels.HUB, who) != who
        ]


@pytest.mark.long(seconds=60)
@pytest.mark.parametrize("seed", range(3))
async def test_whatever_one_party_does_nothing_of_the_other_changes(tmp_path, seed):
    async with AsyncExitStack() as stack:
        stack.enter_context(hasty())
        there = await stack.enter_async_context(clusters(tmp_path, 3))
        for cluster, _ in there:
            metadata = {"name": "data-of-people", "labels": {labels.APP: names.CONSENSUS}}
            cluster.put(PEOPLES, {"metadata": metadata})
        play, parties = Play(seed, tmp_path, there), (Party("a"), Party("b"))
        for party in parties:
            await play.begin(party)
        await asyncio.gather(*map(play.live, parties))
        assert not play.trespasses(), play.told
        assert {who for cluster, _ in there for who, _, _ in cluster.changes}, "nobody had a region"
