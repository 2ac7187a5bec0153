"""What the operator that applies platforms makes of their regions. The regions themselves are played."""

from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial

import pytest

from dwcp_runtime.operator.decisions.delivery import removal_throttle
from dwcp_runtime.operator.decisions.delivery.platform_status import Seen, not_registered
from dwcp_runtime.operator.decisions.delivery.removal_throttle import spared
from dwcp_runtime.operator.delivery import platform
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.kube.client import Kube
from tests.operator.fake_region import until
from tests.operator.hub_harness import PLATFORM, Party


class Played:
    """The delivery to one region, which notes at the hub what is there."""

    def __init__(self, hub, desired, owner, _room, *, changed, before):
        self.desired, self.done = desired, None
        self._hub, self._name, self.seen = hub, owner.region, Seen(name=owner.region)

    async def deliver(self, desired, _secret):
        if self._name in self._hub.unreachable:
            self.seen = Seen(name=self._name, problem=not_registered(self._name))
            return 0.1
        region, before = desired.region, self._hub.there.get(self._name)
        running = before and {"dwcp": {"acp": {"nodes": before.dwcp.acp.nodes}}}
        kept, lost = spared(region, running)
        region, lost = (region, None) if desired.may_lose else (kept, lost)
        self._hub.there[self._name] = region
        ready = {"type": "Ready", "status": "True", "reason": "AllReady", "message": "well"}
        found = {
            "metadata": {"name": self._name, "generation": 1},
            "spec": {"version": desired.version},
            "status": {"observedGeneration": 1, "version": desired.version, "conditions": [ready]},
        }
        self.seen = Seen(name=self._name, region=found, loses=lost)
        return 0.1

    async def remove(self, _secret, with_data):
        self._hub.there.pop(self._name, None)
        if with_data:
            self._hub.lost.add(self._name)
        return True

    async def release(self, _secret):
        return True

    def undone(self):
        return []

    async def close(self):
        pass


class Hub(Party):
    """The cluster in which people apply platforms."""

    def __init__(self):
        super().__init__("ours")
        self.there = {}
        """Regions by name, with what was last delivered."""
        self.lost = set()
        """Those whose volumes were deleted."""
        self.unreachable = set()
        """Regions that no Secret leads to."""
        self.clock = 1e9

    async def federate(self, *regions):
        peers = [{"region": each, "endpoint": f"{each}.example:8888"} for each in regions]
        await self.hub.put(kind.FEDERATIONS.path, kind.FEDERATIONS.made(PLATFORM, spec={"peers": peers}))

    def status(self):
        return self.hub.objects[kind.CLUSTERS.path][PLATFORM].get("status") or {}

    def told(self):
        return {each["name"]: each["message"] for each in self.status().get("regions") or ()}


@pytest.fixture
@asynccontextmanager
async def hub(tmp_path, monkeypatch):
    """One with an operator that applies what is there."""
    hub = Hub()
    monkeypatch.setattr(platform, "RegionDelivery", partial(Played, hub))
    monkeypatch.setattr(platform, "REMOVE_SECONDS", 0.05)
    monkeypatch.setattr(removal_throttle, "RECONSIDER_SECONDS", 0.0)
    monkeypatch.setattr(Kube, "now", lambda _: hub.clock)
    async with hub.works(tmp_path):
        yield hub


async def test_one_region_goes_in_an_hour_the_first_by_name_and_is_forgotten_then(hub):
    await hub.apply("a", "b", "c")
    await until(lambda: set(hub.there) == set(hub.told()) == {"a", "b", "c"})
    await hub.apply("a")
    await until(lambda: set(hub.told()) == {"a", "c"})
    assert "one region is removed per hour" in hub.told()["c"]
    assert set(hub.there) == {"a", "c"}
    hub.clock += 3600
    await until(lambda: set(hub.told()) == {"a"})
    assert set(hub.there) == {"a"}


async def test_a_region_whose_name_was_misspelled_stays_if_that_is_put_right_in_time(hub, monkeypatch):
    await hub.apply("us-east-1", "us-west-1")
    await until(lambda: len(hub.told()) == 2)
    monkeypatch.setattr(removal_throttle, "RECONSIDER_SECONDS", 600.0)
    hub.unreachable.add("us-eats-1")
    await hub.apply("us-eats-1", "us-west-1")
    await until(lambda: "Add it back to keep it" in hub.told().get("us-east-1", ""))
    assert hub.status()["removal"]["region"] == "us-east-1"
    await hub.apply("us-east-1", "us-west-1")
    # The name that never was a region needs no turn to go, and no hour has begun.
    await until(lambda: set(hub.told()) == {"us-east-1", "us-west-1"} and "removal" not in hub.status())
    assert set(hub.there) == {"us-east-1", "us-west-1"}
    await hub.apply("us-east-1")
    await until(lambda: "Add it back" in hub.told()["us-west-1"])
    monkeypatch.setattr(removal_throttle, "RECONSIDER_SECONDS", 0.0)
    await until(lambda: set(hub.told()) == set(hub.there) == {"us-east-1"})


async def test_an_object_in_another_namespace_says_that_nobody_looks_at_it(hub):
    await hub.apply("a")
    await hub.apply("b", inside="default")
    await until(lambda: hub.status().get("regions"))

    def elsewhere():
        path = replace(kind.CLUSTERS, namespace="default").path
        return (hub.hub.objects[path][PLATFORM].get("status") or {}).get("conditions") or [{}]

    await until(lambda: elsewhere()[0].get("reason") == "OtherNamespace")
    assert set(hub.there) == {"a"}


async def test_a_region_stays_while_a_federation_has_it_and_goes_as_soon_as_none_does(hub):
    await hub.federate("a", "b")
    await hub.apply("a", "b")
    await until(lambda: set(hub.there) == {"a", "b"})
    assert [each.region for each in hub.there["a"].peers] == ["b"]
    await hub.apply("a")
    await until(lambda: "DWCPFederation production still lists it" in hub.told().get("b", ""))
    assert "removal" not in hub.status()
    await hub.federate("a")
    await until(lambda: set(hub.told()) == set(hub.there) == {"a"})


async def test_voters_become_fewer_in_one_region_an_hour(hub):
    def voters(hub):
        return sorted(each.dwcp.acp.nodes for each in hub.there.values())

    await hub.apply("a", "b", dwcp={"acp": {"nodes": 7}})
    await until(lambda: voters(hub) == [7, 7] and len(hub.told()) == 2)
    await hub.apply("a", "b", dwcp={"acp": {"nodes": 3}})
    await until(lambda: voters(hub) == [3, 7] and "7 voters instead of 3" in hub.told()["b"])
    assert hub.status()["removal"]["region"] == "a"
    hub.clock += 3600
    await until(lambda: voters(hub) == [3, 3])


async def test_with_delete_a_platform_loses_the_data_of_one_region_an_hour_until_people_say_retain(hub):
    await hub.apply("a", "b", "c", deletionPolicy="Delete")
    await until(lambda: len(hub.told()) == 3)
    await hub.delete(at=hub.clock)
    await until(lambda: hub.lost == {"a"} and set(hub.told()) == {"b", "c"})
    hub.clock += 3600
    await until(lambda: hub.lost == {"a", "b"} and set(hub.told()) == {"c"})
    await hub.apply("a", "b", "c", deletionPolicy="Retain")
    await until(lambda: not hub.there and hub.is_free())
    assert hub.lost == {"a", "b"}
