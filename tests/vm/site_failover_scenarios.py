"""All machines of a place lose it, run at another one, come home, and go there again. Meanwhile senders,
stores, APIs and machines are killed, and old hosts come back by themselves."""

from __future__ import annotations

import os
import random
import time
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from pathlib import Path
from typing import Any, Final

from dwcp_runtime.encoding.file_blocks import file_digests
from dwcp_runtime.vms.recovery_points.store_layout import Point, handles, points
from tests import worker
from tests.harness.processes import Supervisor
from tests.harness.wait import until
from tests.vm.guest import counts
from tests.vm.libvirt import Libvirt
from tests.vm.qemu_vm import Console, Running
from tests.vm.site import COMMAND, HERE, Region, Site, last_count, scenario

MACHINES: Final = int(os.environ.get("MACHINES", "20"))
SEED: Final = int(os.environ.get("SEED", "1"))

EVERY: Final = "20"
"""Seconds from copy to copy: two cores run all of this."""

MORE: Final = 2
"""Copies that come of each machine before its place is lost."""

SECONDS: Final = 60.0 * MACHINES
PAUSE: Final = 3.0
"""Seconds from one kill to the next, on the average."""

KILLS: Final = 60
"""Looks at a start during which things are killed."""

DOMAIN: Final = "domain"
PLAIN: Final = "plain"
"""In the names of machines of libvirt, and of others."""


class Command:
    """One that is killed now and then, and run again."""

    def __init__(self, supervisor: Supervisor, name: str, words: Sequence[str]) -> None:
        self._run = lambda: supervisor.start(name, words, environment=HERE)
        self.process = self._run()

    def again(self) -> None:
        self.process.kill()
        self.process = self._run()


@dataclass(kw_only=True)
class Machine:
    """One where it runs now."""

    site: Site
    host: Running | Libvirt
    console: Console
    seen: list[tuple[float, int]] = field(default_factory=list)
    """When it had written which number, or a later one."""

    @property
    def name(self) -> str:
        return self.site.name

    def look(self) -> None:
        count = self.console.count
        self.seen.append((time.time(), count))


class Place:
    """A region that keeps copies of the other one's machines, and hosts: one with libvirt, and a plain QEMU
    for every fourth machine."""

    def __init__(self, site: Site, name: str) -> None:
        self._site = site
        self.name = name
        folder = site.supervisor.folder / f"{site.name}-{name}"
        self.region = Region(supervisor=site.supervisor, folder=folder, port=worker.port())
        self.machines: list[Machine] = []
        self.left: list[Machine] = []
        """They come back with the place, though they go on elsewhere."""
        self.senders: list[Command] = []
        self._hosts = 0

    def host(self) -> Libvirt:
        self._hosts += 1
        return Libvirt(self._site.supervisor, f"{self._site.name}-{self.name}-{self._hosts}")

    def site(self, name: str) -> Site:
        return replace(self._site, name=name, host=f"-{self.name}-{self._hosts}")

    def protect(self, region: Region, machines: Sequence[Machine]) -> None:
        """Send copies there from now on."""
        options = ("--every", EVERY, "--patience", "5")
        hosts = {each.host: each.site for each in machines if isinstance(each.host, Libvirt)}
        for host, site in hosts.items():
            all_of_it = replace(site, name="--all", port=region.port)
            self._send(f"{self.name}-{self._hosts}", all_of_it.command(host, *options))
        for each in machines:
            if isinstance(each.host, Running):
                one = replace(each.site, port=region.port)
                self._send(f"{each.name}{one.host}", one.command(each.host, *options))

    def _send(self, name: str, words: Sequence[str]) -> None:
        self.senders.append(Command(self._site.supervisor, f"{name}-protect", words))

    def switch_off(self) -> None:
        for sender in self.senders:
            sender.process.kill()
        for each in (*self.machines, *self.left):
            if isinstance(each.host, Running):
                each.host.process.kill()
        for host in {each.host for each in self.machines if isinstance(each.host, Libvirt)}:
            host.end()
        self.region.store.kill()
        self.region.api.kill()
        self.machines, self.senders = [], []

    def switch_on(self) -> None:
        self.region.start_store()
        self.region.start_api()


class Trouble:
    """Kills one thing after the other, by a seed, and starts it again as its host would."""

    def __init__(self, region: Region, commands: Sequence[Command], chance: random.Random) -> None:
        self._region = region
        self._commands = commands
        self._chance = chance
        self._next = 0.0

    def strike(self, machines: Sequence[Machine] = ()) -> None:
        if time.monotonic() < self._next:
            return
        region = self._region
        match self._chance.choice(["command", "command", "store", "API", "machine"]):
            case "command":
                self._chance.choice(self._commands).again()
            case "store":
                region.store.kill()
                region.start_store()
            case "API":
                region.api.kill()
                region.start_api()
            case "machine" if machines:
                victim = self._chance.choice(machines)
                if isinstance(victim.host, Libvirt):
                    victim.host.virsh("destroy", victim.name)
                    victim.host.virsh("start", victim.name)
        self._next = time.monotonic() + self._chance.uniform(0, 2 * PAUSE)


