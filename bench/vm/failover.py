"""Machines that start from their copies: how soon one answers, what it sends home afterwards, and how soon
many are up."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from statistics import median
from typing import Any, Final, NamedTuple

from bench.measure import run_command, say
from bench.table import markdown
from bench.verdict import Section, Verdict
from bench.vm.incremental_sync import LOADS
from tests.harness.processes import Process, Supervisor
from tests.harness.wait import until
from tests.vm.guest import guest
from tests.vm.libvirt import Libvirt
from tests.vm.qemu_vm import start
from tests.vm.site import HERE, Region, Site, last_count
from tests.vm.site_failover_scenarios import Place, first_machines, recover

FIRST_ANSWER: Final = "From the command to the first answer"
WAY_HOME: Final = "The way home"
ALL_UP: Final = "From nothing to all up"

PATIENCE_S: Final = {20: 600, 200: 120}
"""How long the raw disk may take, by GiB of the disk."""

ROOM_GIB: Final = 25
"""What a raw disk may take here: it is given up then, too."""

DATA_MIB: Final = 300
MOST_SHARE: Final = 0.1
SAME: Final = 1.25
"""By how much two times may differ that are to be the same."""

AWAY_S: Final = 60
MACHINES: Final = 20

Told = Mapping[str, Any]
"""What `dwcp protect` says of a copy."""


class Answer(NamedTuple):
    """How long a machine took that was started from a copy."""

    here: float
    """Seconds until the disk was here and checked."""
    answered: float | None
    """Seconds until the machine said that it is up; None: it was given up before, after `here` seconds."""
    fetched: float = 1.0
    """The share of the disk that was here by then."""


Answers = Mapping[int, Answer]
"""By GiB of the disk."""


def first_answer(supervisor: Supervisor, runs: int) -> Iterator[Section]:
    """By the region's commands, and by its raw disk."""
    thin, raw = {}, {}
    for number, gibibytes in enumerate(PATIENCE_S):
        say(f"a machine of {gibibytes} GiB")
        with supervisor.scope():
            site = Site(supervisor=supervisor, guest=guest(), name=f"disk-{number}")
            region = site.region()
            machine = site.start(site.images(mebibytes=gibibytes << 10, random=DATA_MIB))
            times = []
            for run in range(runs):
                # What the store has read once it knows.
                site.protect(machine)
                begun = time.monotonic()
                process = site.elsewhere(region, str(run)).process
                times.append([_says(process, words) - begun for words in (": OK", "vm: up")])
                process.kill()
                region.ask(f"/v1/vms/{site.name}/takeover", method="DELETE")
            thin[gibibytes] = Answer(*map(median, zip(*times, strict=True)))
            site.protect(machine)
            machine.process.kill()
            raw[gibibytes] = _by_raw_disk(site, region, gibibytes)
    yield answers_section(thin, raw, runs)


def _says(process: Process, words: str) -> float:
    until(f"{process.name}: {words}", lambda: words in process.log.read_text(), seconds=600, interval=0.05)
    return time.monotonic()


def _by_raw_disk(site: Site, region: Region, gibibytes: int) -> Answer:
    """What somebody does who has a copy's raw disk: fetch it, check it, start it."""
    url = f"{region.url}/v1/vms/{site.name}/points/{region.vm(site.name)['newest']['point']}"
    place = site.supervisor.folder / f"{site.name}-raw"
    place.mkdir()
    disk = place / "vda.raw"
    limit = ["prlimit", f"--fsize={ROOM_GIB << 30}"]
    curl = ["curl", "-fsS", "-H", f"Authorization: Bearer {region.token}"]
    begun = time.monotonic()
    sums = site.supervisor.start(f"{site.name}-sums", [*curl, "-o", place / "sums", f"{url}/SHA256SUMS.txt"])
    try:
        got = subprocess.run([*limit, *curl, "-m", str(PATIENCE_S[gibibytes]), "-o", disk, f"{url}/vda"])
        if got.returncode:
            return Answer(time.monotonic() - begun, None, disk.stat().st_size / (gibibytes << 30))
        sums.handle.wait()
        subprocess.run(["sha256sum", "-c", "sums"], cwd=place, check=True, stdout=subprocess.DEVNULL)
        here = time.monotonic()
        started = start(site.supervisor, site.guest, f"{site.name}-raw", [disk])
        answered = _says(started.process, "vm: up")
        started.process.kill()
        return Answer(here - begun, answered - begun)
    finally:
        for each in place.iterdir():
            each.unlink()


