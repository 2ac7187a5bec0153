"""The mark of each machine at a store, `machine.json` in its folder, and the folder for what arrives.

A folder's name is the machine's handle. It stays as it is, whatever the machine is called later, and the rest
of the store knows the machine by it.
"""

from __future__ import annotations

import json
import shutil
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Final, Literal

import msgspec

from dwcp_runtime.process.synced_file import sync_folder, write_synced
from dwcp_runtime.vms.recovery_points.identity import (
    Brought,
    Mark,
    Marks,
    Owner,
    Traces,
    find,
    is_known,
    possible_handles,
)
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.seal import held
from dwcp_runtime.vms.recovery_points.store_layout import POINTS, encoded, handles, machine, points
from dwcp_runtime.vms.recovery_points.vm_config import uuid_of

MARK: Final = "machine.json"

_NEW: Final = ".new"

_MOST_REMEMBERED: Final = 1 << 14

_placed: Final[dict[tuple[Path, Brought], str]] = {}
"""Where machines were the last time. Their marks say whether they still are."""

UNREADABLE: Final = Mark(name="", uuid=None, owner="")
"""Of a mark that is damaged or of a later version. No machine has such a name, so its copies stay as they
are."""


@dataclass(frozen=True, kw_only=True)
class _Written(Mark):
    format: Literal[1] = 1


def read(folder: Path, handle: str) -> Mark | None:
    """None: it has none, as what a released version stored."""
    try:
        found = msgspec.json.decode((machine(folder, handle) / MARK).read_bytes(), type=_Written)
    except FileNotFoundError:
        return None
    except (OSError, ValueError):
        return UNREADABLE
    return Mark(name=found.name, uuid=found.uuid, owner=found.owner)


def read_all(folder: Path) -> Marks:
    return {handle: read(folder, handle) for handle in handles(folder)}


def place(folder: Path, brought: Brought, *, max_vms: int | None = None) -> str:
    """The handle of the machine of which a part arrives; it has a folder and a mark from now on. PointsError
    for a name that no machine can have here, or for a new VM whose host already has `max_vms`. OSError."""
    encoded(brought.name)
    # Nearly always it is where it was, or the one that is called so. Then nobody has to look at all machines.
    handle = _placed.get((folder, brought), brought.name)
    mark = read(folder, handle)
    if mark is None or not is_known(brought, mark) or brought.mark(mark) != mark:
        handle = _look(folder, brought, max_vms)
        if len(_placed) >= _MOST_REMEMBERED:
            _placed.clear()
        _placed[folder, brought] = handle
    return handle


def _look(folder: Path, brought: Brought, max_vms: int | None) -> str:
    (folder / POINTS).mkdir(parents=True, exist_ok=True)
    with held(folder):
        marks = read_all(folder)
        handle = find(brought, marks, lambda handle: _traces(folder, handle))
        if handle is None:
            if max_vms is not None and brought.owner is not None:
                _check_quota(brought.owner, marks, max_vms)
            return _add(folder, brought)
        if (after := brought.mark(marks[handle])) != marks[handle]:
            write_synced(machine(folder, handle) / MARK, _text(after))
        return handle


def _check_quota(owner: Owner, marks: Marks, max_vms: int) -> None:
    """The hosts of a group share their quotas, because VMs migrate between them."""
    count = sum(mark is not None and mark.owner in owner.names for mark in marks.values())
    if count >= max_vms * len(owner.names):
        raise PointsError(
            f"{owner.name} cannot add a VM: the replica store accepts at most {max_vms} VMs per host. Delete "
            "the VMs that you no longer need with DELETE /v1/vms/NAME"
        )


def _add(folder: Path, brought: Brought) -> str:
    handle = next(each for each in possible_handles(brought) if _is_free(folder, each))
    # It appears with its mark. What a power cut left of another one is in the way.
    made = folder / POINTS / _NEW
    shutil.rmtree(made, ignore_errors=True)
    made.mkdir()
    write_synced(made / MARK, _text(brought.mark(None)))
    made.rename(machine(folder, handle))
    sync_folder(folder / POINTS)
    return handle


def _is_free(folder: Path, handle: str) -> bool:
    try:
        return not machine(folder, handle).exists()
    except PointsError:
        # It is too long.
        return False


def _text(mark: Mark) -> bytes:
    return json.dumps(asdict(_Written(**asdict(mark))), indent=2).encode()


def _traces(folder: Path, handle: str) -> Traces:
    records = [point.record for point in points(folder, handle)]
    return Traces(hosts=frozenset(each.host for each in records), uuids=frozenset(map(uuid_of, records)))
