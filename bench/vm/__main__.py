"""`python -m bench.vm`: measure VM replication, failover and failback against other methods."""

from __future__ import annotations

import argparse
import shutil
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from bench.cli import Benchmark
from bench.dwcp import wan_link
from bench.measure import MeasureError, run_command
from bench.system_info import RunInfo
from bench.verdict import Section
from bench.vm import failover, incremental_sync, large_disk
from bench.vm.replicators import CONTENT_MIB, DISK_MIB
from tests.harness.processes import Supervisor
from tests.vm import guest

PARTS: Final = {
    "copies": incremental_sync.TITLE,
    "cost": large_disk.TITLE,
    "start": failover.BOOT_TIME_TITLE,
    "home": failover.FAILBACK_TITLE,
    "all": failover.SITE_FAILOVER_TITLE,
}
"""In the order of the report."""

PROGRAMS: Final[Mapping[str, Sequence[str]]] = {
    "copies": ("libvirtd", "virtnbdbackup", "rsync", "ip", "mkfs.xfs"),
    "cost": ("mkfs.xfs", "mkfs.ext4"),
    "all": ("libvirtd",),
}
PACKAGES: Final = "libvirt-daemon-system libvirt-clients virtnbdbackup rsync iproute2 xfsprogs"


def _measure(options: argparse.Namespace) -> Iterator[str]:
    selected = options.part or PARTS
    missing = [each for part in selected for each in PROGRAMS.get(part, ()) if shutil.which(each) is None]
    if reason := guest.missing_requirements() or (
        missing and f"{', '.join(missing)} not found; apt-get install {PACKAGES}"
    ):
        raise MeasureError(reason)
    wan = wan_link.select_emulator(options.wan) if "copies" in selected else ""
    measures: Mapping[str, Callable[[Supervisor], Iterator[Section]]] = {
        "copies": partial(incremental_sync.measure, wan=wan, runs=options.runs),
        "cost": large_disk.measure,
        "start": partial(failover.measure_boot_time, runs=min(3, options.runs)),
        "home": failover.measure_failback,
        "all": failover.measure_site_failover,
    }
    parts = {
        title: partial(_with_run_info, measures[name], wan if name == "copies" else "")
        if name in selected
        else None
        for name, title in PARTS.items()
    }
    yield from benchmark.run_parts(options, _HEADER, parts=parts)


def _with_run_info(
    measure: Callable[[Supervisor], Iterator[Section]], wan: str, run_info: RunInfo
) -> Iterator[tuple[Section, str]]:
    """Pair each section with a description of its run. `wan` names the WAN emulator, if the part uses one."""
    setup = [f"{run_command('qemu-system-x86_64', '--version').splitlines()[0]}."]
    if wan:
        tool_versions = "; ".join(
            run_command(name, "--version").splitlines()[0] for name in ("libvirtd", "rsync")
        )
        backup = f"virtnbdbackup {run_command('virtnbdbackup', '--version').strip()}"
        setup = [
            f"Line: {wan_link.IMAGE}, by {wan_link.describe(wan)}. The machine is emulated, with a disk of "
            f"{DISK_MIB} MiB, {CONTENT_MIB} MiB of it in use. The receivers' volumes have XFS, as the store "
            "of a new region has.",
            f"{setup[0][:-1]}; {tool_versions}; {backup}.",
        ]
    with Supervisor() as supervisor:
        for section in measure(supervisor):
            yield section, run_info.describe(*setup, cores_for="all of it")


_HEADER: Final = "# Copies of machines\n\nMade by `make bench-vm`. Each part says when it was measured."

benchmark = Benchmark(__file__, __doc__, runs=5)
benchmark.add_filter("--part", "this part", choices=PARTS)
benchmark.add_option("--wan", metavar="TOOL", help="WAN emulator to use if the kernel has no netem")

if __name__ == "__main__":
    sys.exit(benchmark.main(_measure))
