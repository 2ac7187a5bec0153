"""Confine unreadable stored data to its own VM, so that listings and metrics still cover all other VMs."""

from __future__ import annotations

import errno
import logging
from collections.abc import Callable
from functools import lru_cache
from pathlib import Path
from typing import Any, Final

from dwcp_runtime.process import logs
from dwcp_runtime.vms.recovery_points import limits, stored_vms, vm_metadata
from dwcp_runtime.vms.recovery_points.failover_state import FailoverLineage
from dwcp_runtime.vms.recovery_points.store_layout import explain_unreadable, vm_directory
from dwcp_runtime.vms.recovery_points.stored_vms import StoredVm

VOLUME_ADVICE: Final = "check the replica store's volume, and retry"

_VOLUME_ERRORS: Final = (errno.EIO, errno.ESTALE, errno.ENOTCONN, errno.ENODEV, errno.ENXIO)
"""How a volume fails if it is detached, has shut down or has lost its server. Its data may be intact."""

_log = logs.logger("points")


def confined[T](
    directory: Path,
    vm: str,
    view: Callable[[StoredVm], T],
    fallback: Callable[[StoredVm, str], T],
    *,
    all_points: bool = False,
) -> T | None:
    """Return `view` of the stored VM, or None if there is no such VM.

    If loading the VM or `view` fails, return `fallback` of a VM without recovery points and the problem.
    Only the latest recovery points are read, unless `all_points` is set.
    """
    load = stored_vms.find_vm if all_points else stored_vms.summarize_vm
    try:
        stored_vm = load(directory, vm)
        return None if stored_vm is None else view(stored_vm)
    except Exception as error:
        # Any error counts: the data came from a host, possibly through a release that checked less.
        problem = failure(vm, error)
    empty = StoredVm(
        vm=vm, metadata=vm_metadata.read(directory, vm), points=(), failover=None, lineage=FailoverLineage()
    )
    return fallback(empty, problem)


def entry(
    directory: Path, vm: str, describe: Callable[[StoredVm], dict[str, Any]], *, all_points: bool = False
) -> dict[str, Any] | None:
    """Return the VM's entry in a response, with the field `problem`. None if there is no such VM.

    The problem is repeated in `why`, which is what older clients show.
    """

    def view(stored_vm: StoredVm) -> dict[str, Any]:
        described, problem = describe(stored_vm), _record_problem(directory, stored_vm)
        reason = "; ".join(filter(None, (described["why"], problem))) or None
        return described | {"why": reason, "problem": problem}

    def fallback(empty: StoredVm, problem: str) -> dict[str, Any]:
        return describe(empty) | {"why": problem, "problem": problem}

    return confined(directory, vm, view, fallback, all_points=all_points)


def is_volume_error(error: Exception) -> bool:
    return isinstance(error, OSError) and error.errno in _VOLUME_ERRORS


def failure(vm: str, error: Exception) -> str:
    """Log an error that a VM's stored data caused, and describe it for administrators."""
    cause = limits.truncate(f"{type(error).__name__}: {error}", limits.MAX_MESSAGE_LENGTH)
    _log_once(vm, cause)
    if is_volume_error(error):
        return f"the stored data of VM {vm!r} cannot be read ({cause}); {VOLUME_ADVICE}"
    return (
        f"the stored data of VM {vm!r} cannot be read ({cause}); repair its directory in the replica store, "
        "or send DELETE to /v1/vms/NAME and replicate the VM again"
    )


@lru_cache(maxsize=1024)
def _log_once(vm: str, cause: str) -> None:
    """Every listing and every refresh of the metrics meets the same error again."""
    logs.event(_log, "vm-unreadable", level=logging.ERROR, vm=vm, error=cause)


def _record_problem(directory: Path, stored_vm: StoredVm) -> str | None:
    if stored_vm.metadata == vm_metadata.UNREADABLE:
        path = vm_directory(directory, stored_vm.vm) / vm_metadata.METADATA_FILE
        return (
            f"{path.relative_to(directory)} in the replica store is damaged or has a newer format, so new "
            f"recovery points of VM {stored_vm.vm!r} are stored under another name; restore the file, or "
            "delete this VM when you no longer need its recovery points"
        )
    first = next(explain_unreadable(stored_vm.unreadable), None)
    if first is not None:
        path, cause = first
        return (
            f"recovery point {path.name} of VM {stored_vm.vm!r} cannot be read "
            f"({limits.truncate(cause, limits.MAX_MESSAGE_LENGTH)}); it is not used, so repair or remove "
            f"{path.relative_to(directory)} in the replica store"
        )
    newest = stored_vm.newest
    if newest is not None and newest.record.vm not in (
        stored_vm.vm,
        stored_vm.metadata and stored_vm.metadata.name,
    ):
        return (
            f"the latest recovery point of VM {stored_vm.vm!r} is named {newest.record.vm!r}, and a failover "
            "starts it under that name; unless the VM was just renamed, check its host"
        )
    return None
