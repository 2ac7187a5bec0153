"""The control groups of this process: where the kernel keeps the limits of its container. See cgroups(7)."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Final

CGROUP_ROOT: Final = Path("/sys/fs/cgroup")
PROC_SELF_CGROUP: Final = Path("/proc/self/cgroup")


def directories(
    controller: str, membership_file: Path = PROC_SELF_CGROUP, cgroup_root: Path = CGROUP_ROOT
) -> Iterator[Path]:
    """Where the files of `controller`, such as `cpu`, may lie: those of the own group first, then those of
    the groups around it."""
    with suppress(OSError):
        for line in membership_file.read_text().splitlines():
            _, controllers, path = line.split(":", 2)
            if controllers and controller not in controllers.split(","):
                continue
            # In a container the path may be the node's, while the folder shows only the own group.
            for group in (PurePosixPath(path), *PurePosixPath(path).parents):
                yield cgroup_root / (controllers or "") / group.relative_to("/")
