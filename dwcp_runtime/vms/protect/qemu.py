"""Point-in-time views of a VM that runs under QEMU without libvirt, controlled through QMP.

If a sync is killed, its watchdog runs this module with `python -m` to clean up. A service that was started
before an upgrade still uses the name that it knew, so a rename must leave an entry point behind for
one release.
"""

from __future__ import annotations

import asyncio
import json
import re
import socket
import sys
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AbstractContextManager, asynccontextmanager, nullcontext, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from fnmatch import fnmatchcase
from functools import partial
from pathlib import Path
from typing import Final

from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.vms import qemu_options
from dwcp_runtime.vms.errors import NoDisksError, PermanentError, RetryableError, VmUnavailableError
from dwcp_runtime.vms.protect import (
    firmware_reader,
    guest_agent,
    host_encryption,
    hotplugged_disks,
    qemu_disks,
    scratch_space,
)
from dwcp_runtime.vms.protect.disk_identity import bitmap_name, file_stamps, fingerprint, inspect_process
from dwcp_runtime.vms.protect.domain import NVRAM_LABEL, TPM_LABEL
from dwcp_runtime.vms.protect.final_point import FinalPoint
from dwcp_runtime.vms.protect.firmware_reader import UnreadableError
from dwcp_runtime.vms.protect.host_resources import exclusive_lock, run_if_killed, runtime_dir
from dwcp_runtime.vms.protect.nbd import ALLOCATION, Connection, NbdError, connect
from dwcp_runtime.vms.protect.point_in_time import DiskView, FirmwareState, PointInTimeView
from dwcp_runtime.vms.protect.qemu_disks import CHANGES_BITMAP, GRANULARITY, QemuDisk
from dwcp_runtime.vms.protect.qemu_graph import PREFIX
from dwcp_runtime.vms.protect.qmp import Monitor, NotRunningError, QmpError, SharedMonitor
from dwcp_runtime.vms.recovery_points.record import MAX_STATE_BYTES
from dwcp_runtime.vms.recovery_points.state_files import NVRAM

MIN_VERSION: Final = (7, 1)
"""The first QEMU version in which a broken view does not affect the guest."""

MIN_VERSION_WITH_IOTHREADS: Final = (10, 0)
"""Older versions can crash during a view of disks with I/O threads, or have not been tested."""

POLL_INTERVAL_SECONDS: Final = 1.0

_DIRTY_CONTEXT: Final = f"qemu:dirty-bitmap:{CHANGES_BITMAP}"

_CLEANUP_COMMAND: Final = (sys.executable, "-m", "dwcp_runtime.vms.protect.qemu")
"""Takes the path of the QMP socket as its argument."""

_MIGRATION_RUN_STATES: Final = frozenset(
    {"inmigrate", "postmigrate", "finish-migrate", "preconfig", "restore-vm"}
)
"""Run states in which the disks belong to another QEMU process, or to none yet."""

_ACTIVE_MIGRATION_STATES: Final = frozenset(
    {"setup", "active", "device", "pre-switchover", "postcopy-active", "postcopy-paused"}
)

_NO_UUID: Final = "00000000-0000-0000-0000-000000000000"
"""The UUID that QEMU reports if it was started without `-uuid`."""

TPM_NOT_REPLICATED: Final = f"{TPM_LABEL}: swtpm stores it in a directory that QEMU does not report"

_SOCKET: Final = re.compile(r"(?:disconnected:)?unix:(.*?)(?:,server=on|,server|)")


