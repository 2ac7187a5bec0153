"""Limit Velero's backup of a replica store to each VM's latest intact recovery point.

Velero copies a volume file by file, so a restore loses reflinks and hard links: every recovery point, and
every sync in progress, would take the space of a whole disk. Velero's Kopia uploader skips the paths that a
`.kopiaignore` file lists.

The file names the recovery points to skip, and never the one to keep. If it is out of date, for example after
a rollback to a version that does not write it, the backup grows but still contains the latest recovery point.
`history` relies on the order in which the file lists them.

Velero also obeys a `.kopiaignore` or `CACHEDIR.TAG` file that a user has sent to the replica store. The event
`backup-may-exclude-vms` asks the user to delete such a file.

The file in a VM's directory lists `next/` and then the recovery points in order of arrival.
`.dwcp/.kopiaignore` lists the partial files. The replica store recreates both.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Sequence
from contextlib import suppress
from functools import cache, lru_cache
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from dwcp_runtime.process import logs
from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.transport.path_confinement import BACKUP_CONTROL_FILES
from dwcp_runtime.transport.target_name import RECEIVER_DIR
from dwcp_runtime.vms.recovery_points.record import POINT_NAME_PATTERN
from dwcp_runtime.vms.recovery_points.store_layout import (
    DIVERGED_DIR,
    NEXT_DIR,
    POINTS_DIR,
    StoredPoint,
    list_points,
    select_newest,
    unreadable_points,
    vm_directory,
)

IGNORE_FILE: Final = ".kopiaignore"

_HEADER: Final = "# NovaCron writes this file. Velero and Kopia do not back up these paths."

_RECEIVER_PATTERNS: Final = ("/incoming/", "/uploads/")
"""The directories of partial files. A partial disk starts as a clone of the latest recovery point."""

_log = logs.logger("points")


def protect(store_dir: Path) -> None:
    """Make the receiver refuse files that could exclude VMs from the backup, even before it has a VM."""
    # A full or read-only volume accepts no such file either.
    with suppress(OSError):
        (store_dir / POINTS_DIR).mkdir(mode=0o755, exist_ok=True)


def update(store_dir: Path, vm: str) -> None:
    """Rewrite the ignore files that are out of date, and log a failure. Call it under `lock_store`."""
    try:
        for name in BACKUP_CONTROL_FILES:
            # `dwcp receive` accepts such a file until it has its first VM, as earlier replica stores did.
            if path_checks.is_file(store_dir / name):
                _log_exclusion_once(store_dir / name)
        for path, content in outdated_files(store_dir, vm).items():
            write_synced(path, content)
    except OSError as error:
        log_failure_once(vm, error.strerror)


def outdated_files(store_dir: Path, vm: str) -> dict[Path, bytes]:
    """Return the correct content of each ignore file that does not have it. Raises OSError."""
    vm_dir = vm_directory(store_dir, vm)
    points = list_points(store_dir, vm)
    skipped = [point.path for point in _superseded(points)]
    skipped += [path for path, _ in unreadable_points(store_dir, vm, readable=points)]
    vm_patterns = [f"/{NEXT_DIR}/", "/.removed-*/"]
    # `Path.relative_to` takes longer than listing the recovery points.
    vm_patterns += [f"{path}/".removeprefix(str(vm_dir)) for path in skipped]
    outdated = {}
    for directory, patterns in ((vm_dir, vm_patterns), (store_dir / RECEIVER_DIR, _RECEIVER_PATTERNS)):
        path, content = directory / IGNORE_FILE, "\n".join([_HEADER, *patterns, ""]).encode()
        if path_checks.is_dir(directory) and not (path_checks.exists(path) and path.read_bytes() == content):
            outdated[path] = content
    return outdated


def skipped_points(vm_dir: Path, *, diverged: bool) -> list[str]:
    """Return the recovery points of one kind that a VM's ignore file names, or none if it is unreadable.

    They are in order of arrival, followed by those whose metadata could not be read.
    """
    parent = f"/{DIVERGED_DIR}" if diverged else ""
    try:
        text = (vm_dir / IGNORE_FILE).read_text(errors="replace")
    except OSError:
        return []
    return re.findall(rf"\n{parent}/({POINT_NAME_PATTERN})/", text)


def _superseded(points: Sequence[StoredPoint]) -> list[StoredPoint]:
    """Return all recovery points except the one that a failover uses or, if there is none, the last one."""
    if not points:
        return []
    backed_up = select_newest(points) or points[-1]
    return [point for point in points if point is not backed_up]


@cache
def _log_exclusion_once(path: Path) -> None:
    consequence = "this file can exclude all VMs from the Velero backup; delete it"
    logs.event(_log, "backup-may-exclude-vms", level=logging.WARNING, file=str(path), consequence=consequence)


@lru_cache(maxsize=1024)
def log_failure_once(vm: str, cause: str | None) -> None:
    """Every refresh of the metrics meets the same error again."""
    logs.event(_log, "backup-scope-outdated", level=logging.WARNING, vm=vm, error=cause)
