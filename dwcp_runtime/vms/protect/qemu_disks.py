"""The disks of a running QEMU, and what is put between them and their devices, so that they can be read as
they were.

A node copies what the guest overwrites to a scratch file. All disks get theirs by one command, which is the
instant. When the scratch file is full or too slow, QEMU gives the view up and the guest's write goes on, also
when nobody is there any more who could tidy up: `on-cbw-error` and `cbw-timeout` of `copy-before-write` in
https://www.qemu.org/docs/master/interop/qemu-qmp-ref.html.
"""

from __future__ import annotations

import asyncio
import os
import re
import struct
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any, Final

from dwcp_runtime.vms.errors import NotNowError
from dwcp_runtime.vms.protect.disk_identity import Layer
from dwcp_runtime.vms.protect.qemu_graph import (
    PREFIX,
    Graph,
    OwnNodes,
    device_path,
    graph,
    hindrance,
    releases,
)
from dwcp_runtime.vms.protect.qmp import Monitor, NotRunningError, QmpError

SLOWEST_WRITE_SECONDS: Final = 3
"""A write of the guest that waits longer for the scratch file goes on without it."""

GRANULARITY: Final = 1 << 16
"""Bytes that are noted as written to at once: QEMU's own choice for most disks, and libvirt's."""

CHANGES: Final = "changes"
"""The list of what was written since the last view, as this one shows it."""

_NO_LIMITS: Final = f"{PREFIX}no-limits"
"""QEMU's filter that does nothing but limit has to have a group with limits. This one has none."""

_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]{0,62}")
_PERIPHERAL: Final = re.compile(r"/machine/peripheral/([^/]+)")

_FLASH: Final = re.compile(r"/machine/[^/]+\.flash\d+")
"""The chips with UEFI and its variables."""

_WITH_BACKING: Final = frozenset({"qcow2", "qcow", "qed", "vmdk"})
"""The image formats that can have a backing file."""

_CLUSTER: Final = 512
_BLANK: Final = b"".join(
    part.ljust(_CLUSTER, b"\0")
    for part in (
        # One cluster that nobody wrote to. Its tables follow: https://www.qemu.org/docs/master/interop/qcow2.html.
        struct.pack(
            ">4sIQIIQIIQQIIQ", b"QFI\xfb", 2, 0, 0, 9, _CLUSTER, 0, 1, _CLUSTER, 2 * _CLUSTER, 1, 0, 0
        ),
        b"",
        struct.pack(">Q", 3 * _CLUSTER),
        struct.pack(">4H", 1, 1, 1, 1),
    )
)
"""An image in qcow2 without content: it can have a backing file, and a disk that is one is left alone."""


@dataclass(frozen=True, kw_only=True)
class QemuDisk:
    name: str
    device: str
    """The QOM path of the guest's device."""
    node: str
    size: int
    marks: frozenset[str]
    """Its dirty bitmaps that record and can be read."""
    read_only: bool
    encrypted: bool = False
    """Whether QEMU decrypts it for the guest."""
    layers: tuple[Layer, ...] = ()
    """Its filters and images, from top to bottom."""
    own: OwnNodes = field(default_factory=OwnNodes.new, compare=False)

    @property
    def shown(self) -> str:
        """The node that reads it as it was. Nobody writes to a read-only one."""
        return self.own.bottom if self.read_only else self.own.access


def disks(blocks: Sequence[Mapping[str, Any]]) -> tuple[QemuDisk, ...]:
    """From the answer to `query-block`, without removable media and flash chips."""
    found: list[QemuDisk] = []
    for block in blocks:
        facts, device = block.get("inserted"), block.get("qdev")
        if facts is None or device is None or block.get("removable") or _FLASH.fullmatch(device):
            continue
        found.append(
            QemuDisk(
                name=_name(block, device, taken=[each.name for each in found]),
                device=device_path(device),
                node=facts["node-name"],
                size=facts["image"]["virtual-size"],
                marks=frozenset(
                    each["name"]
                    for each in facts.get("dirty-bitmaps", ())
                    if "name" in each and each["recording"] and not each.get("inconsistent")
                ),
                read_only=facts["ro"],
                encrypted=facts.get("encrypted", False),
                layers=tuple(_layers(facts["image"])),
            )
        )
    return tuple(found)


def _layers(image: Mapping[str, Any] | None) -> Iterator[Layer]:
    """QEMU also reports the node below a filter as `backing-image`, although the guest writes to that node.
    The top image counts too, because a bitmap on a filter stays when the image below it is replaced."""
    is_backing = False
    while image is not None:
        path = image["filename"]
        yield Layer(source=f"{image['format']} {path}", path=path, is_backing=is_backing)
        is_backing = is_backing or image["format"] in _WITH_BACKING
        image = image.get("backing-image")


