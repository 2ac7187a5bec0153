"""One more copy of a running machine, by `dwcp protect` and by virtnbdbackup with rsync."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence
from statistics import median
from typing import Final

from bench.dwcp import wan_link
from bench.measure import guarded, say
from bench.table import markdown
from bench.verdict import Section, Verdict
from bench.vm.replicators import Copied, Host, Ours, Theirs
from tests.harness.processes import Supervisor
from tests.vm import guest

TITLE: Final = "One more copy of a running machine"
IDLE: Final = "idle"
LOADS: Final = {IDLE: "", "a busy database": "pages=64"}
"""By name, what the guest is told."""

REBUILT: Final = "idle, but QEMU was killed before"
EVERY_S: Final = 10.0
MOST_AGE_S: Final = 2.0
"""Of a copy of an idle machine, on arrival."""

_FIGURES: Final[Mapping[str, Callable[[Copied], float]]] = {
    "bytes": lambda each: each.wire,
    "time": lambda each: each.seconds,
    "age": lambda each: each.age,
    "CPU": lambda each: each.cpu,
}

Found = Mapping[str, Mapping[str, Sequence[Copied]]]
"""By load and way; ours is the first."""


def measure(supervisor: Supervisor, *, wan: str, runs: int) -> Iterator[Section]:
    found: dict[str, dict[str, Sequence[Copied]]] = {}
    problems: list[str] = []
    made, number = guest.guest(), itertools.count()
    with wan_link.opened(wan_link.IMAGE, wan) as opened:
        for load, words in LOADS.items():
            # Each has a machine of its own: virtnbdbackup takes none that has checkpoints of others.
            for way in (Ours, Theirs):
                say(f"{load}: {way.name}")
                with guarded(f"{load}: {way.name}", problems), supervisor.scope():
                    host = Host(supervisor, made, opened, f"host-{next(number)}", load=words)
                    copier = way(host)
                    copier.whole()
                    found.setdefault(load, {})[way.name] = copier.copies(runs, every=EVERY_S)
                    if load == IDLE:
                        host.lose_changes()
                        found.setdefault(REBUILT, {})[way.name] = [copier.whole()]
    # Of what only one of them could do there is no row.
    yield section({load: each for load, each in found.items() if len(each) > 1}, problems)


def section(found: Found, problems: Sequence[str] = ()) -> Section:
    rows = []
    for load, ways in found.items():
        for name, copies in ways.items():
            wire, seconds, age, cpu = (median(map(figure, copies)) for figure in _FIGURES.values())
            figures = (f"{wire / 1e6:.3g}", f"{seconds:.2f}", f"{age:.2f} s", f"{cpu:.2f}")
            rows.append((load, name, str(len(copies)), *figures))
    head = ("machine", "copied by", "copies", "MB on the line", "seconds", "age on arrival", "CPU seconds")
    about = (
        "Medians. The age counts from the instant of the disks. CPU seconds are those of all programs at "
        "the host that copy, without the machine and its QEMU. dwcp encrypts what it sends. rsync speaks "
        "its own protocol here, which doesn't."
    )
    return Section(
        title=TITLE, verdicts=[*_verdicts(found)], problems=problems, paragraphs=[about, markdown(head, rows)]
    )


def _verdicts(found: Found) -> Iterator[Verdict]:
    for load, (ours, theirs) in ((load, ways.values()) for load, ways in found.items()):
        if load == IDLE:
            age = median(each.age for each in ours)
            goal = f"{IDLE}: a copy is at most {MOST_AGE_S:g} s old on arrival"
            yield Verdict(goal, age <= MOST_AGE_S, f"{age:.2f} s")
        for name, figure in _FIGURES.items():
            share = median(map(figure, ours)) / median(map(figure, theirs))
            yield Verdict(f"{load}: no more {name}", share <= 1, f"{share:.0%} of the other way's")
