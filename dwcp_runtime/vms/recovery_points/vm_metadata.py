"""Read and write each VM's `machine.json`, and assign incoming files to a VM directory.

The name of that directory is the VM's handle. It does not change when the VM is renamed, and the rest of the
replica store refers to the VM by it.

`machine-copy.json` is identical, and is read only if `machine.json` is damaged. The next sync or scrub pass
updates an outdated copy. Without `machine.json`, the VM is identified from its recovery points.
"""

from __future__ import annotations

import logging
import shutil
from contextlib import suppress
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Final, Literal

import msgspec

from charts_py.contract import path_checks
from dwcp_runtime.process import logs
from dwcp_runtime.process.synced_file import sync_directory, write_synced
from dwcp_runtime.vms.recovery_points import checked_json
from dwcp_runtime.vms.recovery_points.identity import (
    IncomingVm,
    MetadataByHandle,
    Owner,
    RecordEvidence,
    VmMetadata,
    is_exact_match,
    match_handle,
    possible_handles,
)
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.seal import lock_store
from dwcp_runtime.vms.recovery_points.store_layout import (
    POINTS_DIR,
    encode_vm_name,
    find_newest_point,
    list_handles,
    list_points,
    vm_directory,
)
from dwcp_runtime.vms.recovery_points.vm_config import read_vm_uuid

METADATA_FILE: Final = "machine.json"

COPY_FILE: Final = "machine-copy.json"
"""Replaces a damaged `METADATA_FILE`. Otherwise the VM would lose its history and its failover state."""

_STAGING_DIR: Final = ".new"

_MAX_CACHED_HANDLES: Final = 1 << 14

_handle_cache: Final[dict[tuple[Path, IncomingVm], str]] = {}
"""The handle that each VM had last time. It is checked against the VM's metadata before each use."""

UNREADABLE: Final = VmMetadata(name="", uuid=None, owner="")
"""Stands in for metadata that is damaged or has a newer format. It matches no VM, so the recovery points
under that handle are left untouched.
"""

_log = logs.logger("points")


@dataclass(frozen=True, kw_only=True)
class _MetadataFile(VmMetadata):
    format: Literal[1] = 1


def read(store_dir: Path, handle: str) -> VmMetadata | None:
    """Return a VM's metadata, or None if it has none because an earlier release stored it."""
    try:
        return _load(vm_directory(store_dir, handle))
    except OSError:
        return UNREADABLE


def _load(vm_dir: Path) -> VmMetadata | None:
    """Like `read`, but raise OSError if reading fails."""
    try:
        return _parse((vm_dir / METADATA_FILE).read_bytes())
    except FileNotFoundError:
        return None
    except (OSError, ValueError) as error:
        with suppress(OSError, ValueError):
            return _parse((vm_dir / COPY_FILE).read_bytes())
        if isinstance(error, OSError):
            raise
        return UNREADABLE


def _parse(text: bytes) -> VmMetadata:
    """Raise ValueError if the file is damaged, as opposed to having a newer format."""
    checked_json.check(text)
    try:
        stored = msgspec.json.decode(text, type=_MetadataFile)
    except ValueError:
        return UNREADABLE
    return VmMetadata(name=stored.name, uuid=stored.uuid, owner=stored.owner)


def restore_files(store_dir: Path, handle: str) -> None:
    """Rewrite the metadata and its copy if one is damaged or comes from an earlier release, if possible."""
    vm_dir = vm_directory(store_dir, handle)
    with suppress(OSError):
        if (vm_dir / METADATA_FILE).read_bytes() == (vm_dir / COPY_FILE).read_bytes():
            return
    with suppress(OSError), lock_store(store_dir):
        metadata = _load(vm_dir)
        if metadata is None or metadata == UNREADABLE:
            return
        try:
            _parse((vm_dir / METADATA_FILE).read_bytes())
        except (OSError, ValueError) as error:
            file = str(vm_dir / METADATA_FILE)
            logs.event(_log, "metadata-damaged", level=logging.WARNING, vm=handle, file=file, why=str(error))
        _write(vm_dir, metadata)


def changed_at(store_dir: Path, handle: str) -> datetime:
    """Return when the VM was first stored under its current name and host. Raises OSError."""
    return datetime.fromtimestamp((vm_directory(store_dir, handle) / METADATA_FILE).stat().st_mtime, UTC)


def read_all(store_dir: Path) -> MetadataByHandle:
    return {handle: read(store_dir, handle) for handle in list_handles(store_dir)}


