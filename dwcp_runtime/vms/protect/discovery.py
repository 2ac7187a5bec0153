"""The machines that run under this host's libvirt or Proxmox VE, and which of them are to be copied.

Whoever copies one for good has a file for it that is locked for as long as its process lives.
"""

from __future__ import annotations

import fcntl
import os
import tempfile
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final

from blake3 import blake3

from dwcp_runtime.vms.protect import proxmox
from dwcp_runtime.vms.protect.host_resources import run_folder
from dwcp_runtime.vms.protect.virsh import checked, virsh_each
from dwcp_runtime.vms.recovery_points.store_layout import encoded, named

_UUID_CHARACTERS: Final = 36

_HALF_MADE: Final = "."


@dataclass(frozen=True, order=True)
class Resident:
    name: str
    uuid: str
    """The next machine of that name has another one."""
    running: bool = True


async def residents() -> list[Resident]:
    """All VMs of this host, in the order of their names. NotNowError, NeverError."""
    if proxmox.is_here():
        return sorted(Resident(*each) for each in proxmox.vms())
    command = ("list", "--uuid", "--name")
    inactive, active = await virsh_each((*command, "--inactive"), command)
    # A VM that starts between the two commands is in both lists.
    found = [*listed(checked(inactive), running=False), *listed(checked(active))]
    return sorted({each.uuid: each for each in found}.values())


def listed(text: str, *, running: bool = True) -> list[Resident]:
    """What `virsh list --uuid --name` prints. A name may have spaces."""
    lines = [line for line in text.splitlines() if line.strip()]
    return sorted(
        Resident(line[_UUID_CHARACTERS + 1 :].strip(), line[:_UUID_CHARACTERS], running) for line in lines
    )


def is_left_out(name: str, patterns: Iterable[str]) -> bool:
    """Whether one of them is of the machine. `NAME:DISK` is of a disk alone."""
    return any(fnmatchcase(name, each) for each in patterns)


def disks_left_out(name: str, patterns: Iterable[str]) -> tuple[str, ...]:
    """Patterns of the names of its disks."""
    found = (each.rpartition(":") for each in patterns)
    return tuple(disk for machine, colon, disk in found if colon and fnmatchcase(name, machine))


def without_effect(patterns: Sequence[str], names: Collection[str]) -> list[str]:
    """Patterns of machines, or of disks of machines, that none of these names fit."""
    return [
        each
        for each in patterns
        if not any(is_left_out(name, [each]) or disks_left_out(name, [each]) for name in names)
    ]


@dataclass(frozen=True, kw_only=True)
class Claim:
    vm: str
    """What libvirt calls the machine: it has one of that name."""
    receiver: str
    """Stands for it: see `short`."""
    by_name: bool
    """Whether the machine was named, and not only among all of the host."""


def short(receiver: str) -> str:
    return blake3(receiver.encode()).hexdigest(8)


@contextmanager
def claimed(vm: str, receiver: str, *, by_name: bool) -> Iterator[None]:
    """Everybody can see it for as long as the block lasts. PointsError for a name that no copy can have."""
    folder = _folder()
    number, made = tempfile.mkstemp(dir=folder, prefix=_HALF_MADE)
    # Nobody sees it before it is locked.
    place = folder / "@".join([encoded(vm), short(receiver), "name" if by_name else "all", Path(made).name])
    try:
        fcntl.flock(number, fcntl.LOCK_EX)
        Path(made).rename(place)
        yield
    finally:
        place.unlink(missing_ok=True)
        os.close(number)


def claims() -> list[Claim]:
    """Those of all processes of this user that live."""
    found = []
    for path in _folder().iterdir():
        vm, receiver, how, *_ = [*path.name.split("@"), "", "", ""]
        name = named(vm)
        if path.name.startswith(_HALF_MADE) or name is None or not _lives(path):
            continue
        found.append(Claim(vm=name, receiver=receiver, by_name=how == "name"))
    return found


def _lives(path: Path) -> bool:
    try:
        with path.open("rb") as file:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    except FileNotFoundError:
        return False
    # Its process was killed.
    path.unlink(missing_ok=True)
    return False


def _folder() -> Path:
    folder = run_folder() / "claims"
    folder.mkdir(mode=0o700, exist_ok=True)
    return folder