@dataclass(frozen=True, kw_only=True)
class QemuVm:
    """A QEMU process as a source of replication."""

    path: Path
    """The path of the QMP socket."""
    key: str
    """Distinguishes the bitmaps for one receiver from those for others."""
    scratch: Path
    lock: int | None = None
    """The descriptor of a locked file that keeps other programs off the disks. They share the QMP socket."""
    excluded_disks: Sequence[str] = ()
    """Shell patterns for the names of disks that are not replicated."""
    allow_plaintext: bool = False
    """Whether disks that the host encrypts may be replicated."""
    no_freeze_reason: str | None = None
    """If set, the guest is not frozen, and this is reported as the reason."""
    final: FinalPoint | None = None
    """Enables a final recovery point if QEMU outlives its guest, as it does with `-no-shutdown`."""

    @property
    def _bitmap_prefix(self) -> str:
        return f"{PREFIX}{self.key}-"

    async def read_uuid(self) -> str | None:
        monitor = await Monitor.connect(self.path)
        try:
            return await _uuid(monitor)
        finally:
            monitor.close()

    @asynccontextmanager
    async def view(self, checkpoint_id: str, *, since: str | None) -> AsyncIterator[PointInTimeView]:
        async with self._monitor() as monitor:
            server = _NbdServer(monitor)
            await _clean_up(monitor, server)
            await _check_not_migrating(monitor)
            all_disks = await qemu_disks.query_disks(monitor)
            disks = [
                each
                for each in all_disks
                if not any(fnmatchcase(each.name, pattern) for pattern in self.excluded_disks)
            ]
            if not disks:
                raise NoDisksError("the VM has no disk to replicate, or all of its disks are excluded")
            disks = await asyncio.to_thread(_mark_dm_crypt, disks)
            host_encryption.require_permission(
                [each.name for each in disks if each.encrypted], is_allowed=self.allow_plaintext
            )
            images = await asyncio.to_thread(_fingerprints, disks, monitor.pid)
            base_bitmaps = self._bitmap_names(since, images) if since else {}
            await self._remove_old_bitmaps(monitor, disks, keep=base_bitmaps)
            # Clean up after a kill, or the scratch files would keep growing until the next run.
            lock_fds = () if self.lock is None else (self.lock,)
            once = await self._final_point(monitor, disks)
            with once or nullcontext(), run_if_killed([*_CLEANUP_COMMAND, str(self.path)], pass_fds=lock_fds):
                # A VM whose final recovery point is current does not get here, and needs no space.
                await asyncio.to_thread(scratch_space.require_space, self.scratch)
                try:
                    view = await self._open_view(
                        monitor, server, disks, self._bitmap_names(checkpoint_id, images), base_bitmaps
                    )
                    if once:
                        view = replace(view, stopped=True, not_frozen_reason=None)
                    end_snapshot = partial(_end_snapshot, monitor, server)
                    async with scratch_space.guard(self.scratch, (), end_snapshot) as reason:
                        yield replace(view, wait_for_abort=partial(_wait_for_abort, monitor, reason))
                except DwcpError as error:
                    # If the VM has stopped, report that as the cause instead.
                    await _check_not_migrating(monitor)
                    raise error from None
                finally:
                    await asyncio.shield(_clean_up(monitor, server))

    async def _final_point(
        self, monitor: Monitor, disks: Sequence[QemuDisk]
    ) -> AbstractContextManager[None] | None:
        """Return the context for the sync of a guest that has shut down, or None if it has not."""
        if self.final is None:
            return None
        uuid = await _uuid(monitor)
        if (await monitor.execute("query-status"))["status"] != "shutdown":
            self.final.record_running(uuid)
            return None
        # The guest may have been reset and have shut down again since the last sync.
        devices = [each["stats"] for each in await monitor.execute("query-blockstats")]
        writes = sum(each["wr_operations"] + each["unmap_operations"] for each in devices)
        # Resizing or replacing an image is not a write of the guest.
        images = [
            (disk.name, disk.size, file_stamps(Path(each.path) for each in disk.layers if each.path))
            for disk in disks
        ]
        return self.final.once(uuid, f"{inspect_process(monitor.pid).run_id} {writes} {images}")

    @asynccontextmanager
    async def _monitor(self) -> AsyncIterator[Monitor]:
        monitor = await (Monitor if self.lock is None else SharedMonitor).connect(self.path)
        try:
            await _check_supported(monitor, has_disk_lock=self.lock is not None)
            with exclusive_lock(str(monitor.pid)):
                yield monitor
        finally:
            monitor.close()

    def _bitmap_names(self, checkpoint_id: str, images: Mapping[str, str]) -> dict[str, str]:
        """Return the name of each disk's dirty bitmap for a checkpoint."""
        return {
            disk: bitmap_name(self._bitmap_prefix + checkpoint_id, disk, each)
            for disk, each in images.items()
        }

    async def _remove_old_bitmaps(
        self, monitor: Monitor, disks: Sequence[QemuDisk], *, keep: Mapping[str, str]
    ) -> None:
        for disk in disks:
            for bitmap in disk.bitmaps:
                if bitmap.startswith(self._bitmap_prefix) and bitmap != keep.get(disk.name):
                    await monitor.execute("block-dirty-bitmap-remove", {"node": disk.node, "name": bitmap})

    async def _open_view(
        self,
        monitor: Monitor,
        server: _NbdServer,
        disks: Sequence[QemuDisk],
        new: Mapping[str, str],
        since: Mapping[str, str],
    ) -> PointInTimeView:
        await server.start()
        for disk in disks:
            # The bitmap starts shortly before the view, so the next sync reads the writes in between again.
            await monitor.execute(
                "block-dirty-bitmap-add",
                {"node": disk.node, "name": new[disk.name], "granularity": GRANULARITY},
            )
        await qemu_disks.insert_nodes(monitor, disks, scratch_dir=self.scratch)
        for disk in disks:
            # Flush in advance. QEMU flushes again when the view begins, and guest I/O stalls while it does.
            await server.flush(disk.nodes.bottom, disk.name)
        async with _frozen(monitor, self.no_freeze_reason) as not_frozen_reason:
            timestamp = datetime.now(UTC)
            await qemu_disks.start_copy_before_write(monitor, disks)
        firmware = await _read_firmware_state(monitor, server)
        await qemu_disks.add_snapshot_access(monitor, disks)
        arguments = _command_line(monitor.pid)
        if arguments and self.lock is None:
            # Proxmox VE has a configuration of its own, which includes these disks.
            devices = await hotplugged_disks.query_devices(monitor, disks)
            arguments = hotplugged_disks.add_devices(arguments, devices)
        return PointInTimeView(
            timestamp=timestamp,
            uuid=await _uuid(monitor),
            disks=tuple([await _export_disk(monitor, server, disk, since.get(disk.name)) for disk in disks]),
            hypervisor="qemu",
            definition=json.dumps(qemu_options.strip_passwords(arguments)),
            not_frozen_reason=not_frozen_reason,
            # This never returns. `view` replaces it once the scratch space is guarded.
            wait_for_abort=asyncio.Future,
            firmware_state=firmware,
            display_password=qemu_options.has_display_password(arguments),
        )


