"""Lists the disks of a running QEMU, and inserts the block nodes that provide a point-in-time view of them.

A `copy-before-write` filter saves each block to a scratch file before the guest overwrites it. One QMP
command activates the filters of all disks, which makes the view consistent across disks. If a scratch file is
full or too slow, QEMU breaks the view and lets the guest's write proceed, even if this process is no longer
there to clean up. See `on-cbw-error` and `cbw-timeout` in
https://www.qemu.org/docs/master/interop/qemu-qmp-ref.html.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from dwcp_runtime.vms.errors import RetryableError
from dwcp_runtime.vms.protect import qemu_files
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
"""A guest write that waits longer for the scratch file proceeds without it, which breaks the view."""

GRANULARITY: Final = 1 << 16
"""The bytes per bit of a dirty bitmap. This is QEMU's default for most disks, and libvirt's."""

CHANGES_BITMAP: Final = "changes"
"""The name of the exported bitmap, which has the writes since the previous view."""

_UNLIMITED_THROTTLE_GROUP: Final = f"{PREFIX}no-limits"
"""QEMU's throttle filter is used as a pass-through node. It requires a group, and this one has no limits."""

_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]{0,62}")
_PERIPHERAL: Final = re.compile(r"/machine/peripheral/([^/]+)")

_FLASH: Final = re.compile(r"/machine/[^/]+\.flash\d+")
"""Matches the flash chips that hold the UEFI firmware and its variables."""

_WITH_BACKING: Final = frozenset({"qcow2", "qcow", "qed", "vmdk"})
"""The image formats that can have a backing file."""

_DECRYPTING_NODE: Final = re.compile(r'"driver": "luks"|"encrypt[."]')
"""Matches the options of a node that decrypts, in a file name that begins with `json:`."""

_CLUSTER: Final = 512
_BLANK_IMAGE: Final = b"".join(
    part.ljust(_CLUSTER, b"\0")
    for part in (
        # One unallocated cluster. The tables follow: https://www.qemu.org/docs/master/interop/qcow2.html.
        struct.pack(
            ">4sIQIIQIIQQIIQ", b"QFI\xfb", 2, 0, 0, 9, _CLUSTER, 0, 1, _CLUSTER, 2 * _CLUSTER, 1, 0, 0
        ),
        b"",
        struct.pack(">Q", 3 * _CLUSTER),
        struct.pack(">4H", 1, 1, 1, 1),
    )
)
"""An empty qcow2 image. A node with it can have a backing file, and QEMU protects a node that serves as
one.
"""


@dataclass(frozen=True, kw_only=True)
class QemuDisk:
    name: str
    device: str
    """The QOM path of the guest's device."""
    node: str
    size: int
    bitmaps: frozenset[str]
    """The names of the disk's dirty bitmaps that are recording and consistent."""
    read_only: bool
    encrypted: bool = False
    """True if the host decrypts the disk, or one of its backing images, for the guest."""
    layers: tuple[Layer, ...] = ()
    """Its filters and images, from top to bottom."""
    nodes: ViewNodes = field(default_factory=ViewNodes.new, compare=False)

    @property
    def export_node(self) -> str:
        """The node that reads the point-in-time content. A read-only disk needs no snapshot."""
        return self.nodes.bottom if self.read_only else self.nodes.access


def parse_disks(blocks: Sequence[Mapping[str, Any]]) -> tuple[QemuDisk, ...]:
    """Parse the response to `query-block`, omitting removable media and flash chips."""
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
                encrypted=_is_encrypted(inserted["image"]),
                layers=tuple(_layers(inserted["image"], read_only=inserted["ro"])),
            )
        )
    return tuple(result)


def _is_encrypted(image: Mapping[str, Any]) -> bool:
    """Return whether QEMU decrypts the image, or one below it.

    `encrypted` describes only one node. A node that serves as another's file, such as LUKS below a raw image,
    appears only in the file name.
    """
    name, backing = image["filename"], image.get("backing-image")
    if image.get("encrypted") or (name.startswith("json:") and _DECRYPTING_NODE.search(name)):
        return True
    return backing is not None and _is_encrypted(backing)


def _layers(image: Mapping[str, Any] | None, *, read_only: bool) -> Iterator[Layer]:
    """QEMU also reports the node below a filter as `backing-image`, although the guest writes to that node.

    The top image counts too, because a bitmap on a filter stays when the image below it is replaced. A
    read-only image is like a backing file: only other programs change it, so its bitmap stays empty.
    """
    is_backing = read_only
    while image is not None:
        path = image["filename"]
        yield Layer(source=f"{image['format']} {path}", path=path, is_backing=is_backing)
        is_backing = is_backing or image["format"] in _WITH_BACKING
        image = image.get("backing-image")


