"""The control groups of this process: where the kernel keeps the limits of its container. See cgroups(7)."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Final

GROUPS: Final = Path("/sys/fs/cgroup")
OWN: Final = Path("/proc/self/cgroup")


def folders(controller: str, own: Path = OWN, groups: Path = GROUPS) -> Iterator[Path]:
    """Where the files of `controller`, such as `cpu`, may lie: those of the own group first, then those of
    the groups around it."""
    with suppress(OSError):
        for line in own.read_text().splitlines():
            _, controllers, path = line.split(":", 2)
            if controllers and controller not in controllers.split(","):
                continue
            # In a container the path may be the node's, while the folder shows only the own group.
            for group in (PurePosixPath(path), *PurePosixPath(path).parents):
                yield groups / (controllers or "") / group.relative_to("/")
