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

from dwcp_runtime.vms.errors import RetryableError
from dwcp_runtime.vms.protect.disk_identity import Layer
from dwcp_runtime.vms.protect.qemu_graph import (
    PREFIX,
    BlockGraph,
    ViewNodes,
    busy_reason,
    device_path,
    parse_graph,
    possible_releases,
)
from dwcp_runtime.vms.protect.qmp import Monitor, NotRunningError, QmpError

CBW_TIMEOUT_SECONDS: Final = 3
"""A write of the guest that waits longer for the scratch file goes on without it."""

GRANULARITY: Final = 1 << 16
"""Bytes that are noted as written to at once: QEMU's own choice for most disks, and libvirt's."""

CHANGES_BITMAP: Final = "changes"
"""The list of what was written since the last view, as this one shows it."""

_UNLIMITED_THROTTLE_GROUP: Final = f"{PREFIX}no-limits"
"""QEMU's filter that does nothing but limit has to have a group with limits. This one has none."""

_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]{0,62}")
_PERIPHERAL: Final = re.compile(r"/machine/peripheral/([^/]+)")

_FLASH: Final = re.compile(r"/machine/[^/]+\.flash\d+")
"""The chips with UEFI and its variables."""

_WITH_BACKING: Final = frozenset({"qcow2", "qcow", "qed", "vmdk"})
"""The image formats that can have a backing file."""

