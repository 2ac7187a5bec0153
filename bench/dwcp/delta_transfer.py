"""The second version of a VM's disk, where the receiver has the first."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import numpy

from bench.dwcp import disk_images
from bench.dwcp import wan_link as lines
from bench.dwcp.formatting import failures, faster_than_all, missing, own_words, table
from bench.dwcp.raw_throughput import AGAIN
from bench.dwcp.tools import dwcp
from bench.dwcp.tools.alternatives import BORG, CASYNC, RESTIC, RSYNC_DELTA, SCP, ZSTD, ZSTD_PATCH
from bench.dwcp.transfer import Attempt, Runs, Tool
from bench.dwcp.wan_link import IMAGE
from bench.dwcp.workspace import Place
from bench.measure import say
from bench.verdict import Section, Verdict

OURS: Final = (dwcp.WITH_BASELINE, dwcp.WITH_INVENTORY)
DELTAS: Final = (ZSTD_PATCH, RSYNC_DELTA, CASYNC, BORG, RESTIC)
"""The first is what the goal for bytes is measured by."""
WHOLE: Final = (SCP, ZSTD)
BYTES: Final = 1.1
"""Times what `zstd --patch-from -3` sends."""
CLOSE: Final = 1.25
"""Times of our wall time up to which one run of another tool says nothing yet: where the encoder's CPU is the
limit, one run of the same command differs from the next by as much."""
_LIMIT_S: Final = 240.0


@dataclass(frozen=True, kw_only=True)
class SecondVersion:
    """One way in which the second version came about, and what each tool took to move it: ours with the
    baseline named comes first. `changed` are the bytes in 4 KiB pages that aren't where they were."""

    title: str
    size: int
    changed: int
    runs: Sequence[Runs]

    @property
    def others(self) -> list[Runs]:
        return [each for each in self.runs if each.tool not in {tool.name for tool in OURS}]

    def close(self) -> list[str]:
        """Ours, and the tools that are nearly as fast or faster; none when there are no such tools."""
        wall = self.runs[0].wall_s
        near = [each.tool for each in self.others if wall and each.wall_s and each.wall_s <= wall * CLOSE]
        return [self.runs[0].tool, *near] if near else []

    @property
    def verdicts(self) -> list[Verdict]:
        ours, (patch, *_) = self.runs[0], self.others
        goal = f"second version, {self.title}: at most {BYTES:g} times the bytes of zstd --patch-from -3"
        sent, least = ours.wire_bytes, patch.wire_bytes
        if sent is None or least is None:
            of_bytes = missing(goal, ours)
        else:
            figures = f"{sent / 1e6:.1f} MB, {sent / least:.2f} times its {least / 1e6:.1f} MB"
            of_bytes = Verdict(goal, sent <= BYTES * least, figures)
        goal = f"second version, {self.title}: less wall time than every other tool"
        return [of_bytes, faster_than_all(goal, ours, self.others)]


def second_versions(place: Place) -> Iterator[Section]:
    """Both ways. Tools that send all of it run only the first time: for them both are the same."""
    images = disk_images.make(place.kept, quick=place.quick)
    found = []
    for title, second, others in (
        ("files added on a living disk", images.lived, (*DELTAS, *WHOLE)),
        ("file system built anew", images.rebuilt, DELTAS),
    ):
        found.append(_measure(place, title, images.first, second, others))
        yield section(found)


def _measure(place: Place, title: str, first: Path, second: Path, others: Sequence[Tool]) -> SecondVersion:
    """Ours as often as asked, the others once, and what comes close `AGAIN` times more, in turns."""
    say(f"second version, {title}")
    before, after = (numpy.memmap(path, dtype="V4096", mode="r") for path in (first, second))
    changed = int(numpy.count_nonzero(before != after)) * 4096
    outcomes: dict[str, list[Attempt]] = {tool.name: [] for tool in (*OURS, *others)}

    def found() -> SecondVersion:
        runs = [Runs(tool=name, outcomes=tuple(each)) for name, each in outcomes.items()]
        return SecondVersion(title=title, size=second.stat().st_size, changed=changed, runs=runs)

    with lines.opened(IMAGE, place.wan) as line:

        def run(tools: Sequence[Tool]) -> None:
            for tool in tools:
                outcome = place.transfer(tool, second, line, limit_s=_LIMIT_S, old=first)
                outcomes[tool.name].append(outcome)

        run((*OURS, *others))
        for _ in range(place.runs - 1):
            run(OURS)
        close = found().close()
        for _ in range(AGAIN):
            run([tool for tool in (*OURS, *others) if tool.name in close])
    return found()


def section(found: Sequence[SecondVersion]) -> Section:
    paragraphs = [
        f"One run of each. Where another tool takes at most {CLOSE - 1:.0%} longer than ours with "
        f"the baseline, both run {AGAIN} times more in turns."
    ]
    for way in found:
        paragraphs += [
            f"**{way.title.capitalize()}**: an image of {way.size / 2**20:.0f} MiB, of which "
            f"{way.changed / 1e6:.0f} MB are not where they were in the first version.",
            table(way.runs),
            f"Blocks by codec, with the baseline: {own_words(way.runs[0], 'blocks')}.",
            failures(way.runs),
        ]
    return Section(
        title=f"The second version of an image ({IMAGE})",
        paragraphs=paragraphs,
        verdicts=[verdict for way in found for verdict in way.verdicts],
    )
