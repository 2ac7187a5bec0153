"""Ties a dirty bitmap to one disk, so that it is never applied to the block digests of another disk.

A dirty bitmap records the writes to one image. It does not show that the image is now attached under another
name, or that a backing file below it has changed. Each disk therefore gets a bitmap of its own, whose name
contains the disk's name and a fingerprint of the images that the bitmap does not cover. After any such change
no bitmap has the expected name, and the disk is read in full. The same happens with the bitmaps of earlier
releases, which have one name on all disks.
"""

from __future__ import annotations

import json
import secrets
import stat
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from blake3 import blake3


@dataclass(frozen=True, kw_only=True)
class Layer:
    """One image in the backing chain of a disk."""

    source: str
    """The image's format and location, as the hypervisor reports them."""
    path: str | None = None
    """Its path on this host, if it has one."""
    is_backing: bool = True
    """False for the image that receives the guest's writes, whose size and timestamps change all the time."""


@dataclass(frozen=True, kw_only=True)
class QemuProcess:
    run_id: str
    """Differs for every start of QEMU, on any host."""
    open_files: frozenset[tuple[int, int]] = frozenset()
    """The device and inode numbers of the files that it has open."""


def inspect_process(pid: int | None) -> QemuProcess:
    """Inspect a running QEMU. The result for a process that cannot be inspected equals no earlier result."""
    if pid is not None:
        with suppress(OSError):
            process = Path("/proc") / str(pid)
            boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
            # Field 22 of proc_pid_stat(5). Field 2, the name, can contain spaces.
            started = (process / "stat").read_bytes().rpartition(b")")[2].split()[19].decode()
            return QemuProcess(run_id=f"{boot} {pid} {started}", open_files=_open_files(process))
    return QemuProcess(run_id=secrets.token_hex(16))


def _open_files(process: Path) -> frozenset[tuple[int, int]]:
    files = set()
    with suppress(OSError):
        for descriptor in (process / "fd").iterdir():
            with suppress(OSError):
                status = descriptor.stat()
                files.add((status.st_dev, status.st_ino))
    return frozenset(files)


def fingerprint(layers: Sequence[Layer], qemu: QemuProcess) -> str:
    """Return a value that changes when one of the images may have been replaced or modified."""
    versions = [(layer.source, _version(layer, qemu)) for layer in layers]
    return blake3(json.dumps(versions).encode()).hexdigest(8)


def _version(layer: Layer, qemu: QemuProcess) -> str:
    """Only a regular file has timestamps that reveal a change.

    Also, its path may no longer lead to the file that QEMU reads. Any other image is trusted only until QEMU
    exits.
    """
    if layer.path is not None:
        with suppress(OSError):
            status = Path(layer.path).stat()
            if stat.S_ISREG(status.st_mode) and (status.st_dev, status.st_ino) in qemu.open_files:
                # The device number is omitted because it can change when the host reboots. The ctime is
                # included because a restore can preserve the mtime.
                content = (status.st_size, status.st_mtime_ns, status.st_ctime_ns) if layer.is_backing else ()
                return str((status.st_ino, *content))
    return qemu.run_id


def file_stamps(paths: Iterable[Path]) -> list[tuple[int, int, int]]:
    """Return values that change when one of the files is replaced or written. Other paths are ignored.

    The ctime is omitted, because libvirt changes the owner of a backing file when any of its VMs starts.
    """
    stamps = []
    for path in paths:
        with suppress(OSError):
            status = path.stat()
            if stat.S_ISREG(status.st_mode):
                stamps.append((status.st_ino, status.st_size, status.st_mtime_ns))
    return stamps


def bitmap_name(checkpoint_id: str, disk: str, images: str) -> str:
    """Name the bitmap that tracks the writes to `disk` since a checkpoint. `images` is its fingerprint."""
    return f"{checkpoint_id}-{disk}-{images}"


def is_bitmap_of(name: str, disk: str) -> bool:
    return name.rpartition("-")[0].endswith(f"-{disk}")
