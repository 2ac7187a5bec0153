"""Discovers the VMs of this host under libvirt or Proxmox VE, and decides which of them to replicate.

A process that replicates a VM continuously holds a claim on it: a file that is locked until the process
exits. The file contains what the process excludes from the VM.
"""

from __future__ import annotations

import fcntl
import os
import tempfile
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final

import msgspec
from blake3 import blake3

from dwcp_runtime.vms.protect import proxmox
from dwcp_runtime.vms.protect.host_resources import runtime_dir
from dwcp_runtime.vms.protect.virsh import checked, virsh_batch
from dwcp_runtime.vms.recovery_points.store_layout import decode_vm_name, encode_vm_name

_UUID_CHARACTERS: Final = 36

_TEMP_PREFIX: Final = "."

WHOLE_VM_VARIABLE: Final = "DWCP_WHOLE_VM"
"""`dwcp move` sets this for its syncs. The VM must arrive whole, whatever the host's service excludes."""


@dataclass(frozen=True, order=True)
class LocalVm:
    name: str
    uuid: str
    """Distinguishes the VM from a later one with the same name."""
    running: bool = True


async def list_local_vms() -> list[LocalVm]:
    """Return all VMs of this host, sorted by name. Raises RetryableError or PermanentError."""
    if proxmox.is_proxmox_host():
        return sorted(LocalVm(*each) for each in proxmox.list_vms())
    command = ("list", "--uuid", "--name")
    inactive, active = await virsh_batch((*command, "--inactive"), command)
    # A VM that starts between the two commands is in both lists.
    vms = [*parse_virsh_list(checked(inactive), running=False), *parse_virsh_list(checked(active))]
    return sorted({each.uuid: each for each in vms}.values())


def parse_virsh_list(text: str, *, running: bool = True) -> list[LocalVm]:
    """Parse the output of `virsh list --uuid --name`. A name may contain spaces."""
    lines = [line for line in text.splitlines() if line.strip()]
    return sorted(
        LocalVm(line[_UUID_CHARACTERS + 1 :].strip(), line[:_UUID_CHARACTERS], running) for line in lines
    )


def is_excluded(name: str, patterns: Iterable[str]) -> bool:
    """Return whether a pattern excludes the whole VM. A `NAME:DISK` pattern excludes only a disk."""
    return any(fnmatchcase(name, each) for each in patterns)


def excluded_disk_patterns(name: str, patterns: Iterable[str]) -> tuple[str, ...]:
    """Return the disk part of each `NAME:DISK` pattern that matches the VM."""
    parts = (each.rpartition(":") for each in patterns)
    return tuple(disk for vm_pattern, colon, disk in parts if colon and fnmatchcase(name, vm_pattern))


def unmatched_patterns(patterns: Sequence[str], names: Collection[str]) -> list[str]:
    """Return the VM and disk patterns that match none of these VM names."""
    return [
        each
        for each in patterns
        if not any(is_excluded(name, [each]) or excluded_disk_patterns(name, [each]) for name in names)
    ]


@dataclass(frozen=True, kw_only=True)
class Exclusions:
    """The parts of a VM that stay on the host."""

    disks: tuple[str, ...] = ()
    """Shell patterns for the names of disks."""
    tpm: bool = False


_NO_EXCLUSIONS: Final = Exclusions()


@dataclass(frozen=True, kw_only=True)
class Claim:
    """Records that a running process replicates a VM to a receiver."""

    vm: str
    """The VM's name in libvirt, which is unique on the host."""
    receiver: str
    """The receiver's hash: see `receiver_id`."""
    by_name: bool
    """True if the VM was named explicitly, and not only selected by `--all`."""
    exclusions: Exclusions = _NO_EXCLUSIONS


def receiver_id(receiver: str) -> str:
    return blake3(receiver.encode()).hexdigest(8)


@contextmanager
def claim_vm(
    vm: str, receiver: str, *, by_name: bool, exclusions: Exclusions = _NO_EXCLUSIONS
) -> Iterator[None]:
    """Hold a claim that other processes can see. Raises `PointsError` if the VM's name is invalid."""
    directory = _claims_dir()
    fd, temp_path = tempfile.mkstemp(dir=directory, prefix=_TEMP_PREFIX)
    # The file gets its visible name only after it is locked and complete.
    claim_path = directory / "@".join(
        [encode_vm_name(vm), receiver_id(receiver), "name" if by_name else "all", Path(temp_path).name]
    )
    try:
        fcntl.flock(fd, fcntl.LOCK_EX)
        Path(temp_path).write_bytes(msgspec.json.encode(exclusions))
        Path(temp_path).rename(claim_path)
        yield
    finally:
        claim_path.unlink(missing_ok=True)
        os.close(fd)


def active_claims() -> list[Claim]:
    """Return the claims of this user's running processes."""
    result = []
    for path in _claims_dir().iterdir():
        vm, receiver, scope, *_ = [*path.name.split("@"), "", "", ""]
        name = decode_vm_name(vm)
        if path.name.startswith(_TEMP_PREFIX) or name is None or not _is_held(path):
            continue
        with suppress(FileNotFoundError):
            # The claims of release 3.7.0 are empty.
            exclusions = msgspec.json.decode(path.read_bytes() or b"{}", type=Exclusions)
            result.append(Claim(vm=name, receiver=receiver, by_name=scope == "name", exclusions=exclusions))
    return result


def with_claimed_exclusions(
    own: Exclusions, claims: Iterable[Claim], *, vm: str, receiver: str
) -> Exclusions:
    """Add what the processes that replicate the VM to this receiver exclude, so no other sync sends it."""
    claimed = [each.exclusions for each in claims if (each.vm, each.receiver) == (vm, receiver_id(receiver))]
    return Exclusions(
        disks=own.disks + tuple(disk for each in claimed for disk in each.disks),
        tpm=own.tpm or any(each.tpm for each in claimed),
    )


def _is_held(path: Path) -> bool:
    try:
        with path.open("rb") as file:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    except FileNotFoundError:
        return False
    # The process that held the claim was killed.
    path.unlink(missing_ok=True)
    return False


def _claims_dir() -> Path:
    directory = runtime_dir() / "claims"
    directory.mkdir(mode=0o700, exist_ok=True)
    return directory