async def _wait_for_abort(monitor: Monitor, no_space: asyncio.Future[str]) -> str:
    while True:
        await asyncio.wait({no_space}, timeout=POLL_INTERVAL_SECONDS)
        if no_space.done():
            return no_space.result()
        try:
            await _check_not_migrating(monitor)
        except RetryableError as error:
            return str(error)


class _NbdServer:
    """QEMU's built-in NBD server, which serves one view at a time."""

    def __init__(self, monitor: Monitor) -> None:
        self._monitor = monitor
        self._path = runtime_dir() / f"{monitor.pid}.nbd"
        self._connections: list[Connection] = []

    async def start(self) -> None:
        """Make QEMU listen on a socket that only this user can open."""
        async with self._monitor.session() as session:
            with socket.socket(socket.AF_UNIX) as listening:
                listening.bind(str(self._path))
                await session.execute("getfd", {"fdname": PREFIX}, file=listening.fileno())
            try:
                address = {"type": "fd", "data": {"str": PREFIX}}
                await session.execute("nbd-server-start", {"addr": address})
            except QmpError as error:
                raise RetryableError(f"another program is using QEMU's NBD server: {error}") from error

    async def flush(self, node: str, name: str) -> None:
        """Flush a disk's writes to stable storage while the guest keeps running."""
        async with self.export_temporarily(node, f"{PREFIX}flush-{name}") as connection:
            await asyncio.to_thread(connection.flush)

    @asynccontextmanager
    async def export_temporarily(self, node: str, name: str) -> AsyncIterator[Connection]:
        """Export the live content of a node for the duration of the block. `name` must be unique."""
        await self._monitor.execute(
            "block-export-add", {"type": "nbd", "id": name, "node-name": node, "name": name}
        )
        connection = await asyncio.to_thread(Connection, self._path, name)
        try:
            yield connection
        finally:
            connection.close()
            await self._monitor.execute("block-export-del", {"id": name, "mode": "hard"})

    async def export(self, node: str, name: str, bitmap: tuple[str, str] | None) -> tuple[Connection, ...]:
        """Export a node as `name`, and return connections to it. `bitmap` is a node and a bitmap name."""
        bitmaps = [{"node": bitmap[0], "name": bitmap[1]}] if bitmap else []
        await self._monitor.execute(
            "block-export-add",
            {"type": "nbd", "id": f"{PREFIX}{name}", "node-name": node, "name": name, "bitmaps": bitmaps},
        )
        connections = await connect(self._path, name, [ALLOCATION, *([_DIRTY_CONTEXT] if bitmap else [])])
        self._connections += connections
        return connections

    async def stop(self) -> None:
        """Stop our server, even if a killed run started it. Another program's server keeps running."""
        if self._is_ours():
            await self._monitor.execute("nbd-server-stop")
        self._path.unlink(missing_ok=True)

    def disconnect(self) -> None:
        while self._connections:
            self._connections.pop().close()

    def _is_ours(self) -> bool:
        """Return whether our socket is still open. A test connection would cause errors in QEMU's log."""
        open_sockets = Path("/proc/net/unix").read_text().splitlines()
        return any(line.endswith(f" {self._path}") for line in open_sockets)