def variables(blocks: Sequence[Mapping[str, Any]]) -> str | None:
    """The node of the flash chip with the variables of UEFI, from the same answer. Its program is in one that
    nobody writes to, or in the same one."""
    chips = {
        each["qdev"]: each["inserted"]["node-name"]
        for each in blocks
        if _FLASH.fullmatch(each.get("qdev") or "") and "inserted" in each and not each["inserted"]["ro"]
    }
    return chips[max(chips)] if chips else None


def _name(block: Mapping[str, Any], device: str, *, taken: Iterable[str]) -> str:
    """The id of the device, else that of the drive, else a number."""
    peripheral = _PERIPHERAL.match(device)
    given = peripheral[1] if peripheral else device
    for name in (given, block.get("device", "")):
        if _NAME.fullmatch(name) and name not in taken:
            return name
    return next(name for number in range(1000) if (name := f"disk{number}") not in taken)


async def look(monitor: Monitor) -> Graph:
    return graph(
        await monitor.do("query-block"),
        await monitor.do("query-blockstats", {"query-nodes": True}),
        await monitor.do("query-jobs"),
    )


async def query(monitor: Monitor) -> tuple[QemuDisk, ...]:
    """NotNowError while others work with the disks."""
    if why := hindrance(await look(monitor)):
        raise NotNowError(why)
    return disks(await monitor.do("query-block"))


async def put_in(monitor: Monitor, disks: Sequence[QemuDisk], *, scratch_folder: Path) -> None:
    """All that the disks need, without any effect yet. NotNowError if others begin to work with them."""
    await _try(monitor, "object-add", {"qom-type": "throttle-group", "id": _NO_LIMITS})
    for disk in disks:
        own = disk.own
        await _add_blank(monitor, own, size=disk.size)
        await _add_passing(monitor, own.bottom, own, below=disk.node, read_only=disk.read_only)
        if not disk.read_only:
            await _add_passing(monitor, own.top, own, below=own.bottom)
            await _add_guard(monitor, own.guard, own, of=own.top)
            # It has no name: nothing is left behind when QEMU closes it.
            with tempfile.TemporaryFile(dir=scratch_folder) as scratch:
                os.truncate(scratch.fileno(), disk.size)
                await _add_file(monitor, own.scratch, scratch)
    found = await look(monitor)
    if why := hindrance(found):
        raise NotNowError(why)
    if any(found.attached.get(disk.device) != disk.node for disk in disks):
        raise NotNowError("another program has just changed the VM's disks")
    # From here on, what others put above a disk gets between it and our bottom, too.
    for disk in disks:
        if not disk.read_only:
            await monitor.do("qom-set", _drive(disk.device, disk.own.top))
            await _add(
                monitor,
                {
                    "driver": "copy-before-write",
                    "node-name": disk.own.filter,
                    "file": disk.own.bottom,
                    "target": disk.own.scratch,
                    "on-cbw-error": "break-snapshot",
                    "cbw-timeout": SLOWEST_WRITE_SECONDS,
                },
            )


async def begin(monitor: Monitor, disks: Sequence[QemuDisk]) -> None:
    """From now on what is overwritten is copied, on all of these disks."""
    tops = [_passing(disk.own.top, below=disk.own.filter) for disk in disks if not disk.read_only]
    if tops:
        await monitor.do("blockdev-reopen", {"options": tops})


async def open_access(monitor: Monitor, disks: Sequence[QemuDisk]) -> None:
    """Make the nodes that read the disks as they were when it began."""
    for disk in disks:
        if not disk.read_only:
            reader = {"driver": "snapshot-access", "node-name": disk.own.access, "file": disk.own.filter}
            await _add(monitor, reader)


async def list_changes(monitor: Monitor, disk: QemuDisk, since: str) -> bool:
    """Have the list of what was written since a mark beside the view, or tell that there is none. The mark
    itself isn't shown: QEMU would end if others removed its disk meanwhile."""
    if since not in disk.marks or (await look(monitor)).disk(disk.own.bottom) != disk.node:
        return False
    own = {"node": disk.own.bottom}
    await monitor.do(
        "block-dirty-bitmap-add", {**own, "name": CHANGES, "granularity": GRANULARITY, "disabled": True}
    )
    marked = {"node": disk.node, "name": since}
    await monitor.do("block-dirty-bitmap-merge", {**own, "target": CHANGES, "bitmaps": [marked]})
    return True


