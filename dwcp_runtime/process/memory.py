"""How much memory this container may take, and how many of its processes the kernel has ended for it."""

from __future__ import annotations

import re
from contextlib import suppress
from pathlib import Path
from typing import Final

from dwcp_runtime.process import cgroups

_NO_LIMIT: Final = 1 << 60
"""Version 1 writes a number near 2^63 where there is no limit, and version 2 a word."""

_OOM_KILLS: Final = re.compile(r"^oom_kill (\d+)$", re.MULTILINE)


def limit(
    membership_file: Path = cgroups.PROC_SELF_CGROUP, cgroup_root: Path = cgroups.CGROUP_ROOT
) -> int | None:
    """The lowest limit in bytes of the own group and those around it; None without any."""
    limits = []
    for directory in cgroups.directories("memory", membership_file, cgroup_root):
        for name in ("memory.max", "memory.limit_in_bytes"):
            with suppress(OSError, ValueError):
                limits.append(int((directory / name).read_text()))
    lowest = min(limits, default=_NO_LIMIT)
    return lowest if lowest < _NO_LIMIT else None


def oom_kills(
    membership_file: Path = cgroups.PROC_SELF_CGROUP, cgroup_root: Path = cgroups.CGROUP_ROOT
) -> int | None:
    """How many processes of the own group the kernel has ended for lack of memory; None if it doesn't say."""
    for directory in cgroups.directories("memory", membership_file, cgroup_root):
        for name in ("memory.events", "memory.oom_control"):
            with suppress(OSError):
                if count := _OOM_KILLS.search((directory / name).read_text()):
                    return int(count[1])
    return None
