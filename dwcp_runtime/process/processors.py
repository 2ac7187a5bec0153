"""How many processors this process may use: a container sees all of its node's, and is given fewer."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

from charts_py.contract.processes.agent_memory import PROCESSORS
from dwcp_runtime.process import cgroups


def available() -> int:
    """At least 1."""
    return max(1, min([len(os.sched_getaffinity(0)), *quotas(cgroups.PROC_SELF_CGROUP, cgroups.CGROUP_ROOT)]))


@lru_cache(maxsize=1)
def usable() -> int:
    """The same, and at most as many as the agents' memory is reckoned for."""
    return min(PROCESSORS, available())


def quotas(membership_file: Path, cgroup_root: Path) -> Iterator[int]:
    """The limits of the process's control groups, in whole processors: one for each group that has a limit,
    those around the own one included."""
    for directory in cgroups.directories("cpu", membership_file, cgroup_root):
        yield from _quota(directory)


def _quota(directory: Path) -> Iterator[int]:
    with suppress(OSError, ValueError):
        # Version 2 has both numbers in one file, version 1 has two files.
        text = (
            (directory / "cpu.max").read_text()
            if (directory / "cpu.max").exists()
            else _read_v1_quota(directory)
        )
        quota, period = re.split(r"\s+", text.strip())
        if quota not in ("max", "-1"):
            yield max(1, -(-int(quota) // int(period)))


def _read_v1_quota(directory: Path) -> str:
    return " ".join((directory / f"cpu.cfs_{name}_us").read_text().strip() for name in ("quota", "period"))