async def take_out(monitor: Monitor) -> None:
    """All that is ours, whether this run put it in or one that was killed. What can't go now, because others
    work with the disks, copies nothing any more and stays until the next time."""
    found = await look(monitor)
    for own in found.own():
        await _drop(monitor, found, own.access)
    filtered = [own for own in found.own() if own.filter in found.chain(own.top)]
    if filtered:
        tops = [_passing(own.top, below=own.bottom) for own in filtered]
        await _try(monitor, "blockdev-reopen", {"options": tops})
    for own in found.own():
        await _drop(monitor, found, own.filter, own.scratch)
    if releases(found):
        await _release(monitor, found)
        found = await look(monitor)
    for own in found.own():
        await _drop(monitor, found, own.hold)
        if not found.is_used(own.top):
            await _drop(monitor, found, own.guard, own.top)
            await _let_go(monitor, own)
            await _drop(monitor, found, own.bottom, own.blank)
    await _try(monitor, "object-del", {"id": _NO_LIMITS})
    await _close_files(monitor)


async def _release(monitor: Monitor, found: Graph) -> None:
    """Give the devices their disks back."""
    for each in releases(found):
        if each.own.hold not in found.below:
            if each.own.blank not in found.below:
                await _add_blank(monitor, each.own, size=0)
            # So nobody can begin a job or a snapshot between the look and the change.
            await _add_guard(monitor, each.own.hold, each.own, of=each.disk)
    for each in releases(await look(monitor)):
        await _try(monitor, "qom-set", _drive(each.device, each.disk))


async def _let_go(monitor: Monitor, own: OwnNodes) -> None:
    """QEMU never frees the node above a disk for which it refused a stream: `stream_start` in its
    block/stream.c. So that node gets an empty image in the place of the disk."""
    if own.top in (await look(monitor)).below:
        await _try(
            monitor, "blockdev-reopen", {"options": [_passing(own.top, below=own.blank, read_only=True)]}
        )


async def _add(monitor: Monitor, node: Mapping[str, Any]) -> None:
    await monitor.do("blockdev-add", node)


async def _add_file(monitor: Monitor, name: str, file: IO[bytes], *, read_only: bool = False) -> None:
    async with monitor.together() as one:
        given = await one.do("add-fd", {"opaque": PREFIX}, file=file.fileno())
        place = f"/dev/fdset/{given['fdset-id']}"
        await _add(one, {"driver": "file", "node-name": name, "filename": place, "read-only": read_only})


async def _add_blank(monitor: Monitor, own: OwnNodes, *, size: int) -> None:
    with tempfile.NamedTemporaryFile() as image:
        image.write(_BLANK)
        image.truncate(max(size, len(_BLANK)))
        with Path(image.name).open("rb") as file:
            await _add_file(monitor, own.blank, file, read_only=True)


async def _add_passing(
    monitor: Monitor, name: str, own: OwnNodes, *, below: str, read_only: bool = False
) -> None:
    """It begins above the empty image, and keeps the size of that. QEMU 10.0 ends where one is made above a
    disk with an I/O thread: `throttle_open` in its block/throttle.c follows the disk there too early."""
    await _add(monitor, _passing(name, below=own.blank, read_only=True))
    passing = _passing(name, below=below, read_only=read_only)
    await monitor.do("blockdev-reopen", {"options": [passing]})


async def _add_guard(monitor: Monitor, name: str, own: OwnNodes, *, of: str) -> None:
    guard = {"driver": "qcow2", "node-name": name, "file": own.blank, "backing": of, "read-only": True}
    await _add(monitor, guard)


def _passing(name: str, *, below: str, read_only: bool = False) -> dict[str, Any]:
    """A node that passes all on, also what the guest discards. It is a filter, so that others who name a disk
    by its drive reach what is below."""
    how = {"throttle-group": _NO_LIMITS, "discard": "unmap", "read-only": read_only}
    return {"driver": "throttle", "node-name": name, "file": below, **how}


def _drive(device: str, node: str) -> dict[str, str]:
    return {"path": device, "property": "drive", "value": node}


async def _drop(monitor: Monitor, found: Graph, *names: str) -> None:
    for name in names:
        if name in found.below:
            await _try(monitor, "blockdev-del", {"node-name": name})


async def _try(monitor: Monitor, command: str, arguments: Mapping[str, Any]) -> None:
    """QEMU refuses what others' work doesn't allow, and then it is left as it is."""
    try:
        await monitor.do(command, arguments)
    except NotRunningError:
        raise
    except QmpError:
        return


async def _close_files(monitor: Monitor) -> None:
    """Whoever closes a large file last waits for the file system. So that this isn't QEMU, whose guest would
    wait too, the files are opened here before."""
    with ExitStack() as held:
        for files in await monitor.do("query-fdsets"):
            for each in files["fds"]:
                if each.get("opaque") == PREFIX:
                    with suppress(OSError):
                        held.enter_context(Path(f"/proc/{monitor.process}/fd/{each['fd']}").open("rb"))
                    await monitor.do("remove-fd", {"fdset-id": files["fdset-id"], "fd": each["fd"]})
        await asyncio.to_thread(held.close)
