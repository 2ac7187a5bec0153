"""A machine that runs under a QEMU without libvirt."""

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
from dwcp_runtime.vms.errors import AwayError, EmptyError, NeverError, NotNowError
from dwcp_runtime.vms.protect import firmware_reader, guest_agent, qemu_disks
from dwcp_runtime.vms.protect.disk_identity import bitmap_name, fingerprint, inspect_process
from dwcp_runtime.vms.protect.domain import TPM, VARIABLES
from dwcp_runtime.vms.protect.final_point import FinalPoint
from dwcp_runtime.vms.protect.firmware_reader import UnreadableError
from dwcp_runtime.vms.protect.host_resources import alone, has_space, last_will, no_space, run_folder
from dwcp_runtime.vms.protect.nbd import ALLOCATION, Connection, NbdError, connect
from dwcp_runtime.vms.protect.point_in_time import Kept, View, ViewedDisk
from dwcp_runtime.vms.protect.qemu_disks import CHANGES, GRANULARITY, QemuDisk
from dwcp_runtime.vms.protect.qemu_graph import PREFIX
from dwcp_runtime.vms.protect.qmp import Monitor, NotRunningError, QmpError, SharedMonitor
from dwcp_runtime.vms.recovery_points.record import MOST_STATE_BYTES
from dwcp_runtime.vms.recovery_points.state_files import NVRAM

LEAST_VERSION: Final = (7, 1)
"""The first QEMU whose guests don't notice when a view breaks."""

LEAST_VERSION_WITH_THREADS: Final = (10, 0)
"""Older ones can end when disks with I/O threads are looked at, or were not tried."""

LOOK_SECONDS: Final = 1.0

_CHANGES: Final = f"qemu:dirty-bitmap:{CHANGES}"

_LAST_WILL: Final = (sys.executable, "-m", "dwcp_runtime.vms.protect.qemu")
"""Is told the path of the monitor."""

_MOVING: Final = frozenset({"inmigrate", "postmigrate", "finish-migrate", "preconfig", "restore-vm"})
"""States of a QEMU in which its disks belong to another one, or to nobody yet."""

_MIGRATES: Final = frozenset(
    {"setup", "active", "device", "pre-switchover", "postcopy-active", "postcopy-paused"}
)

_NO_UUID: Final = "00000000-0000-0000-0000-000000000000"
"""What QEMU tells where it was started without `-uuid`."""

TPM_ELSEWHERE: Final = f"{TPM}: swtpm stores it in a directory that QEMU does not report"

_SOCKET: Final = re.compile(r"(?:disconnected:)?unix:(.*?)(?:,server=on|,server|)")


