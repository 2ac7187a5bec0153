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
    return max(1, min([len(os.sched_getaffinity(0)), *quotas(cgroups.OWN, cgroups.GROUPS)]))


@lru_cache(maxsize=1)
def usable() -> int:
    """The same, and at most as many as the agents' memory is reckoned for."""
    return min(PROCESSORS, available())


def quotas(own_groups: Path, groups: Path) -> Iterator[int]:
    """The limits of the process's control groups, in whole processors: one for each group that has a limit,
    those around the own one included."""
    for folder in cgroups.folders("cpu", own_groups, groups):
        yield from _quota(folder)


def _quota(folder: Path) -> Iterator[int]:
    with suppress(OSError, ValueError):
        # Version 2 has both numbers in one file, version 1 has two files.
        given = (folder / "cpu.max").read_text() if (folder / "cpu.max").exists() else _first_version(folder)
        quota, period = re.split(r"\s+", given.strip())
        if quota not in ("max", "-1"):
            yield max(1, -(-int(quota) // int(period)))


def _first_version(folder: Path) -> str:
    return " ".join((folder / f"cpu.cfs_{name}_us").read_text().strip() for name in ("quota", "period"))