def nvram_node(blocks: Sequence[Mapping[str, Any]]) -> str | None:
    """Return the node of the flash chip that holds the UEFI variables, given the response to `query-block`.

    The firmware code is either in a read-only chip or in the same chip.
    """
    chips = {
        each["qdev"]: each["inserted"]["node-name"]
        for each in blocks
        if _FLASH.fullmatch(each.get("qdev") or "") and "inserted" in each and not each["inserted"]["ro"]
    }
    return chips[max(chips)] if chips else None


def _disk_name(block: Mapping[str, Any], device: str, *, taken: Iterable[str]) -> str:
    """Name a disk after its device ID, or failing that its drive ID, or failing that a number."""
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
    """Return the VM's disks. Raises RetryableError while another program is operating on them."""
    if reason := busy_reason(await query_graph(monitor)):
        raise RetryableError(reason)
    return parse_disks(await monitor.execute("query-block"))


async def insert_nodes(monitor: Monitor, disks: Sequence[QemuDisk], *, scratch_dir: Path) -> None:
    """Insert the block nodes for a view. They have no effect until `start_copy_before_write`.

    Raises:
        RetryableError: Another program has started to operate on the disks.
    """
    await _try_execute(monitor, "object-add", {"qom-type": "throttle-group", "id": _UNLIMITED_THROTTLE_GROUP})
    may_reuse = not _scratch_nodes(await query_graph(monitor))
    for disk in disks:
        nodes = disk.nodes
        await _add_blank(monitor, nodes, size=disk.size)
        await _add_passthrough(monitor, nodes.bottom, nodes, below=disk.node, read_only=disk.read_only)
        if not disk.read_only:
            await _add_passthrough(monitor, nodes.top, nodes, below=nodes.bottom)
            await _add_guard(monitor, nodes.guard, nodes, backing=nodes.top)
            await qemu_files.add_scratch(
                monitor,
                nodes.scratch,
                directory=scratch_dir,
                disk=disk.name,
                size=disk.size,
                may_reuse=may_reuse,
            )
    block_graph = await query_graph(monitor)
    if reason := busy_reason(block_graph):
        raise RetryableError(reason)
    if any(block_graph.attached.get(disk.device) != disk.node for disk in disks):
        raise RetryableError("another program has just changed the VM's disks")
    # From here on, a filter that another program puts above a disk also ends up below our bottom node.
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
                    # By default, a node drops the guest's discards.
                    "discard": "unmap",
                    "on-cbw-error": "break-snapshot",
                    "cbw-timeout": CBW_TIMEOUT_SECONDS,
                },
            )


async def start_copy_before_write(monitor: Monitor, disks: Sequence[QemuDisk]) -> None:
    """Activate the filters of all disks atomically. This is the view's point in time."""
    tops = [
        _passthrough_options(disk.nodes.top, below=disk.nodes.filter) for disk in disks if not disk.read_only
    ]
    if tops:
        await monitor.execute("blockdev-reopen", {"options": tops})


async def add_snapshot_access(monitor: Monitor, disks: Sequence[QemuDisk]) -> None:
    """Add the nodes that read the disks as they were when the filters were activated."""
    for disk in disks:
        if not disk.read_only:
            reader = {"driver": "snapshot-access", "node-name": disk.nodes.access, "file": disk.nodes.filter}
            await _add_node(monitor, reader)


async def copy_bitmap(monitor: Monitor, disk: QemuDisk, since: str) -> bool:
    """Copy the dirty bitmap `since` for the export. Return False if that bitmap is not usable.

    The original is not exported, because QEMU would crash if another program removed its disk meanwhile.
    """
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
    """Remove all of our block nodes, whether this run or a killed run inserted them.

    Nodes that cannot be removed while another program operates on the disks stop copying, and stay until the
    next run.
    """
    block_graph = await query_graph(monitor)
    for nodes in block_graph.view_nodes():
        await _delete_nodes(monitor, block_graph, nodes.access)
    filtered = [nodes for nodes in block_graph.view_nodes() if nodes.filter in block_graph.chain(nodes.top)]
    if filtered:
        tops = [_passthrough_options(nodes.top, below=nodes.bottom) for nodes in filtered]
        await _try_execute(monitor, "blockdev-reopen", {"options": tops})
    for nodes in block_graph.view_nodes():
        await _delete_nodes(monitor, block_graph, nodes.filter)
    await _free_scratch_space(monitor, block_graph)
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
    await _remove_descriptors(monitor)