@dataclass(frozen=True, kw_only=True)
class QemuMachine:
    path: Path
    """Of its QMP socket."""
    key: str
    """Tells the marks of one protection from those of others."""
    scratch: Path
    lock: int | None = None
    """A file by whose lock other programs leave the disks alone; they need that socket, too."""
    without: Sequence[str] = ()
    """Patterns of disks that are left out."""
    unfrozen_why: str | None = None
    """Why the guest must not be frozen."""
    final: FinalPoint | None = None
    """Enables a final recovery point if QEMU outlives its guest, as it does with `-no-shutdown`."""

    @property
    def _marks(self) -> str:
        return f"{PREFIX}{self.key}-"

    @asynccontextmanager
    async def view(self, mark: str, *, since: str | None) -> AsyncIterator[View]:
        async with self._monitor() as monitor:
            server = _DiskServer(monitor)
            await _end(monitor, server)
            await _check_state(monitor)
            found = await qemu_disks.query(monitor)
            disks = [each for each in found if not any(fnmatchcase(each.name, one) for one in self.without)]
            if not disks:
                raise EmptyError("the VM has no disk to replicate, or all of its disks are excluded")
            images = await asyncio.to_thread(_fingerprints, disks, monitor.process)
            known = self._bitmaps(since, images) if since else {}
            await self._forget(monitor, disks, but=known)
            # Else the scratch files of a killed run would grow until the next one.
            files = () if self.lock is None else (self.lock,)
            once = await self._final_point(monitor)
            with once or nullcontext(), last_will([*_LAST_WILL, str(self.path)], keeps=files):
                try:
                    view = await self._begin(monitor, server, disks, self._bitmaps(mark, images), known)
                    yield replace(view, stopped=True, not_frozen_why=None) if once else view
                except DwcpError as error:
                    # Where the machine stopped, that is the reason.
                    await _check_state(monitor)
                    raise error from None
                finally:
                    await asyncio.shield(_end(monitor, server))

    async def _final_point(self, monitor: Monitor) -> AbstractContextManager[None] | None:
        """Return the context for the sync of a guest that has shut down, or None if it has not."""
        if self.final is None:
            return None
        uuid = await _uuid(monitor)
        if (await monitor.do("query-status"))["status"] != "shutdown":
            self.final.note_running(uuid)
            return None
        # The guest may have been reset and have shut down again since the last sync.
        devices = [each["stats"] for each in await monitor.do("query-blockstats")]
        writes = sum(each["wr_operations"] + each["unmap_operations"] for each in devices)
        return self.final.once(uuid, f"{inspect_process(monitor.process).run} {writes}")

    @asynccontextmanager
    async def _monitor(self) -> AsyncIterator[Monitor]:
        monitor = await (Monitor if self.lock is None else SharedMonitor).connect(self.path)
        try:
            await _check_kind(monitor, disks_are_left_alone=self.lock is not None)
            with alone(str(monitor.process)):
                yield monitor
        finally:
            monitor.close()

    def _bitmaps(self, mark: str, images: Mapping[str, str]) -> dict[str, str]:
        """The name of each disk's dirty bitmap for a mark."""
        return {disk: bitmap_name(self._marks + mark, disk, each) for disk, each in images.items()}

    async def _forget(self, monitor: Monitor, disks: Sequence[QemuDisk], *, but: Mapping[str, str]) -> None:
        for disk in disks:
            for mark in disk.marks:
                if mark.startswith(self._marks) and mark != but.get(disk.name):
                    await monitor.do("block-dirty-bitmap-remove", {"node": disk.node, "name": mark})

    async def _begin(
        self,
        monitor: Monitor,
        server: _DiskServer,
        disks: Sequence[QemuDisk],
        new: Mapping[str, str],
        since: Mapping[str, str],
    ) -> View:
        await server.start()
        for disk in disks:
            # It begins a little before the view: what is written in between is read once more.
            await monitor.do(
                "block-dirty-bitmap-add",
                {"node": disk.node, "name": new[disk.name], "granularity": GRANULARITY},
            )
        await qemu_disks.put_in(monitor, disks, scratch_folder=self.scratch)
        for disk in disks:
            # QEMU does it again at the instant, and the guest's disks stand still meanwhile.
            await server.flush(disk.own.bottom, disk.name)
        async with _frozen(monitor, self.unfrozen_why) as not_frozen_why:
            instant = datetime.now(UTC)
            await qemu_disks.begin(monitor, disks)
        kept = await _kept(monitor, server)
        await qemu_disks.open_access(monitor, disks)
        arguments = _arguments(monitor.process)
        return View(
            instant=instant,
            uuid=await _uuid(monitor),
            disks=tuple([await _show(monitor, server, disk, since.get(disk.name)) for disk in disks]),
            hypervisor="qemu",
            definition=json.dumps(qemu_options.without(arguments)),
            not_frozen_why=not_frozen_why,
            given_up=lambda: self._given_up(monitor),
            kept=kept,
            display_password=qemu_options.guards_display(arguments),
        )

    async def _given_up(self, monitor: Monitor) -> str:
        while has_space(self.scratch):
            await asyncio.sleep(LOOK_SECONDS)
            try:
                await _check_state(monitor)
            except NotNowError as error:
                return str(error)
        return no_space(self.scratch)


