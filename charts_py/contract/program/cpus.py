"""Count the CPUs that this process may use. A container sees all CPUs of its node, but may get fewer."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from charts_py.contract.program import cgroups


def available() -> int:
    """Return the number of CPUs that the affinity mask and cgroup quotas allow, and at least 1."""
    # macOS has no affinity mask.
    allowed = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    return max(1, min([allowed, *quotas(cgroups.PROC_SELF_CGROUP, cgroups.CGROUP_ROOT)]))


def quotas(membership_file: Path, cgroup_root: Path) -> Iterator[int]:
    """Yield the CPU quota, rounded up to whole CPUs, of the process's cgroup and each ancestor with one."""
    for directory in cgroups.directories("cpu", membership_file, cgroup_root):
        with suppress(OSError, ValueError):
            # cgroup v2 has both numbers in one file, and v1 has two files.
            is_v2 = (directory / "cpu.max").exists()
            files = ["cpu.max"] if is_v2 else ["cpu.cfs_quota_us", "cpu.cfs_period_us"]
            quota, period = (word for file in files for word in (directory / file).read_text().split())
            if quota not in ("max", "-1"):
                yield max(1, -(-int(quota) // int(period)))