def _scratch_nodes(block_graph: BlockGraph) -> list[str]:
    return [nodes.scratch for nodes in block_graph.view_nodes() if nodes.scratch in block_graph.below]


async def _free_scratch_space(monitor: Monitor, block_graph: BlockGraph) -> None:
    """Delete the scratch nodes. If QEMU keeps their files open, as for a paused guest, empty them first."""
    async with qemu_files.held_open(monitor):
        # A node has its own copy of the descriptor.
        await _remove_descriptors(monitor)
        keeps_files = bool(await qemu_files.own_descriptors(monitor))
        for name in _scratch_nodes(block_graph):
            if keeps_files:
                # QEMU refuses this while a filter still uses the node.
                await _try_execute(monitor, "block_resize", {"node-name": name, "size": 0})
            await _delete_nodes(monitor, block_graph, name)


async def _remove_descriptors(monitor: Monitor) -> None:
    for each in await qemu_files.own_descriptors(monitor):
        # If the guest has just been resumed, QEMU may have closed the descriptor by itself.
        await _try_execute(monitor, "remove-fd", {"fdset-id": each.fdset, "fd": each.number})


async def _reattach_disks(monitor: Monitor, block_graph: BlockGraph) -> None:
    """Attach the devices directly to their disks again."""
    for release in possible_releases(block_graph):
        if release.nodes.hold not in block_graph.below:
            if release.nodes.blank not in block_graph.below:
                await _add_blank(monitor, release.nodes, size=0)
            # This keeps other programs from starting a job or a snapshot between the check and the change.
            await _add_guard(monitor, release.nodes.hold, release.nodes, backing=release.disk)
    for release in possible_releases(await query_graph(monitor)):
        await _try_execute(monitor, "qom-set", _drive_property(release.device, release.disk))


async def _detach_top(monitor: Monitor, nodes: ViewNodes) -> None:
    """Point the top node at the empty image instead of the disk.

    QEMU never frees the node above a disk for which it has refused a stream job: see `stream_start` in its
    block/stream.c.
    """
    if nodes.top in (await query_graph(monitor)).below:
        await _try_execute(
            monitor,
            "blockdev-reopen",
            {"options": [_passthrough_options(nodes.top, below=nodes.blank, read_only=True)]},
        )


async def _add_node(monitor: Monitor, node: Mapping[str, Any]) -> None:
    await monitor.execute("blockdev-add", node)


async def _add_blank(monitor: Monitor, nodes: ViewNodes, *, size: int) -> None:
    await qemu_files.add_read_only(monitor, nodes.blank, _BLANK_IMAGE, size=size)


async def _add_passthrough(
    monitor: Monitor, name: str, nodes: ViewNodes, *, below: str, read_only: bool = False
) -> None:
    """Create a pass-through node above the empty image, and then move it above `below`.

    The node keeps the size of the empty image. QEMU 10.0 crashes if the node is created directly above a disk
    with an I/O thread, because `throttle_open` in its block/throttle.c switches to that thread too early.
    """
    await _add_node(monitor, _passthrough_options(name, below=nodes.blank, read_only=True))
    options = _passthrough_options(name, below=below, read_only=read_only)
    await monitor.execute("blockdev-reopen", {"options": [options]})


async def _add_guard(monitor: Monitor, name: str, nodes: ViewNodes, *, backing: str) -> None:
    guard = {"driver": "qcow2", "node-name": name, "file": nodes.blank, "backing": backing, "read-only": True}
    await _add_node(monitor, guard)


def _passthrough_options(name: str, *, below: str, read_only: bool = False) -> dict[str, Any]:
    """Return the options of a node that passes all requests through, including discards.

    The node is a filter, so other programs that address a disk by its drive reach the node below it.
    """
    options = {"throttle-group": _UNLIMITED_THROTTLE_GROUP, "discard": "unmap", "read-only": read_only}
    return {"driver": "throttle", "node-name": name, "file": below, **options}


def _drive_property(device: str, node: str) -> dict[str, str]:
    return {"path": device, "property": "drive", "value": node}


async def _delete_nodes(monitor: Monitor, block_graph: BlockGraph, *names: str) -> None:
    for name in names:
        if name in block_graph.below:
            await _try_execute(monitor, "blockdev-del", {"node-name": name})


async def _try_execute(monitor: Monitor, command: str, arguments: Mapping[str, Any]) -> None:
    """Run a command and ignore a refusal. QEMU refuses changes that conflict with other programs' jobs."""
    try:
        await monitor.execute(command, arguments)
    except NotRunningError:
        raise
    except QmpError:
        return