class _DiskServer:
    """QEMU's own NBD server, for one view at a time."""

    def __init__(self, monitor: Monitor) -> None:
        self._monitor = monitor
        self._path = run_folder() / f"{monitor.process}.nbd"
        self._connections: list[Connection] = []

    async def start(self) -> None:
        """Have QEMU listen at a socket that only this user can open."""
        async with self._monitor.together() as one:
            with socket.socket(socket.AF_UNIX) as listening:
                listening.bind(str(self._path))
                await one.do("getfd", {"fdname": PREFIX}, file=listening.fileno())
            try:
                address = {"type": "fd", "data": {"str": PREFIX}}
                await one.do("nbd-server-start", {"addr": address})
            except QmpError as error:
                raise NotNowError(f"another program is using QEMU's NBD server: {error}") from error

    async def flush(self, node: str, name: str) -> None:
        """Have what the guest has written to a disk on stable storage, while the guest goes on."""
        async with self.alone(node, f"{PREFIX}flush-{name}") as connection:
            await asyncio.to_thread(connection.flush)

    @asynccontextmanager
    async def alone(self, node: str, name: str) -> AsyncIterator[Connection]:
        """Serve a node for a moment, as it is now. `name` is used by nobody else."""
        await self._monitor.do(
            "block-export-add", {"type": "nbd", "id": name, "node-name": node, "name": name}
        )
        connection = await asyncio.to_thread(Connection, self._path, name)
        try:
            yield connection
        finally:
            connection.close()
            await self._monitor.do("block-export-del", {"id": name, "mode": "hard"})

    async def show(self, node: str, name: str, changes: tuple[str, str] | None) -> tuple[Connection, ...]:
        """Serve a node as `name`, with a dirty bitmap given as node and name. The connections to it."""
        bitmaps = [{"node": changes[0], "name": changes[1]}] if changes else []
        await self._monitor.do(
            "block-export-add",
            {"type": "nbd", "id": f"{PREFIX}{name}", "node-name": node, "name": name, "bitmaps": bitmaps},
        )
        found = await connect(self._path, name, [ALLOCATION, *([_CHANGES] if changes else [])])
        self._connections += found
        return found

    async def stop(self) -> None:
        """Also the server of a run that was killed. Another program's goes on."""
        if self._is_ours():
            await self._monitor.do("nbd-server-stop")
        self._path.unlink(missing_ok=True)
        while self._connections:
            self._connections.pop().close()

    def _is_ours(self) -> bool:
        """Whether the socket that was made under our name is still open. To try it would worry QEMU's log."""
        open_sockets = Path("/proc/net/unix").read_text().splitlines()
        return any(line.endswith(f" {self._path}") for line in open_sockets)


@asynccontextmanager
async def _frozen(monitor: Monitor, why_not: str | None) -> AsyncIterator[str | None]:
    port = why_not or await _agent_socket(monitor)
    if isinstance(port, str):
        yield port
        return
    async with guest_agent.frozen(port) as why:
        yield why


async def _agent_socket(monitor: Monitor) -> Path | str:
    """The socket, or why there is none that could be used."""
    for folder in ("/machine/peripheral", "/machine/peripheral-anon"):
        for child in await monitor.do("qom-list", {"path": folder}):
            if child["type"] != "child<virtserialport>":
                continue
            port = f"{folder}/{child['name']}"
            if await _property(monitor, port, "name") == guest_agent.PORT:
                return await _socket(monitor, await _property(monitor, port, "chardev"))
    return "the VM has no guest agent channel"


async def _property(monitor: Monitor, path: str, name: str) -> str:
    found: str = await monitor.do("qom-get", {"path": path, "property": name})
    return found


async def _socket(monitor: Monitor, name: str) -> Path | str:
    device = next(each for each in await monitor.do("query-chardev") if each["label"] == name)
    if not device["frontend-open"]:
        return "the guest agent is not running"
    found = _SOCKET.fullmatch(device["filename"])
    return Path(found[1]) if found else "the guest agent channel has no socket on this host"