@asynccontextmanager
async def _frozen(monitor: Monitor, no_freeze_reason: str | None) -> AsyncIterator[str | None]:
    port = no_freeze_reason or await _agent_socket(monitor)
    if isinstance(port, str):
        yield port
        return
    async with guest_agent.frozen(port) as reason:
        yield reason


async def _agent_socket(monitor: Monitor) -> Path | str:
    """Return the path of the guest agent's socket, or the reason why no usable socket exists."""
    for parent in ("/machine/peripheral", "/machine/peripheral-anon"):
        for child in await monitor.execute("qom-list", {"path": parent}):
            if child["type"] != "child<virtserialport>":
                continue
            port = f"{parent}/{child['name']}"
            if await _property(monitor, port, "name") == guest_agent.PORT:
                return await _chardev_socket(monitor, await _property(monitor, port, "chardev"))
    return "the VM has no guest agent channel"


async def _property(monitor: Monitor, path: str, name: str) -> str:
    value: str = await monitor.execute("qom-get", {"path": path, "property": name})
    return value


async def _chardev_socket(monitor: Monitor, name: str) -> Path | str:
    device = next(each for each in await monitor.execute("query-chardev") if each["label"] == name)
    if not device["frontend-open"]:
        return "the guest agent is not running"
    match = _SOCKET.fullmatch(device["filename"])
    return Path(match[1]) if match else "the guest agent channel has no socket on this host"


async def _read_firmware_state(monitor: Monitor, server: _NbdServer) -> FirmwareState:
    missing = [TPM_NOT_REPLICATED] if await _query_optional(monitor, "query-tpm", {}) else []
    node = qemu_disks.nvram_node(await monitor.execute("query-block"))
    if node is None:
        return FirmwareState(missing=tuple(missing))
    try:
        async with server.export_temporarily(node, f"{PREFIX}{NVRAM}") as connection:
            read = partial(_read_all, connection)
            return await asyncio.to_thread(
                firmware_reader.collect_state, [(NVRAM, NVRAM_LABEL, read)], missing
            )
    except NotRunningError:
        raise
    except (QmpError, NbdError) as error:
        # The disks are worth replicating even without the UEFI variables.
        return FirmwareState(missing=(*missing, f"{NVRAM_LABEL}: {error}"))


def _read_all(connection: Connection) -> bytes:
    if connection.size > MAX_STATE_BYTES:
        raise UnreadableError(f"they are larger than {MAX_STATE_BYTES >> 20} MiB")
    content = bytearray(connection.size)
    connection.read(0, memoryview(content))
    return bytes(content)


async def _query_optional(monitor: Monitor, command: str, arguments: Mapping[str, str]) -> bool:
    """Return whether the query has a true result. A QEMU build or a device may lack the feature."""
    try:
        return bool(await monitor.execute(command, arguments))
    except NotRunningError:
        raise
    except QmpError:
        return False


