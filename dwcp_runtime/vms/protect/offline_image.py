"""Reads the disk images of a shut-off VM through `qemu-nbd`.

No image is ever locked, so the VM can start at any time. The caller must therefore compare `version` before
and after reading, and discard the data if it differs.
"""

from __future__ import annotations

import asyncio
import fcntl
import json
import os
import stat
import struct
import tempfile
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from charts_py.contract import path_checks
from dwcp_runtime.vms.protect.host_resources import runtime_dir
from dwcp_runtime.vms.protect.nbd import (
    ALLOCATION,
    CONNECTIONS_PER_DISK,
    RESPONSE_TIMEOUT_SECONDS,
    Connection,
    NbdError,
    connect,
)
from dwcp_runtime.vms.protect.qcow2_header import read_header

_PROGRAM: Final = "qemu-nbd"

_EXPORT: Final = "disk"

_MAX_CHAIN_LENGTH: Final = 200
"""libvirt's limit. It also ends a chain that loops."""

_WRITE_LOCK_BYTE: Final = 101
"""QEMU locks this byte of an image that it may write to: `RAW_LOCK_PERM_BASE` + 1 in block/file-posix.c."""

_FLOCK: Final = struct.Struct("hhqqi4x")

_SECTORS_WRITTEN: Final = 6
_SECTORS_DISCARDED: Final = 13
"""Fields in https://docs.kernel.org/block/stat.html, counted from 0."""


class UnreadableImageError(Exception):
    """The message says why an image cannot be read without its VM."""


@dataclass(frozen=True, kw_only=True)
class Image:
    path: Path
    format: str


def backing_chain(declared: Sequence[Image], *, is_complete: bool) -> list[Image]:
    """Return a disk's images from top to bottom, as libvirt resolves them when it starts the VM.

    `declared` are the images in the domain XML. Unless the XML ends the chain, it continues with the backing
    files that the image headers name. A format is never guessed. Raises UnreadableImageError or OSError.
    """
    chain = list(declared)
    # The loop also visits the images that it appends.
    for depth, image in enumerate(chain, start=1):
        if image.format not in ("raw", "qcow2"):
            raise UnreadableImageError(f"the format of {image.path} is neither raw nor qcow2")
        if not (path_checks.is_file(image.path) or path_checks.is_block_device(image.path)):
            raise UnreadableImageError(f"{image.path} is not a file or block device on this host")
        if depth > _MAX_CHAIN_LENGTH:
            raise UnreadableImageError(f"it has more than {_MAX_CHAIN_LENGTH} backing files")
        if image.format == "raw":
            continue
        try:
            header = read_header(image.path)
        except ValueError as error:
            raise UnreadableImageError(str(error)) from error
        if not header.is_self_contained:
            raise UnreadableImageError(f"{image.path} is encrypted or has an external data file")
        if depth == len(chain) and not is_complete and header.backing_file is not None:
            chain.append(
                Image(path=image.path.parent / header.backing_file, format=header.backing_format or "")
            )
    return chain


def version(path: Path) -> str:
    """Return a value that changes when this host writes to the image, or any host writes to an image file.

    Raises UnreadableImageError if a QEMU has the image open for writing, or OSError.
    """
    # Opening a file makes NFS revalidate its cached attributes.
    with path.open("rb") as file:
        query = _FLOCK.pack(fcntl.F_WRLCK, os.SEEK_SET, _WRITE_LOCK_BYTE, 1, 0)
        if _FLOCK.unpack(fcntl.fcntl(file, fcntl.F_OFD_GETLK, query))[0] != fcntl.F_UNLCK:
            raise UnreadableImageError(f"another process has {path} open for writing")
        status = os.fstat(file.fileno())
    if not stat.S_ISBLK(status.st_mode):
        return str((status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns))
    device = f"{os.major(status.st_rdev)}:{os.minor(status.st_rdev)}"
    counters = Path(f"/sys/dev/block/{device}/stat").read_text().split()
    boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    return str((boot, device, counters[_SECTORS_WRITTEN], counters[_SECTORS_DISCARDED]))


def bitmap_context(bitmap: str) -> str:
    return f"qemu:dirty-bitmap:{bitmap}"


@asynccontextmanager
async def exported(chain: Sequence[Image], bitmap: str | None) -> AsyncIterator[tuple[Connection, ...]]:
    """Provide connections that read the disk, and a dirty bitmap of its top image.

    If this process is killed, `qemu-nbd` exits because its last client has disconnected.

    Raises:
        UnreadableImageError: `qemu-nbd` is missing or cannot export the disk.
    """
    with tempfile.TemporaryDirectory(dir=runtime_dir()) as directory:
        socket = Path(directory) / "nbd"
        try:
            server = await asyncio.create_subprocess_exec(
                *(_PROGRAM, "--read-only", f"--shared={CONNECTIONS_PER_DISK}", f"--socket={socket}"),
                *(f"--export-name={_EXPORT}", *([f"--bitmap={bitmap}"] if bitmap else [])),
                f"json:{json.dumps(_block_options(chain))}",
                stdin=asyncio.subprocess.DEVNULL,
                stdout=asyncio.subprocess.DEVNULL,
                stderr=asyncio.subprocess.PIPE,
                start_new_session=True,
            )
        except FileNotFoundError as error:
            raise UnreadableImageError(f"{_PROGRAM} is not installed (Debian package: qemu-utils)") from error
        connections: tuple[Connection, ...] = ()
        try:
            contexts = [ALLOCATION, *([bitmap_context(bitmap)] if bitmap else [])]
            connections = await _connect_when_ready(server, socket, contexts)
            yield connections
        finally:
            with suppress(ProcessLookupError):
                server.kill()
            for connection in connections:
                connection.close()
            await server.wait()


def _block_options(chain: Sequence[Image]) -> dict[str, Any]:
    image, *backing = chain
    driver = "host_device" if path_checks.is_block_device(image.path) else "file"
    file = {"driver": driver, "filename": str(image.path), "locking": "off"}
    options: dict[str, Any] = {"driver": image.format, "file": file}
    if image.format == "qcow2":
        options["backing"] = _block_options(backing) if backing else None
    return options


async def _connect_when_ready(
    server: asyncio.subprocess.Process, socket: Path, contexts: Sequence[str]
) -> tuple[Connection, ...]:
    deadline = asyncio.get_running_loop().time() + RESPONSE_TIMEOUT_SECONDS
    while server.returncode is None:
        try:
            return await connect(socket, _EXPORT, contexts)
        except NbdError as error:
            if asyncio.get_running_loop().time() > deadline:
                raise UnreadableImageError(str(error)) from error
        await asyncio.sleep(0.02)
    _, errors = await server.communicate()
    raise UnreadableImageError(errors.decode(errors="replace").strip() or f"{_PROGRAM} exited unexpectedly")