@scenario(
    f"{MACHINES} machines lose their place, run at another one, come home and go there again, while all that "
    "copies them is killed"
)
def round_trip(site: Site) -> None:
    chance = random.Random(SEED)
    home, there = Place(site, "home"), Place(site, "there")
    home.machines = first_machines(home, site.name, MACHINES)
    _say(f"{MACHINES} machines count")
    home.left = [each for each in home.machines if isinstance(each.host, Running)][:2]
    _lose(home, there, chance)

    home.switch_on()
    for old in home.left:
        old.host = old.console = old.site.start([old.site.supervisor.folder / f"{old.name}-0.qcow2"])
    home.protect(there.region, home.left)
    _lose(there, home, chance)
    for old in home.left:
        late = [each for each in points(there.region.folder, old.name) if each.late]
        assert late, f"nothing has come of the old {old.name}"

    there.switch_on()
    _lose(home, there, chance)
    for place in (home, there):
        _all_whole(place.region.folder)


def first_machines(place: Place, name: str, count: int, *, has_plain: bool = True) -> list[Machine]:
    """New ones, which count. With `has_plain` every fourth is none of libvirt's."""
    host, found = place.host(), []
    for number in range(count):
        is_plain = has_plain and number % 4 == 1
        one = place.site(f"{name}-{PLAIN if is_plain else DOMAIN}-{number}")
        if is_plain:
            running = one.start(one.images())
            found.append(Machine(site=one, host=running, console=running))
        else:
            console = host.start(one.guest, one.name, one.images())
            found.append(Machine(site=one, host=host, console=console))
    for each in found:
        each.console.counts_on(beyond=0)
    return found


def _lose(here: Place, there: Place, chance: random.Random) -> None:
    """Everything here is switched off, and runs there."""
    begun, region, machines = time.time(), there.region, here.machines
    here.protect(region, machines)
    trouble = Trouble(region, here.senders, chance)

    def copied() -> bool:
        for each in machines:
            each.look()
        trouble.strike(machines)
        return all(len(_since(begun, region, each.name)) >= MORE for each in machines)

    until("all machines are copied", copied, seconds=SECONDS, seen=lambda: _missing(begun, region, here))
    _say(f"{here.name}: all are copied")
    here.switch_off()
    told = {each.name: region.vm(each.name)["newest"] for each in machines}
    there.machines = _start(there, machines, chance)
    for old, new in zip(machines, there.machines, strict=True):
        _goes_on(region, old, new, told[old.name])
    _say(f"{there.name}: all run")


def _since(begun: float, region: Region, name: str) -> Sequence[Point]:
    found = points(region.folder, name)
    return [each for each in found if not each.late and each.record.instant.timestamp() > begun]


def _missing(begun: float, region: Region, here: Place) -> str:
    lacking = [each.name for each in here.machines if len(_since(begun, region, each.name)) < MORE]
    return "\n".join([f"not {', '.join(lacking)}", *(each.process.log_end(8) for each in here.senders)])


def _start(place: Place, machines: Sequence[Machine], chance: random.Random) -> list[Machine]:
    """Those of libvirt by one command, the others by the region's."""
    host = place.host()
    for each in machines:
        if isinstance(each.host, Libvirt):
            each.site.bring_kernel(host)
    recover(place.region, host, chance)
    found = []
    for each in machines:
        one = place.site(each.name)
        if isinstance(each.host, Libvirt):
            found.append(Machine(site=one, host=host, console=host.console(one.name)))
        else:
            running = one.elsewhere(place.region, f"{one.host}-started")
            found.append(Machine(site=one, host=running, console=running))
    return found


def recover(region: Region, host: Libvirt, chance: random.Random | None = None) -> None:
    """Start all machines of libvirt by `dwcp recover`. With `chance` it is killed, and so is what it asks."""
    words = [*host.inside, *COMMAND, "recover", *region.options, "--only", f"*-{DOMAIN}-*"]
    words += ["--expect", "vm: up", "--within", "900", "--old-side-is-off"]
    command = Command(region.supervisor, f"{region.name}-recover", words)
    trouble = chance and Trouble(region, [command], chance)
    kills = iter(range(KILLS))

    def done() -> bool:
        code = command.process.handle.poll()
        if code == 0:
            return True
        if trouble and next(kills, None) is not None:
            trouble.strike()
        elif code is not None:
            command.again()
        return False

    until("all machines are started", done, seconds=SECONDS, seen=lambda: command.process.log_end())


def _goes_on(region: Region, old: Machine, new: Machine, told: dict[str, Any]) -> None:
    """It begins with all that the old one had written by the instant that the region has told."""
    up = last_count(new.console, seconds=SECONDS)
    instant = datetime.fromisoformat(told["instant"]).timestamp()
    written = max(count for at, count in old.seen if at <= instant)
    assert up >= written, f"{new.name} goes on from {up}, and had written {written}"
    (point,) = (each for each in points(region.folder, new.name) if each.path.name == told["point"])
    last, _ = counts(point.disk("vda"))[-1]
    assert up == last, f"{new.name} goes on from {up}, and its copy is of {last}"
    new.console.counts_on(beyond=last)


def _all_whole(folder: Path) -> None:
    """Each copy has the disks of its record."""
    for name in handles(folder):
        for point in points(folder, name):
            for disk in point.record.disks:
                digests = file_digests(point.disk(disk.name), disk.block_size)
                assert disk.consists_of(digests), f"{point.path}: {disk.name} is of another copy"


def _say(what: str) -> None:
    print(f"    {what}", flush=True)
