"""Names the files in the state directory of `dwcp protect` (`--state`), and the key in its bitmap names.

A VM's state file has a line of JSON, each disk's run-length encoded block digests (`DigestTable.pack`), and a
checksum. It is a cache: after a file in another format, the next sync reads all disks in full.
"""

from __future__ import annotations

import os
from pathlib import Path

from blake3 import blake3

from dwcp_runtime.vms.recovery_points.store_layout import decode_vm_name, encode_vm_name


def digest_file(directory: Path, vm: str, receiver: str) -> Path:
    """The block digests of a VM as of its last sync. Raises PointsError for an invalid VM name."""
    return directory / f"{encode_vm_name(vm)}@{encode_vm_name(receiver)}"


def companion_file(digests: Path, kind: str) -> Path:
    """A small file that belongs to a digest file. The name is hashed because it may be too long to extend."""
    return digests.with_name(f".{kind}-{blake3(os.fsencode(digests.name)).hexdigest(16)}")


def migration_state_file(directory: Path, uuid: str) -> Path:
    """Exists while `dwcp move` migrates the VM."""
    return directory / f"move-{uuid}.json"


def moved_marker(directory: Path, uuid: str) -> Path:
    """Exists from when the VM has migrated away until it runs on this host again."""
    return directory / f"moved-{uuid}"


def bitmap_key(vm: str, receiver: str) -> str:
    """Keeps the bitmaps for one receiver apart from those for another."""
    return blake3(f"{vm} {receiver}".encode()).hexdigest(4)


def bitmap_keys(directory: Path, receiver: str) -> dict[str, str]:
    """Return the key of each VM name that was replicated to `receiver` with this state directory."""
    names = (path.name.partition("@") for path in directory.iterdir())
    vms = (decode_vm_name(vm) for vm, _, peer in names if peer == encode_vm_name(receiver))
    return {vm: bitmap_key(vm, receiver) for vm in vms if vm is not None}
