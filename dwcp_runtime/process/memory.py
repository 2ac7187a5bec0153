"""How much memory this container may take, and how many of its processes the kernel has ended for it."""

from __future__ import annotations

import re
from contextlib import suppress
from pathlib import Path
from typing import Final

from dwcp_runtime.process import cgroups

_NO_LIMIT: Final = 1 << 60
"""Version 1 writes a number near 2^63 where there is no limit, and version 2 a word."""

_KILLS: Final = re.compile(r"^oom_kill (\d+)$", re.MULTILINE)


def limit(own: Path = cgroups.OWN, groups: Path = cgroups.GROUPS) -> int | None:
    """The lowest limit in bytes of the own group and those around it; None without any."""
    found = []
    for folder in cgroups.folders("memory", own, groups):
        for name in ("memory.max", "memory.limit_in_bytes"):
            with suppress(OSError, ValueError):
                found.append(int((folder / name).read_text()))
    least = min(found, default=_NO_LIMIT)
    return least if least < _NO_LIMIT else None


def kills(own: Path = cgroups.OWN, groups: Path = cgroups.GROUPS) -> int | None:
    """How many processes of the own group the kernel has ended for lack of memory; None if it doesn't say."""
    for folder in cgroups.folders("memory", own, groups):
        for name in ("memory.events", "memory.oom_control"):
            with suppress(OSError):
                if count := _KILLS.search((folder / name).read_text()):
                    return int(count[1])
    return None
