"""`python -m bench.dwcp`: dwcp beside scp, rsync, rclone, zstd and others, on one page."""

from __future__ import annotations

import argparse
import compileall
import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final, NamedTuple

from bench.cli import Benchmark
from bench.dwcp import delta_transfer, raw_throughput, report, wan_link, workloads
from bench.dwcp.wan_link import MATRIX
from bench.dwcp.workspace import TMPFS, Place, memory_folder, write_certificates, write_ssh
from bench.measure import guarded, say
from bench.system_info import Start
from bench.verdict import Section
from tests.harness.toolchain import CHECKOUT

KEPT: Final = CHECKOUT / ".novacron" / "bench" / "dwcp"

OURS: Final = ("dwcp_runtime", "charts_py/contract")
"""What dwcp imports of this repository."""

PACKAGES: Final = (
    *("iproute2/ip", "iperf3", "openssh-client/ssh", "openssh-server/sshd", "rsync", "zstd", "rclone"),
    *("casync", "borgbackup/borg", "restic", "qemu-utils/qemu-img", "debootstrap", "e2fsprogs/mke2fs"),
)
"""Of Debian. Behind the stroke is the program, where it isn't called as the package is."""


class Part(NamedTuple):
    """`measure` gives its section anew whenever there is more of it."""

    measures: str
    measure: Callable[[Place], Iterator[Section]]
    over_lines: bool


PARTS: Final = {
    "raw": Part(f"{len(MATRIX)} of {len(MATRIX)} lines", raw_throughput.over_lines, over_lines=True),
    "image": Part("second versions of an image", delta_transfer.second_versions, over_lines=True),
    "qcow2": Part("a qcow2 image", workloads.qcow2, over_lines=True),
    "loopback": Part("loopback", workloads.loopback, over_lines=False),
    "folder": Part("a folder", workloads.folder, over_lines=False),
    "many": Part("many small files", workloads.many, over_lines=False),
    "nightly": Part("a nightly job", workloads.nightly, over_lines=False),
    "encoder": Part("the choice of levels", workloads.encoder, over_lines=True),
    "memory": Part("memory", workloads.memory, over_lines=False),
    "balancer": Part("a balancer", workloads.balancer, over_lines=True),
}
"""In the order of the page."""


def _measure(options: argparse.Namespace) -> Iterator[str]:
    _install(options)
    if options.install_only:
        return
    # The lines take the time that the others leave.
    chosen = sorted(options.part or PARTS, key=lambda part: part == "raw")
    wan = wan_link.emulator(options.wan) if any(PARTS[part].over_lines for part in chosen) else ""
    # As an installer does: a checkout where Python may not keep what it compiled would do it at every start.
    for package in OURS:
        compileall.compile_dir(CHECKOUT / package, quiet=1)
    start = Start()
    before = benchmark.before() if options.part and options.write else ""
    names = {name: part.measures for name, part in PARTS.items()}
    found: dict[str, Section] = {}
    with _place(options, wan) as (place, files):

        def text() -> str:
            in_order = {name: found[name] for name in PARTS if name in found}
            return report.page(
                names, in_order, place.problems, report.about(start, wan or "netem", files), before
            )

        for part in chosen:
            say(f"{part}: {names[part]}")
            with guarded(names[part], place.problems):
                for section in PARTS[part].measure(place):
                    found[part] = section
                    yield text()
        yield text()


def _install(options: argparse.Namespace) -> None:
    """What is missing, if that is asked for; else say so. Raises CalledProcessError when it fails."""
    programs = {each.partition("/")[0]: each.rpartition("/")[2] for each in PACKAGES}
    missing = [package for package, program in programs.items() if shutil.which(program) is None]
    install = ["install", "--no-install-recommends", *missing]
    if missing and not options.install:
        say(f"missing: apt-get {' '.join(install)}  (or, as root, --install)")
    elif missing:
        environment = {**os.environ, "DEBIAN_FRONTEND": "noninteractive"}
        for words in (["update", "-q"], [*install, "-q", "-y"]):
            subprocess.run(["apt-get", *words], check=True, env=environment, stdout=subprocess.DEVNULL)


@contextlib.contextmanager
def _place(options: argparse.Namespace, wan: str) -> Iterator[tuple[Place, str]]:
    """With new keys and certificates, and a sentence on where files lie."""
    until = time.monotonic() + options.minutes * 60
    with contextlib.ExitStack() as stack:
        parent = options.folder or KEPT
        parent.mkdir(parents=True, exist_ok=True)
        disk = Path(tempfile.mkdtemp(prefix="dwcp-bench-", dir=parent))
        stack.callback(shutil.rmtree, disk, ignore_errors=True)
        folder, files = disk, "All files lie in one folder of this machine."
        if not options.folder and TMPFS.is_dir():
            folder, files = stack.enter_context(memory_folder())
        write_certificates(disk / "secrets")
        write_ssh(disk / "secrets")
        place = Place(
            folder=folder,
            disk=disk,
            kept=KEPT,
            secrets=disk / "secrets",
            wan=wan,
            quick=options.quick,
            seconds=options.seconds or (3.0 if options.quick else 7.0),
            runs=options.runs,
            lines=options.profile or (wan_link.QUICK if options.quick else MATRIX),
            until=until,
        )
        yield place, files


benchmark = Benchmark(__file__, __doc__, runs=1)
benchmark.option("--quick", action="store_true", help="two lines, small files: to try the benchmark")
benchmark.only("--part", "this part", choices=PARTS)
benchmark.only(
    "--profile", "this line: Mbit/s, ms, probability", type=wan_link.parse, metavar="RATE:RTT:LOSS"
)
benchmark.option(
    "--seconds", type=float, metavar="S", help="that a file takes at a line's rate (7, quick: 3)"
)
benchmark.option("--minutes", type=float, default=35.0, metavar="M", help="time for all of it (default: 35)")
benchmark.option("--wan", metavar="TOOL", help="stands in for netem where the kernel has none")
benchmark.option("--folder", type=Path, help="where files lie (default: in memory, large ones on disk)")
benchmark.option("--install", action="store_true", help="install missing tools by apt-get, as root")
benchmark.option("--install-only", action="store_true", help="say what is missing, and no more")

if __name__ == "__main__":
    sys.exit(benchmark.main(_measure))