def assign_handle(store_dir: Path, incoming: IncomingVm, *, max_vms: int | None = None) -> str:
    """Return the handle for an incoming VM, and create or update its directory and metadata.

    Raises:
        PointsError: The name is invalid, or the VM is new and its host already has `max_vms`.
        OSError: The directory or the metadata cannot be written.
    """
    encode_vm_name(incoming.name)
    # Fast path that avoids reading all VMs: the handle is nearly always the previous one or the VM's name.
    handle = _handle_cache.get((store_dir, incoming), incoming.name)
    # A read error must not make a known VM look new.
    metadata = _load(vm_directory(store_dir, handle))
    if (
        metadata is None
        or not is_exact_match(incoming, metadata)
        or incoming.updated_metadata(metadata) != metadata
    ):
        handle = _find_or_create(store_dir, incoming, max_vms)
        if len(_handle_cache) >= _MAX_CACHED_HANDLES:
            _handle_cache.clear()
        _handle_cache[store_dir, incoming] = handle
    restore_files(store_dir, handle)
    return handle


def find_handle(store_dir: Path, incoming: IncomingVm) -> str | None:
    """Like `assign_handle`, but change nothing. Return None if the sender has no such VM here."""
    encode_vm_name(incoming.name)
    handle = _handle_cache.get((store_dir, incoming), incoming.name)
    if is_exact_match(incoming, read(store_dir, handle)):
        return handle
    return match_handle(incoming, read_all(store_dir), lambda handle: _load_evidence(store_dir, handle))


def _find_or_create(store_dir: Path, incoming: IncomingVm, max_vms: int | None) -> str:
    (store_dir / POINTS_DIR).mkdir(parents=True, exist_ok=True)
    with lock_store(store_dir):
        all_metadata = read_all(store_dir)
        handle = match_handle(incoming, all_metadata, lambda handle: _load_evidence(store_dir, handle))
        if handle is None:
            if max_vms is not None and incoming.owner is not None:
                _check_quota(incoming.owner, all_metadata, max_vms)
            return _create_vm(store_dir, incoming)
        updated = incoming.updated_metadata(all_metadata[handle])
        if updated != all_metadata[handle]:
            _write(vm_directory(store_dir, handle), updated)
        return handle


def _check_quota(owner: Owner, all_metadata: MetadataByHandle, max_vms: int) -> None:
    """The hosts of a group share their quotas, because VMs migrate between them."""
    count = sum(metadata is not None and metadata.owner in owner.names for metadata in all_metadata.values())
    if count >= max_vms * len(owner.names):
        raise PointsError(
            f"{owner.name} cannot add a VM: the replica store accepts at most {max_vms} VMs per host. Delete "
            "the VMs that you no longer need with DELETE /v1/vms/NAME"
        )


def _create_vm(store_dir: Path, incoming: IncomingVm) -> str:
    handle = next(each for each in possible_handles(incoming) if _is_free(store_dir, each))
    # The directory appears atomically with its metadata. First remove what a power failure may have left.
    staging_dir = store_dir / POINTS_DIR / _STAGING_DIR
    shutil.rmtree(staging_dir, ignore_errors=True)
    staging_dir.mkdir()
    _write(staging_dir, incoming.updated_metadata(None))
    staging_dir.rename(vm_directory(store_dir, handle))
    sync_directory(store_dir / POINTS_DIR)
    return handle


def _is_free(store_dir: Path, handle: str) -> bool:
    try:
        return not path_checks.exists(vm_directory(store_dir, handle))
    except PointsError:
        # The handle is too long.
        return False


def _write(vm_dir: Path, metadata: VmMetadata) -> None:
    text = checked_json.encode(asdict(_MetadataFile(**asdict(metadata))))
    for name in (METADATA_FILE, COPY_FILE):
        write_synced(vm_dir / name, text)


def _load_evidence(store_dir: Path, handle: str) -> RecordEvidence:
    points = list_points(store_dir, handle)
    latest = next((point.record for point in reversed(points) if not point.diverged), None)
    return RecordEvidence(
        hosts=frozenset(point.record.host for point in points),
        uuids=frozenset(read_vm_uuid(point.record) for point in points),
        name=None if latest is None else latest.vm,
        hypervisor=None if latest is None else latest.hypervisor,
    )


def successor(store_dir: Path, handle: str, all_metadata: MetadataByHandle) -> str | None:
    """Return the handle under which a VM with unreadable metadata has newer recovery points, if any."""
    last = find_newest_point(store_dir, handle) if all_metadata.get(handle) == UNREADABLE else None
    if last is None:
        return None
    identity = last.record.vm, last.record.host, read_vm_uuid(last.record)
    for other, metadata in all_metadata.items():
        if metadata is None or metadata.name != last.record.vm:
            continue
        newest = find_newest_point(store_dir, other)
        if newest is None or newest.sealed.at <= last.sealed.at:
            continue
        if (newest.record.vm, newest.record.host, read_vm_uuid(newest.record)) == identity:
            return other
    return None