async def _export_disk(monitor: Monitor, server: _NbdServer, disk: QemuDisk, since: str | None) -> DiskView:
    # The bitmap lacks the writes of the other VMs that share a disk.
    is_shared = await _query_optional(monitor, "qom-get", {"path": disk.device, "property": "share-rw"})
    has_bitmap = since is not None and not is_shared and await qemu_disks.copy_bitmap(monitor, disk, since)
    connections = await server.export(
        disk.export_node, disk.name, (disk.nodes.bottom, CHANGES_BITMAP) if has_bitmap else None
    )
    return DiskView(
        name=disk.name,
        connections=connections,
        dirty_context=_DIRTY_CONTEXT if has_bitmap else None,
        supports_bitmaps=not is_shared,
        encrypted=disk.encrypted,
    )


def _mark_dm_crypt(disks: Sequence[QemuDisk]) -> list[QemuDisk]:
    return [
        replace(disk, encrypted=True)
        if host_encryption.any_is_dm_crypt(layer.path for layer in disk.layers)
        else disk
        for disk in disks
    ]


def _fingerprints(disks: Sequence[QemuDisk], pid: int) -> dict[str, str]:
    qemu = inspect_process(pid)
    return {disk.name: fingerprint(disk.layers, qemu) for disk in disks}


async def _uuid(monitor: Monitor) -> str | None:
    uuid: str = (await monitor.execute("query-uuid"))["UUID"]
    return uuid if uuid != _NO_UUID else None


async def _check_supported(monitor: Monitor, *, has_disk_lock: bool) -> None:
    if monitor.version < MIN_VERSION:
        raise PermanentError(
            f"the VM runs on QEMU {_format_version(monitor.version)}, but replication requires "
            f"{_format_version(MIN_VERSION)} or newer"
        )
    if not await monitor.execute("query-iothreads"):
        return
    if not has_disk_lock:
        # QEMU 10.0 hung guest I/O permanently when syncs alternated with another program's snapshots.
        raise PermanentError(
            "the VM has I/O threads, so replication could hang its disks. Restart the VM without I/O "
            "threads, or run it under libvirt"
        )
    if monitor.version < MIN_VERSION_WITH_IOTHREADS:
        raise PermanentError(
            f"the VM has I/O threads, so replication could crash QEMU {_format_version(monitor.version)}. "
            f"Restart the VM with QEMU {_format_version(MIN_VERSION_WITH_IOTHREADS)} or newer, or without "
            "I/O threads"
        )


def _format_version(version: Sequence[int]) -> str:
    return ".".join(map(str, version))


async def _check_not_migrating(monitor: Monitor) -> None:
    state = (await monitor.execute("query-status"))["status"]
    if (
        state in _MIGRATION_RUN_STATES
        or (await monitor.execute("query-migrate")).get("status") in _ACTIVE_MIGRATION_STATES
    ):
        raise VmUnavailableError("the VM is migrating to or from another host")


async def _clean_up(monitor: Monitor, server: _NbdServer) -> None:
    """Remove our exports and block nodes, including those of a killed run. The dirty bitmaps stay."""
    try:
        await _end_snapshot(monitor, server)
    finally:
        server.disconnect()


async def _end_snapshot(monitor: Monitor, server: _NbdServer) -> None:
    """Like `_clean_up`, but leave the connections open, because threads may still be using them."""
    with suppress(NotRunningError):
        await server.stop()
        await qemu_disks.remove_nodes(monitor)


def _command_line(pid: int) -> list[str]:
    try:
        return (Path("/proc") / str(pid) / "cmdline").read_text().split("\0")[:-1]
    except OSError:
        return []


async def _clean_up_after_kill(path: Path) -> None:
    """Remove what a killed run left in QEMU. If a new run has started since, it cleans up instead."""
    with suppress(RetryableError):
        monitor = await SharedMonitor.connect(path)
        with exclusive_lock(str(monitor.pid)):
            await _clean_up(monitor, _NbdServer(monitor))


def main() -> None:
    """Run the watchdog's cleanup. The only argument is the path of the QMP socket."""
    asyncio.run(_clean_up_after_kill(Path(sys.argv[1])))


if __name__ == "__main__":
    main()