_CLUSTER: Final = 512
_BLANK_IMAGE: Final = b"".join(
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
    bitmaps: frozenset[str]
    """Its dirty bitmaps that record and can be read."""
    read_only: bool
    encrypted: bool = False
    """Whether QEMU decrypts it for the guest."""
    layers: tuple[Layer, ...] = ()
    """Its filters and images, from top to bottom."""
    nodes: ViewNodes = field(default_factory=ViewNodes.new, compare=False)

    @property
    def export_node(self) -> str:
        """The node that reads it as it was. Nobody writes to a read-only one."""
        return self.nodes.bottom if self.read_only else self.nodes.access


def parse_disks(blocks: Sequence[Mapping[str, Any]]) -> tuple[QemuDisk, ...]:
    """From the answer to `query-block`, without removable media and flash chips."""
    result: list[QemuDisk] = []
    for block in blocks:
        inserted, device = block.get("inserted"), block.get("qdev")
        if inserted is None or device is None or block.get("removable") or _FLASH.fullmatch(device):
            continue
        result.append(
            QemuDisk(
                name=_disk_name(block, device, taken=[each.name for each in result]),
                device=device_path(device),
                node=inserted["node-name"],
                size=inserted["image"]["virtual-size"],
                bitmaps=frozenset(
                    each["name"]
                    for each in inserted.get("dirty-bitmaps", ())
                    if "name" in each and each["recording"] and not each.get("inconsistent")
                ),
                read_only=inserted["ro"],
                encrypted=inserted.get("encrypted", False),
                layers=tuple(_layers(inserted["image"])),
            )
        )
    return tuple(result)


def _layers(image: Mapping[str, Any] | None) -> Iterator[Layer]:
    """QEMU also reports the node below a filter as `backing-image`, although the guest writes to that node.
    The top image counts too, because a bitmap on a filter stays when the image below it is replaced."""
    is_backing = False
    while image is not None:
        path = image["filename"]
        yield Layer(source=f"{image['format']} {path}", path=path, is_backing=is_backing)
        is_backing = is_backing or image["format"] in _WITH_BACKING
        image = image.get("backing-image")


def nvram_node(blocks: Sequence[Mapping[str, Any]]) -> str | None:
    """The node of the flash chip with the variables of UEFI, from the same answer. Its program is in one that
    nobody writes to, or in the same one."""
    chips = {
        each["qdev"]: each["inserted"]["node-name"]
        for each in blocks
        if _FLASH.fullmatch(each.get("qdev") or "") and "inserted" in each and not each["inserted"]["ro"]
    }
    return chips[max(chips)] if chips else None


def _disk_name(block: Mapping[str, Any], device: str, *, taken: Iterable[str]) -> str:
    """The id of the device, else that of the drive, else a number."""
    peripheral = _PERIPHERAL.match(device)
    device_id = peripheral[1] if peripheral else device
    for name in (device_id, block.get("device", "")):
        if _NAME.fullmatch(name) and name not in taken:
            return name
    return next(name for number in range(1000) if (name := f"disk{number}") not in taken)


async def query_graph(monitor: Monitor) -> BlockGraph:
    return parse_graph(
        await monitor.execute("query-block"),
        await monitor.execute("query-blockstats", {"query-nodes": True}),
        await monitor.execute("query-jobs"),
    )


async def query_disks(monitor: Monitor) -> tuple[QemuDisk, ...]:
    """NotNowError while others work with the disks."""
    if reason := busy_reason(await query_graph(monitor)):
        raise RetryableError(reason)
    return parse_disks(await monitor.execute("query-block"))


async def insert_nodes(monitor: Monitor, disks: Sequence[QemuDisk], *, scratch_dir: Path) -> None:
    """All that the disks need, without any effect yet. NotNowError if others begin to work with them."""
    await _try_execute(monitor, "object-add", {"qom-type": "throttle-group", "id": _UNLIMITED_THROTTLE_GROUP})
    for disk in disks:
        nodes = disk.nodes
        await _add_blank(monitor, nodes, size=disk.size)
        await _add_passthrough(monitor, nodes.bottom, nodes, below=disk.node, read_only=disk.read_only)
        if not disk.read_only:
            await _add_passthrough(monitor, nodes.top, nodes, below=nodes.bottom)
            await _add_guard(monitor, nodes.guard, nodes, backing=nodes.top)
            # It has no name: nothing is left behind when QEMU closes it.
            with tempfile.TemporaryFile(dir=scratch_dir) as scratch:
                os.truncate(scratch.fileno(), disk.size)
                await _add_file(monitor, nodes.scratch, scratch)
    block_graph = await query_graph(monitor)
    if reason := busy_reason(block_graph):
        raise RetryableError(reason)
    if any(block_graph.attached.get(disk.device) != disk.node for disk in disks):
        raise RetryableError("another program has just changed the VM's disks")
    # From here on, what others put above a disk gets between it and our bottom, too.
    for disk in disks:
        if not disk.read_only:
            await monitor.execute("qom-set", _drive_property(disk.device, disk.nodes.top))
            await _add_node(
                monitor,
                {
                    "driver": "copy-before-write",
                    "node-name": disk.nodes.filter,
                    "file": disk.nodes.bottom,
                    "target": disk.nodes.scratch,
                    "on-cbw-error": "break-snapshot",
                    "cbw-timeout": CBW_TIMEOUT_SECONDS,
                },
            )


async def start_copy_before_write(monitor: Monitor, disks: Sequence[QemuDisk]) -> None:
    """From now on what is overwritten is copied, on all of these disks."""
    tops = [
        _passthrough_options(disk.nodes.top, below=disk.nodes.filter) for disk in disks if not disk.read_only
    ]
    if tops:
        await monitor.execute("blockdev-reopen", {"options": tops})


async def add_snapshot_access(monitor: Monitor, disks: Sequence[QemuDisk]) -> None:
    """Make the nodes that read the disks as they were when it began."""
    for disk in disks:
        if not disk.read_only:
            reader = {"driver": "snapshot-access", "node-name": disk.nodes.access, "file": disk.nodes.filter}
            await _add_node(monitor, reader)


async def copy_bitmap(monitor: Monitor, disk: QemuDisk, since: str) -> bool:
    """Have the list of what was written since a mark beside the view, or tell that there is none. The mark
    itself isn't shown: QEMU would end if others removed its disk meanwhile."""
    if since not in disk.bitmaps or (await query_graph(monitor)).disk_below(disk.nodes.bottom) != disk.node:
        return False
    bottom = {"node": disk.nodes.bottom}
    await monitor.execute(
        "block-dirty-bitmap-add",
        {**bottom, "name": CHANGES_BITMAP, "granularity": GRANULARITY, "disabled": True},
    )
    source_bitmap = {"node": disk.node, "name": since}
    await monitor.execute(
        "block-dirty-bitmap-merge", {**bottom, "target": CHANGES_BITMAP, "bitmaps": [source_bitmap]}
    )
    return True


async def remove_nodes(monitor: Monitor) -> None:
    """All that is ours, whether this run put it in or one that was killed. What can't go now, because others
    work with the disks, copies nothing any more and stays until the next time."""
    block_graph = await query_graph(monitor)
    for nodes in block_graph.view_nodes():
        await _delete_nodes(monitor, block_graph, nodes.access)
    filtered = [nodes for nodes in block_graph.view_nodes() if nodes.filter in block_graph.chain(nodes.top)]
    if filtered:
        tops = [_passthrough_options(nodes.top, below=nodes.bottom) for nodes in filtered]
        await _try_execute(monitor, "blockdev-reopen", {"options": tops})
    for nodes in block_graph.view_nodes():
        await _delete_nodes(monitor, block_graph, nodes.filter, nodes.scratch)
    if possible_releases(block_graph):
        await _reattach_disks(monitor, block_graph)
        block_graph = await query_graph(monitor)
    for nodes in block_graph.view_nodes():
        await _delete_nodes(monitor, block_graph, nodes.hold)
        if not block_graph.is_used(nodes.top):
            await _delete_nodes(monitor, block_graph, nodes.guard, nodes.top)
            await _detach_top(monitor, nodes)
            await _delete_nodes(monitor, block_graph, nodes.bottom, nodes.blank)
    await _try_execute(monitor, "object-del", {"id": _UNLIMITED_THROTTLE_GROUP})
    await _close_files(monitor)


async def _reattach_disks(monitor: Monitor, block_graph: BlockGraph) -> None:
    """Give the devices their disks back."""
    for release in possible_releases(block_graph):
        if release.nodes.hold not in block_graph.below:
            if release.nodes.blank not in block_graph.below:
                await _add_blank(monitor, release.nodes, size=0)
            # So nobody can begin a job or a snapshot between the look and the change.
            await _add_guard(monitor, release.nodes.hold, release.nodes, backing=release.disk)
    for release in possible_releases(await query_graph(monitor)):
        await _try_execute(monitor, "qom-set", _drive_property(release.device, release.disk))


async def _detach_top(monitor: Monitor, nodes: ViewNodes) -> None:
    """QEMU never frees the node above a disk for which it refused a stream: `stream_start` in its
    block/stream.c. So that node gets an empty image in the place of the disk."""
    if nodes.top in (await query_graph(monitor)).below:
        await _try_execute(
            monitor,
            "blockdev-reopen",
            {"options": [_passthrough_options(nodes.top, below=nodes.blank, read_only=True)]},
        )


async def _add_node(monitor: Monitor, node: Mapping[str, Any]) -> None:
    await monitor.execute("blockdev-add", node)


async def _add_file(monitor: Monitor, name: str, file: IO[bytes], *, read_only: bool = False) -> None:
    async with monitor.session() as session:
        fdset = await session.execute("add-fd", {"opaque": PREFIX}, file=file.fileno())
        path = f"/dev/fdset/{fdset['fdset-id']}"
        await _add_node(
            session, {"driver": "file", "node-name": name, "filename": path, "read-only": read_only}
        )


async def _add_blank(monitor: Monitor, nodes: ViewNodes, *, size: int) -> None:
    with tempfile.NamedTemporaryFile() as image:
        image.write(_BLANK_IMAGE)
        image.truncate(max(size, len(_BLANK_IMAGE)))
        with Path(image.name).open("rb") as file:
            await _add_file(monitor, nodes.blank, file, read_only=True)


async def _add_passthrough(
    monitor: Monitor, name: str, nodes: ViewNodes, *, below: str, read_only: bool = False
) -> None:
    """It begins above the empty image, and keeps the size of that. QEMU 10.0 ends where one is made above a
    disk with an I/O thread: `throttle_open` in its block/throttle.c follows the disk there too early."""
    await _add_node(monitor, _passthrough_options(name, below=nodes.blank, read_only=True))
    options = _passthrough_options(name, below=below, read_only=read_only)
    await monitor.execute("blockdev-reopen", {"options": [options]})


async def _add_guard(monitor: Monitor, name: str, nodes: ViewNodes, *, backing: str) -> None:
    guard = {"driver": "qcow2", "node-name": name, "file": nodes.blank, "backing": backing, "read-only": True}
    await _add_node(monitor, guard)


def _passthrough_options(name: str, *, below: str, read_only: bool = False) -> dict[str, Any]:
    """A node that passes all on, also what the guest discards. It is a filter, so that others who name a disk
    by its drive reach what is below."""
    options = {"throttle-group": _UNLIMITED_THROTTLE_GROUP, "discard": "unmap", "read-only": read_only}
    return {"driver": "throttle", "node-name": name, "file": below, **options}


def _drive_property(device: str, node: str) -> dict[str, str]:
    return {"path": device, "property": "drive", "value": node}


async def _delete_nodes(monitor: Monitor, block_graph: BlockGraph, *names: str) -> None:
    for name in names:
        if name in block_graph.below:
            await _try_execute(monitor, "blockdev-del", {"node-name": name})


async def _try_execute(monitor: Monitor, command: str, arguments: Mapping[str, Any]) -> None:
    """QEMU refuses what others' work doesn't allow, and then it is left as it is."""
    try:
        await monitor.execute(command, arguments)
    except NotRunningError:
        raise
    except QmpError:
        return


async def _close_files(monitor: Monitor) -> None:
    """Whoever closes a large file last waits for the file system. So that this isn't QEMU, whose guest would
    wait too, the files are opened here before."""
    with ExitStack() as stack:
        for fdset in await monitor.execute("query-fdsets"):
            for entry in fdset["fds"]:
                if entry.get("opaque") == PREFIX:
                    with suppress(OSError):
                        stack.enter_context(Path(f"/proc/{monitor.pid}/fd/{entry['fd']}").open("rb"))
                    await monitor.execute("remove-fd", {"fdset-id": fdset["fdset-id"], "fd": entry["fd"]})
        await asyncio.to_thread(stack.close)
