"""Hosts that call their machines the same, at one store: whatever one does, the copies of the other stay."""

import random
from contextlib import AsyncExitStack, suppress
from datetime import UTC, datetime
from uuid import UUID

import pytest

from dwcp_runtime.transport.wire.capabilities import ALL, Capability, Offer
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.protect.protector_test import Machine, protector
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.store_layout import handles, machine, points
from dwcp_runtime.vms.recovery_points.stored_vms import forget, give_back, take_over
from tests.fakes.transfer_ends import receiving

PLACES = {"one": ("kvm-1.example", "kvm-2.example"), "two": ("kvm-3.example",)}
"""Between the hosts of one its machine moves."""

HOSTS = [host for places in PLACES.values() for host in places]
NAMES = ("db", "db@kvm-1.example", "db@kvm-3.example", "db@2")
ONE, TWO = str(UUID(int=1)), str(UUID(int=2))

SEED, STEPS = 1, 25


class Side:
    """Who has one machine, which says on its disk whose it is."""

    def __init__(self, name, uuid, folder):
        self.name, self.folder, self.host, self.called = name, folder, PLACES[name][0], "db"
        self.offer, self.copies = Offer(), 0
        self.replace(uuid)

    def replace(self, uuid):
        self.machine = Machine(uuid=uuid, vda=2 * MIN_BLOCK)
        self.machine.disks["vda"][:3] = self.name.encode()

    async def protect(self, ends, keep):
        ends.owner = owner_of(self.host, HOSTS, [PLACES["one"]])
        self.machine.write("vda", 1)
        self.copies += 1
        self.machine.disks["vda"][-8:] = self.copies.to_bytes(8)
        how = {"vm": self.called, "keep": keep, "offer": self.offer}
        await protector(self.machine, ends, self.folder, **how).copy()
        content = bytes(self.machine.disks["vda"])
        arrived = [each for each in all_points(ends.folder) if each.disk("vda").read_bytes() == content]
        assert len(arrived) == 1

    def handles(self, folder):
        return sorted({each.vm for each in all_points(folder) if self.has(each)})

    def has(self, point):
        return point.disk("vda").read_bytes().startswith(self.name.encode())


def all_points(folder):
    return [point for handle in handles(folder) for point in points(folder, handle)]


def content(folder, side):
    homes = [machine(folder, handle) for handle in side.handles(folder)]
    return {path: path.read_bytes() for home in homes for path in home.rglob("*") if path.is_file()}


async def step(draw, side, ends):
    """What the hosts of a side do, or people with its copies."""
    match draw.choice(["protect"] * 5 + ["rename", "move", "replace", "update", "person"]):
        case "protect":
            await side.protect(ends, keep=draw.choice([1, 3]))
        case "rename":
            side.called = draw.choice(NAMES)
        case "move":
            side.host = draw.choice(PLACES[side.name])
        case "replace":
            side.replace(str(UUID(int=draw.getrandbits(128))))
        case "update":
            side.offer = Offer(capabilities=draw.choice([ALL, ALL & ~Capability.UUID]))
        case "person" if found := side.handles(ends.folder):
            handle = draw.choice(found)
            match draw.choice(["take over", "give back", "forget"]):
                case "take over":
                    with suppress(PointsError):
                        take_over(ends.folder, handle, by="ann", point=None, now=datetime.now(UTC))
                case "give back":
                    give_back(ends.folder, handle)
                case "forget":
                    forget(ends.folder, handle)


@pytest.mark.slow
@pytest.mark.parametrize(
    "uuids", [(ONE, TWO), (ONE, ONE), (ONE, None), (None, None)], ids=["two", "one", "half known", "unknown"]
)
async def test_nothing_that_one_does_changes_a_byte_of_the_other_one_s_copies(tmp_path, uuids):
    draw, sides = random.Random(SEED), []
    for name, uuid in zip(PLACES, uuids, strict=True):
        (tmp_path / name).mkdir()
        sides.append(Side(name, uuid, tmp_path / name))
    async with AsyncExitStack() as running:
        ends = await running.enter_async_context(receiving(tmp_path / "store"))
        for _ in range(STEPS):
            if draw.random() < 0.1:
                await running.aclose()
                ends = await running.enter_async_context(receiving(tmp_path / "store"))
            side, other = draw.sample(sides, 2)
            before = content(ends.folder, other)
            await step(draw, side, ends)
            assert content(ends.folder, other) == before
