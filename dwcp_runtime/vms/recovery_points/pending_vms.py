"""Pending VMs: those that a host has tried to replicate, but of which no data has arrived.

Each one is a file in `recovery-points/.pending`. It has no directory and no handle, so it never takes a name
from a stored VM. It is listed under a name that is free at the time.

The file has the VM's `name` and `uuid`, its `owner` and that host's `group`, the times of the first and last
report (`since`, `at`), the last `error`, the name that the `host` gave itself, and the name that the VM keeps
in listings (`listed_as`). It is removed once the VM has a directory. If it is missing, the VM is listed again
after its host's next failed attempt.
"""

from __future__ import annotations

import logging
import re
import threading
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import lru_cache
from itertools import chain
from pathlib import Path
from typing import Annotated, Final, Literal
from uuid import uuid4

import msgspec
from msgspec import Meta

from dwcp_runtime.process import logs
from dwcp_runtime.process.synced_file import sync_directory, write_synced
from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.vms.recovery_points import history, limits, vm_metadata
from dwcp_runtime.vms.recovery_points.identity import (
    IncomingVm,
    MetadataByHandle,
    Owner,
    VmMetadata,
    owner_of,
    possible_handles,
)
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.store_layout import POINTS_DIR, UUID_PATTERN, encode_vm_name

DIRECTORY: Final = ".pending"

_log = logs.logger("points")


@dataclass(frozen=True, kw_only=True)
class PendingVm:
    """The field names are a stored format."""

    format: Literal[1] = 1
    name: str
    """The VM's name on its host."""
    uuid: str | None
    owner: str | None
    """The host that reported the VM last, or None if hosts are not authenticated."""
    group: tuple[str, ...]
    """The hosts that counted as the same owner at that time."""
    since: Annotated[datetime, Meta(tz=True)]
    """The time of the first report."""
    at: Annotated[datetime, Meta(tz=True)]
    """The time of the last report."""
    error: str | None
    """Why the last attempt failed, or None if none has failed yet."""
    host: str | None = None
    """The name that the host gave itself. It distinguishes hosts that are not authenticated."""
    listed_as: str | None = None
    """The name to keep in listings, even if the VM's own name becomes free."""

    @property
    def metadata(self) -> VmMetadata:
        return VmMetadata(name=self.name, uuid=self.uuid, owner=self.owner)

    def may_be(self, other: VmMetadata) -> bool:
        """Return whether nothing distinguishes this VM from `other`."""
        is_same_uuid = None in (self.uuid, other.uuid) or self.uuid == other.uuid
        return self.name == other.name and self.shares_owner(other) and is_same_uuid

    def shares_owner(self, other: VmMetadata) -> bool:
        return self.owner is None or other.owner in self.group


@dataclass(frozen=True, kw_only=True)
class ListedVm:
    file: Path
    vm: PendingVm


_unsaved: Final[dict[Path, PendingVm]] = {}
"""Entries that could not be written, by file. A full volume is a common reason for a failed first sync."""

_lock: Final = threading.Lock()
"""Held while an entry is added, replaced or removed."""


def record(store_dir: Path, report: SyncReport, owner: Owner | None, *, max_vms: int) -> None:
    """Add or update the entry for a report that matches no stored VM of `owner`. Raises OSError.

    A host that has `max_vms` stored and pending VMs cannot add another. The hosts of a group share the limit.
    """
    now = datetime.now(UTC)
    reported = PendingVm(
        name=report.vm,
        uuid=report.uuid if re.fullmatch(UUID_PATTERN, report.uuid or "") else None,
        owner=None if owner is None else owner.name,
        group=() if owner is None else tuple(sorted(owner.names)),
        since=now,
        at=now,
        error=report.error and limits.printable_message(report.error),
        host=report.host and limits.printable_message(report.host),
    )
    with _lock:
        all_metadata = vm_metadata.read_all(store_dir)
        entries = _remove_stored(store_dir, all_metadata)
        for file, known in entries.items():
            if reported.may_be(known.metadata):
                # A host on which the VM is not running knows less than the one that tried to read it.
                if known.owner == reported.owner or not report.off:
                    error, uuid = reported.error or known.error, reported.uuid or known.uuid
                    updated = replace(reported, since=known.since, listed_as=known.listed_as)
                    _write(file, replace(updated, error=error, uuid=uuid))
                return
            if owner is not None and (known.owner, known.name) == (owner.name, reported.name):
                # The host has rebuilt the VM under its name.
                _write(file, reported)
                return
        owners = [each.owner for each in entries.values()]
        owners += [each.owner for each in all_metadata.values() if each is not None]
        count = len(entries) if owner is None else sum(each in owner.names for each in owners)
        if count >= max_vms * max(1, len(reported.group)):
            _log_limit_once(reported.owner, max_vms)
            return
        _write(_directory(store_dir) / f"{uuid4().hex}.json", reported)


def by_listed_name(store_dir: Path, all_metadata: MetadataByHandle) -> dict[str, ListedVm]:
    """Return the pending VMs, each under a name that no other VM has. Raises OSError."""
    listed: dict[str, ListedVm] = {}
    taken, stored = set(all_metadata), _StoredVms(store_dir, all_metadata)
    for file, vm in sorted(_read_all(store_dir).items(), key=lambda entry: entry[1].since):
        if not stored.includes(vm):
            name = _free_name(vm, taken)
            taken.add(name)
            listed[name] = ListedVm(file=file, vm=vm)
    return listed