async def _kept(monitor: Monitor, server: _DiskServer) -> Kept:
    missing = [TPM_ELSEWHERE] if await _has_tpm(monitor) else []
    node = qemu_disks.variables(await monitor.do("query-block"))
    if node is None:
        return Kept(missing=tuple(missing))
    try:
        async with server.alone(node, f"{PREFIX}{NVRAM}") as connection:
            read = partial(_all_of, connection)
            return await asyncio.to_thread(firmware_reader.kept, [(NVRAM, VARIABLES, read)], missing)
    except NotRunningError:
        raise
    except (QmpError, NbdError) as error:
        # The disks are worth a copy without them.
        return Kept(missing=(*missing, f"{VARIABLES}: {error}"))


def _all_of(connection: Connection) -> bytes:
    if connection.size > MOST_STATE_BYTES:
        raise UnreadableError(f"they are larger than {MOST_STATE_BYTES >> 20} MiB")
    content = bytearray(connection.size)
    connection.read(0, memoryview(content))
    return bytes(content)


async def _has_tpm(monitor: Monitor) -> bool:
    try:
        return bool(await monitor.do("query-tpm"))
    except NotRunningError:
        raise
    except QmpError:
        # It was built without any.
        return False


async def _show(monitor: Monitor, server: _DiskServer, disk: QemuDisk, since: str | None) -> ViewedDisk:
    listed = since is not None and await qemu_disks.list_changes(monitor, disk, since)
    connections = await server.show(disk.shown, disk.name, (disk.own.bottom, CHANGES) if listed else None)
    return ViewedDisk(
        name=disk.name,
        connections=connections,
        changes=_CHANGES if listed else None,
        encrypted=disk.encrypted,
    )


def _fingerprints(disks: Sequence[QemuDisk], pid: int) -> dict[str, str]:
    qemu = inspect_process(pid)
    return {disk.name: fingerprint(disk.layers, qemu) for disk in disks}


async def _uuid(monitor: Monitor) -> str | None:
    found: str = (await monitor.do("query-uuid"))["UUID"]
    return found if found != _NO_UUID else None


async def _check_kind(monitor: Monitor, *, disks_are_left_alone: bool) -> None:
    if monitor.version < LEAST_VERSION:
        raise NeverError(
            f"the VM runs on QEMU {_said(monitor.version)}, but replication requires "
            f"{_said(LEAST_VERSION)} or newer"
        )
    if not await monitor.do("query-iothreads"):
        return
    if not disks_are_left_alone:
        # 10.0 stopped answering the guest for good, with copies and others' snapshots in turn.
        raise NeverError(
            "the VM has I/O threads, so replication could hang its disks. Restart the VM without I/O "
            "threads, or run it under libvirt"
        )
    if monitor.version < LEAST_VERSION_WITH_THREADS:
        raise NeverError(
            f"the VM has I/O threads, so replication could crash QEMU {_said(monitor.version)}. Restart "
            f"the VM with QEMU {_said(LEAST_VERSION_WITH_THREADS)} or newer, or without I/O threads"
        )


def _said(version: Sequence[int]) -> str:
    return ".".join(map(str, version))


async def _check_state(monitor: Monitor) -> None:
    state = (await monitor.do("query-status"))["status"]
    if state in _MOVING or (await monitor.do("query-migrate")).get("status") in _MIGRATES:
        raise AwayError("the VM is migrating to or from another host")


async def _end(monitor: Monitor, server: _DiskServer) -> None:
    """Take out what is ours, also what was left by a run that was killed. The marks stay."""
    with suppress(NotRunningError):
        await server.stop()
        await qemu_disks.take_out(monitor)


def _arguments(process: int) -> list[str]:
    try:
        return (Path("/proc") / str(process) / "cmdline").read_text().split("\0")[:-1]
    except OSError:
        return []


async def _tidy_up_after(path: Path) -> None:
    """Take out what a killed run put in. One that began meanwhile does it itself."""
    with suppress(NotNowError):
        monitor = await SharedMonitor.connect(path)
        with alone(str(monitor.process)):
            await _end(monitor, _DiskServer(monitor))


if __name__ == "__main__":
    asyncio.run(_tidy_up_after(Path(sys.argv[1])))
