"""The smaller parts of the benchmark: each measures something, and tells of it in a section.

What a part measures is apart from what is said of it, so that verdicts can be tested without a transfer.
"""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final, NamedTuple

from bench.dwcp import disk_images
from bench.dwcp import wan_link as lines
from bench.dwcp.formatting import (
    NOISE,
    cost,
    failures,
    faster_than_all,
    missing,
    own_words,
    peaks,
    table,
    walls,
    wire,
)
from bench.dwcp.sample_files import write_random, write_text
from bench.dwcp.tools import alternatives, dwcp
from bench.dwcp.transfer import Runs
from bench.dwcp.wan_link import IMAGE, LOOPBACK, Profile
from bench.dwcp.workspace import TMPFS, Place
from bench.measure import run_command, say
from bench.table import markdown
from bench.verdict import Section, Verdict

_LIMIT_S: Final = 60.0
"""Of a transfer that takes a few seconds."""


def _moved(title: str, about: str, runs: Sequence[Runs], *verdicts: Verdict, first: str = "tool") -> Section:
    return Section(title=title, paragraphs=[about, table(runs, first), failures(runs)], verdicts=verdicts)


def qcow2(place: Place) -> Iterator[Section]:
    """An image that the receiver has nothing of. Its content lies in clusters of 64 KiB, between tables."""
    # Debian's takes minutes to make, so it serves where another part has made it.
    disk = disk_images.make(place.kept, quick=place.quick or not disk_images.is_made(place.kept)).first
    source = disk.with_suffix(".qcow2")
    run_command("qemu-img", "convert", "-O", "qcow2", disk, source)
    tools = (dwcp.TLS, alternatives.RSYNC_COMPRESSED, alternatives.ZSTD)
    with lines.opened(IMAGE, place.wan) as line:
        runs = place.in_turns(tools, source, line, limit_s=_LIMIT_S)
    about = (
        f"{source.stat().st_size / 1e6:.0f} MB: a disk with an ext4 file system, made by `qemu-img convert`."
    )
    yield _moved(f"A qcow2 image that the receiver has nothing of ({IMAGE})", about, runs)


def loopback(place: Place) -> Iterator[Section]:
    """No line at all: what both ends themselves can do, from memory to memory."""
    size = (256 << 20) if place.quick else (2 << 30)
    tools = (
        dwcp.PLAIN,
        dwcp.NO_PROTOCOL,
        dwcp.TLS,
        dwcp.NO_PROTOCOL_TLS,
        alternatives.SCP,
        alternatives.RSYNC,
    )
    with place.random_file(size) as source:
        yield of_loopback(size, place.in_turns(tools, source, LOOPBACK, least=5, limit_s=2 * _LIMIT_S))


def of_loopback(size: int, runs: Sequence[Runs]) -> Section:
    by_tool = {each.tool: each for each in runs}
    plain, tls, scp = (by_tool[tool.name] for tool in (dwcp.PLAIN, dwcp.TLS, alternatives.SCP))
    core = tls.median(lambda run: run.size / max(run.sender.cpu_s, run.receiver.cpu_s, 1e-9))
    per_core = f"{(core or 0) / 1e9:.2f} GB/s; {(tls.rate or 0) / 1e9:.2f} GB/s of wall time"
    rows = [
        (each.tool, str(len(each.done)), f"{(each.rate or 0) / 1e9:.2f}", walls(each), *cost(each))
        for each in runs
    ]
    head = (
        "tool",
        "runs",
        "GB/s",
        "wall",
        "CPU per GB, sender",
        "receiver",
        "peak memory, sender",
        "receiver",
    )
    return Section(
        title="Loopback, no line",
        paragraphs=[
            f"{size / 1e9:.2f} GB that don't compress, from memory to memory.",
            markdown(head, rows),
            "`no protocol` is a program for this table alone: one end reads, hashes and sends, the other "
            "receives, hashes and writes, on all cores; it compares nothing and can take up nothing. A "
            "transfer that verifies what arrives has all that to do, too.",
            failures(runs),
        ],
        verdicts=[
            _at_least("loopback, plain: at least 1 GB/s", 1e9, plain.rate, plain),
            _at_least(
                "loopback, TLS: at least 0.6 GB/s per core: for each second of CPU of the busier end",
                *(0.6e9, core, tls, per_core),
            ),
            faster_than_all("loopback, plain: never slower than scp", plain, [scp]),
            faster_than_all("loopback, TLS: never slower than scp", tls, [scp]),
        ],
    )


def _at_least(goal: str, least: float, rate: float | None, runs: Runs, figures: str = "") -> Verdict:
    if rate is None:
        return missing(goal, runs)
    return Verdict(goal, rate >= least, figures or f"{rate / 1e9:.2f} GB/s")