def answers_section(thin: Answers, raw: Answers, runs: int) -> Section:
    up = {gibibytes: each.answered or 0 for gibibytes, each in thin.items()}
    small, large = min(up), max(up)
    goal, figures = f"{large} GiB answer as soon as {small} GiB", f"{up[large]:.1f} s and {up[small]:.1f} s"
    verdicts = [Verdict(goal, up[large] <= SAME * up[small], figures)]
    for gibibytes, each in raw.items():
        share = up[gibibytes] / (each.answered or each.here)
        goal = f"{gibibytes} GiB: under a tenth of the time by the raw disk"
        verdicts.append(Verdict(goal, share < MOST_SHARE, f"{'' if each.answered else 'under '}{share:.1%}"))
    rows = []
    for by, answers in (("the region's commands", thin), ("the raw disk, whole", raw)):
        for gibibytes, each in answers.items():
            times = (f"{each.here:.1f} s", f"{each.answered:.1f} s" if each.answered else "")
            if each.answered is None:
                times = (
                    f"given up after {each.here:.0f} s",
                    f"{each.fetched:.0%} of the disk was here by then",
                )
            rows.append((f"{gibibytes} GiB", by, *times))
    about = (
        f"Each machine has one disk with {DATA_MIB} MiB of data. By the region's commands: medians of {runs} "
        "new copies. There is no line between region and host: that helps the raw disk most. Each disk is "
        "fetched, checked by its SHA-256, and started under an emulating QEMU."
    )
    table = markdown(("disk", "by", "disk here and checked", "first answer"), rows)
    return Section(title=FIRST_ANSWER, verdicts=verdicts, paragraphs=[about, table])


def way_home(supervisor: Supervisor) -> Iterator[Section]:
    """What a machine sends home that ran elsewhere for a while, beside its first copy."""
    found = {}
    for number, (load, words) in enumerate(LOADS.items()):
        say(f"the way home, {load}")
        with supervisor.scope():
            there = Site(supervisor=supervisor, guest=guest(), name=f"home-{number}")
            region, (home, _) = there.region(), there.second()
            machine = there.start(there.images(mebibytes=1024, random=DATA_MIB), kernel_words=words)
            first = replace(home, host="-first").protect(machine)
            there.protect(machine)
            machine.process.kill()
            elsewhere = there.elsewhere(region)
            elsewhere.counts_on(beyond=0)
            time.sleep(AWAY_S)
            back = replace(home, host="-elsewhere").protect(elsewhere)
            assert back["late"] is None, back
            found[load] = first, back
    yield home_section(found)


def home_section(ways: Mapping[str, Sequence[Told]]) -> Section:
    """Of each load the first copy, and one after the machine had run elsewhere."""
    verdicts, rows = [], []
    for load, (first, home) in ways.items():
        share = home["sent"] / first["sent"]
        goal = f"{load}: under a tenth of the bytes of a first copy"
        verdicts.append(Verdict(goal, share < MOST_SHARE, f"{share:.3%}"))
        for what, told in (("the first one", first), ("home, from elsewhere", home)):
            rows.append((load, what, f"{told['sent'] / 1e6:.3g} MB", f"{told['seconds']:.1f} s"))
    about = (
        f"A machine with {DATA_MIB} MiB of data ran elsewhere for {AWAY_S} s, and its home had the copies "
        "from before. The new host knows nothing of them, so it reads the whole disk, once. It sends what "
        "differs: the database has written as much at random, which can't be made smaller."
    )
    table = markdown(("machine", "copy", "sent", "took"), rows)
    return Section(title=WAY_HOME, verdicts=verdicts, paragraphs=[about, table])


def all_up(supervisor: Supervisor) -> Iterator[Section]:
    """Many machines by one command, and by hand, one after the other."""
    site = Site(supervisor=supervisor, guest=guest(), name="all")
    home, there = Place(site, "home"), Place(site, "there")
    region = there.region
    say(f"copies of {MACHINES} machines")
    gone = first_machines(home, site.name, MACHINES, has_plain=False)
    all_of_them = replace(gone[0].site, name="--all", port=region.port)
    run_command(*all_of_them.command(gone[0].host, "--once"), environment={**os.environ, **HERE})
    home.switch_off()

    times = []
    for way in (recover, _by_hand):
        say(f"from nothing to all up: {way.__name__}")
        host = there.host()
        for each in gone:
            each.site.bring_kernel(host)
        begun = time.monotonic()
        way(region, host)
        times.append(time.monotonic() - begun)
        host.end()
        for each in gone:
            region.ask(f"/v1/vms/{each.name}/takeover", method="DELETE")
    together, apart = times
    goal = f"{MACHINES} machines are up sooner than by hand"
    about = (
        f"{MACHINES} small machines of libvirt, from the command until the last one says that it is up. By "
        "hand: the region's commands for each, without the time that a person takes in between. The starts "
        "of emulated machines take nearly all of it, and share the cores."
    )
    rows = [("`dwcp recover`", f"{together:.0f} s"), ("by hand, one after the other", f"{apart:.0f} s")]
    yield Section(
        title=ALL_UP,
        verdicts=[Verdict(goal, together < apart, f"{together / apart:.0%} of that time")],
        paragraphs=[about, markdown(("started by", "all up"), rows)],
    )


def _by_hand(region: Region, host: Libvirt) -> None:
    """By the region's commands, the next machine when the one before is up."""
    for name in region.vms():
        region.start(host, name)
        last_count(host.console(name), seconds=600)