def keep_listed_names(store_dir: Path) -> None:
    """Call this before deleting a VM, so that a repeated request cannot hit its namesake. Raises OSError."""
    with _lock:
        for name, each in by_listed_name(store_dir, vm_metadata.read_all(store_dir)).items():
            if name not in (each.vm.name, each.vm.listed_as):
                _write(each.file, replace(each.vm, listed_as=name))


def remove(listed: ListedVm) -> None:
    """Raises OSError."""
    with _lock:
        _remove(listed.file)


def remove_stored(store_dir: Path) -> None:
    """Remove the entries of the VMs whose data has begun to arrive. Raises OSError."""
    with _lock:
        if _read_all(store_dir):
            _remove_stored(store_dir, vm_metadata.read_all(store_dir))


def _remove_stored(store_dir: Path, all_metadata: MetadataByHandle) -> dict[Path, PendingVm]:
    """Return the entries that remain."""
    remaining, stored = {}, _StoredVms(store_dir, all_metadata)
    for file, vm in _read_all(store_dir).items():
        if stored.includes(vm):
            # Listings skip the entry even if the volume is read-only.
            with suppress(OSError):
                _remove(file)
        else:
            remaining[file] = vm
    return remaining


class _StoredVms:
    """Finds the stored VM that has taken a pending VM's place."""

    def __init__(self, store_dir: Path, all_metadata: MetadataByHandle) -> None:
        self._store_dir = store_dir
        self._by_name: dict[str, dict[str, VmMetadata]] = {}
        self._by_uuid: dict[str | None, dict[str, VmMetadata]] = {}
        for handle, metadata in all_metadata.items():
            if metadata is not None:
                self._by_name.setdefault(metadata.name, {})[handle] = metadata
                if metadata.uuid is not None:
                    self._by_uuid.setdefault(metadata.uuid, {})[handle] = metadata

    def includes(self, vm: PendingVm) -> bool:
        return self._has_namesake(vm) or self._has_renamed(vm)

    def _has_namesake(self, vm: PendingVm) -> bool:
        """A report without a UUID may fit several VMs. It is listed until one has a newer recovery point."""
        for handle, metadata in self._by_name.get(vm.name, {}).items():
            if vm.may_be(metadata):
                with suppress(OSError):
                    points = history.read_recent(self._store_dir, handle).points
                    if vm.uuid is not None or not points or points[-1].sealed.arrived >= vm.at:
                        return True
        return False

    def _has_renamed(self, vm: PendingVm) -> bool:
        """Unlike a former name, a clone that kept the UUID is still reported after the other VM is stored."""
        for handle, metadata in self._by_uuid.get(vm.uuid, {}).items():
            with suppress(OSError):
                if (
                    vm.shares_owner(metadata)
                    and vm.at < vm_metadata.changed_at(self._store_dir, handle)
                    and history.read_recent(self._store_dir, handle).points
                ):
                    return True
        return False


def _free_name(vm: PendingVm, taken: Collection[str]) -> str:
    owner = None if vm.owner is None else owner_of(vm.owner, (), ())
    names = possible_handles(IncomingVm(name=vm.name, uuid=vm.uuid, owner=owner))
    names = chain([vm.listed_as] if vm.listed_as else [], names)
    return next(name for name in names if name not in taken and _is_valid_name(name))


def _is_valid_name(name: str) -> bool:
    try:
        encode_vm_name(name)
    except PointsError:
        return False
    return True


def _directory(store_dir: Path) -> Path:
    return store_dir.resolve() / POINTS_DIR / DIRECTORY


def _read_all(store_dir: Path) -> dict[Path, PendingVm]:
    directory, entries = _directory(store_dir), {}
    for file in directory.glob("*.json"):
        try:
            vm = msgspec.json.decode(file.read_bytes(), type=PendingVm)
            encode_vm_name(vm.name)
        except FileNotFoundError:
            continue
        except (OSError, ValueError, PointsError) as error:
            _log_unreadable_once(file, str(error))
        else:
            entries[file] = vm
    return entries | {file: vm for file, vm in _unsaved.copy().items() if file.parent == directory}


def _write(file: Path, vm: PendingVm) -> None:
    _unsaved[file] = vm
    with suppress(OSError):
        file.parent.mkdir(parents=True, exist_ok=True)
        write_synced(file, msgspec.json.encode(vm))
        del _unsaved[file]


def _remove(file: Path) -> None:
    _unsaved.pop(file, None)
    with suppress(FileNotFoundError):
        file.unlink()
        sync_directory(file.parent)


@lru_cache(maxsize=1024)
def _log_limit_once(host: str | None, max_vms: int) -> None:
    consequence = (
        f"the host has reached the limit of {max_vms} VMs, so further VMs without a recovery point are not "
        "listed. Delete the VMs that you no longer need with DELETE /v1/vms/NAME"
    )
    logs.event(_log, "too-many-vms", level=logging.WARNING, host=host, consequence=consequence)


@lru_cache(maxsize=1024)
def _log_unreadable_once(file: Path, cause: str) -> None:
    consequence = "the VM is not listed until its host's next attempt; delete this file"
    logs.event(
        _log,
        "pending-vm-unreadable",
        level=logging.WARNING,
        file=str(file),
        error=cause,
        consequence=consequence,
    )