_SMALL: Final = 2000
_SMALL_BYTES: Final = 4096


def folder(place: Place) -> Iterator[Section]:
    source = place.folder / "files"
    _write_tree(source, files=_SMALL, size=_SMALL_BYTES)
    runs = place.in_turns(
        (dwcp.ARCHIVE, alternatives.RSYNC_ARCHIVE), source, LOOPBACK, least=5, limit_s=_LIMIT_S
    )
    shutil.rmtree(source)
    about = f"Each has {_SMALL_BYTES} bytes that don't compress."
    yield _moved(f"A folder of {_SMALL:,} files (no line)", about, runs)


def _write_tree(folder: Path, *, files: int, size: int) -> None:
    """A hundred files in each folder."""
    for number in range(files):
        path = folder / str(number // 100) / str(number)
        path.parent.mkdir(parents=True, exist_ok=True)
        write_random(path, size, seed=number)


_MANY: Final = 300_000


def many(place: Place) -> Iterator[Section]:
    """A first copy, from disk to disk."""
    source = place.disk / "many"
    _write_tree(source, files=_MANY // (20 if place.quick else 1), size=_NIGHTLY_BYTES)
    # Writing it back must not meet the first run.
    run_command("sync", "--file-system", source)
    tools = (dwcp.ARCHIVE, alternatives.RSYNC_ARCHIVE, alternatives.RSYNC_SYNCED)
    runs = replace(place, folder=place.disk).in_turns(tools, source, LOOPBACK, limit_s=5 * _LIMIT_S)
    shutil.rmtree(source)
    about = f"Each has {_NIGHTLY_BYTES} bytes, on a disk at both ends."
    verdict = faster_than_all("many small files: never slower than rsync", runs[0], runs[1:])
    yield _moved(f"A first copy of {_MANY:,} files (no line)", about, runs, verdict)


_NIGHTLY: Final = 100_000
_CHANGED: Final = 50
_NIGHTLY_BYTES: Final = 1500


def nightly(place: Place) -> Iterator[Section]:
    """A tree of which the receiver has all but a few files."""
    files = _NIGHTLY // (20 if place.quick else 1)
    tools = (
        dwcp.ARCHIVE,
        alternatives.RSYNC_ARCHIVE,
        alternatives.RSYNC_ALL_ATTRIBUTES,
        alternatives.RCLONE_SYNC,
    )
    # Not in the place's own memory, where each small file may take a large page.
    parent = TMPFS if TMPFS.is_dir() else place.disk
    with tempfile.TemporaryDirectory(prefix="dwcp-bench-", dir=parent) as made:
        old, new = Path(made, "yesterday"), Path(made, "tree")
        _write_tree(old, files=files, size=_NIGHTLY_BYTES)
        run_command("cp", "-a", old, new)
        for number in range(0, files, files // _CHANGED):
            write_random(new / str(number // 100) / str(number), _NIGHTLY_BYTES, seed=files + number)
        small = replace(place, folder=Path(made))
        yield of_nightly(small.in_turns(tools, new, LOOPBACK, least=3, limit_s=5 * _LIMIT_S, old=old))


def of_nightly(runs: Sequence[Runs]) -> Section:
    """Ours is the first."""
    return _moved(
        f"A nightly job: {_CHANGED} of {_NIGHTLY:,} files changed (no line)",
        f"Each has {_NIGHTLY_BYTES} bytes. The receiver has yesterday's tree with its times.",
        runs,
        faster_than_all("a nightly job: never slower than rsync and rclone", runs[0], runs[1:]),
    )


_FAST: Final = Profile(1000, 10, 0)


class Encoded(NamedTuple):
    """One kind of content in one place: `chosen` and `raw` are the runs without and with `--level 0`."""

    over: str
    content: str
    size: int
    chosen: Runs
    raw: Runs


def encoder(place: Place) -> Iterator[Section]:
    """Whether choosing how to encode ever costs time beside sending all of it raw, where the link is fast."""
    found = []
    with lines.opened(_FAST, place.wan) as fast:
        for over, line, megabytes in (("loopback", LOOPBACK, 512), (str(_FAST), fast, 256)):
            size = (megabytes << 20) // (8 if place.quick else 1)
            for content, write in (("random", write_random), ("text", write_text)):
                say(f"encoder, {over}: {size / 1e6:.0f} MB of {content}")
                source = place.folder / content
                write(source, size)
                runs = place.in_turns((dwcp.TLS, dwcp.RAW), source, line, least=5, limit_s=_LIMIT_S)
                source.unlink()
                found.append(Encoded(over, content, size, *runs))
    yield of_encoder(found)


def of_encoder(found: Sequence[Encoded]) -> Section:
    head = ("content", "over", "MB", "wall", "on the line", "last level", "wall, raw", "on the line, raw")
    rows, verdicts = [], []
    for over, content, size, chosen, raw in found:
        figures = (walls(chosen), wire(chosen), own_words(chosen, "level"), walls(raw), wire(raw))
        rows.append((content, over, f"{size / 1e6:.0f}", *figures))
        goal = f"{content}, {over}: the choice of levels never slower than raw (within {NOISE:.0%})"
        if chosen.wall_s is None or raw.wall_s is None:
            verdicts.append(Verdict(goal, None, chosen.problem or raw.problem))
        else:
            said = f"{chosen.wall_s:.2f} s; raw {raw.wall_s:.2f} s"
            verdicts.append(Verdict(goal, chosen.wall_s <= raw.wall_s * (1 + NOISE), said))
    about = (
        "dwcp (TLS), from memory to memory, in turns: as it is, and with `--level 0`. Text becomes a third."
    )
    return Section(
        title="The choice of levels beside sending raw",
        paragraphs=[
            about,
            markdown(head, rows),
            failures(runs for each in found for runs in (each.chosen, each.raw)),
        ],
        verdicts=verdicts,
    )


_MEMORY_GROWTH: Final = 1.1
"""Between the small and the large file; below it the same file twice can differ as much."""


def memory(place: Place) -> Iterator[Section]:
    """Whether it grows with the file: from disk to disk, as memory is not to hold the file by another name,
    and over as many streams each time, as it grows with those."""
    found, on_disk = {}, replace(place, folder=place.disk)
    for size in (1 << 30, 8 << 30):
        size //= 16 if place.quick else 1
        with on_disk.random_file(size) as source:
            # Writing it back must not meet the run that reads it.
            run_command("sync", source)
            outcome = on_disk.transfer(dwcp.FOUR_STREAMS, source, LOOPBACK, limit_s=5 * _LIMIT_S)
        found[size] = Runs(tool=dwcp.FOUR_STREAMS.name, outcomes=(outcome,))
    yield of_memory(found)


def of_memory(found: Mapping[int, Runs]) -> Section:
    """By the size of the file, the smallest first."""
    rows = [
        (f"{size / 2**30:g} GiB", walls(runs), own_words(runs, "most_streams"), *peaks(runs))
        for size, runs in found.items()
    ]
    return Section(
        title="Peak memory",
        paragraphs=[
            "dwcp (TLS) over loopback, from disk to disk, each file over 4 streams: memory grows with them.",
            markdown(("file", "wall", "most streams", "sender", "receiver"), rows),
            failures(found.values()),
        ],
        verdicts=[_grows_with_file(end, found) for end in ("sender", "receiver")],
    )


def _grows_with_file(end: str, found: Mapping[int, Runs]) -> Verdict:
    goal = f"memory of the {end}: alike for the smallest and the largest file"
    peak = [runs.median(lambda run: getattr(run, end).peak_bytes) for runs in found.values()]
    small, large = peak[0], peak[-1]
    if small is None or large is None:
        return Verdict(goal, False, "a transfer failed")
    sizes = " and ".join(f"{size / 2**30:g}" for size in found)
    figures = f"{small / 1e6:.0f} and {large / 1e6:.0f} MB for {sizes} GiB"
    return Verdict(goal, large <= small * _MEMORY_GROWTH, figures)


def balancer(place: Place) -> Iterator[Section]:
    size = IMAGE.size(place.seconds)
    tools = (dwcp.TLS, *map(dwcp.behind, (1, 3, 16)))
    with place.random_file(size) as source, lines.opened(IMAGE, place.wan) as line:
        yield of_balancer(size, place.in_turns(tools, source, line, least=3, limit_s=place.seconds * 5))


def of_balancer(size: int, runs: Sequence[Runs]) -> Section:
    """The first is that of one receiver without a balancer."""
    verdicts = []
    for what, figure in (("bytes", "wire_bytes"), ("wall time", "wall_s")):
        first, *rest = (getattr(each, figure) for each in runs)
        known = [each for each in rest if each is not None]
        worst = max(known) / first if known and first else None
        reached, figures = (worst <= 1 + NOISE, f"{worst:.2f} times") if worst else (None, "-")
        if any(each.failed for each in runs[1:]):
            reached, figures = False, "a transfer failed"
        goal = f"behind a balancer: the {what} of one receiver (within {NOISE:.0%}), whichever agents"
        verdicts.append(Verdict(f"{goal} connections reach", reached, figures))
    about = (
        f"{size / 1e6:.0f} MB that don't compress ({IMAGE}), to one receiver, and to regions with so many "
        "agents. The balancer picks one by chance for each connection. CPU and memory of the receiving end "
        "are those of all agents."
    )
    return _moved("Behind a balancer", about, runs, *verdicts, first="receiver")
