"""What stands between the devices of a running QEMU and their disks: what is ours, and what others work with.
Pure.

Others may put a filter above a disk at any time, and QEMU takes it out when their job ends. So ours stand
between nodes of their own, and only those are ever changed.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from blake3 import blake3

PREFIX: Final = "dwcp-"

_ROLES: Final = ("top", "filter", "bottom", "scratch", "access", "guard", "hold", "blank")

_OWN_NODE_NAME: Final = re.compile(rf"{PREFIX}({'|'.join(_ROLES)})-([0-9a-f]{{16}})")

_CBW_DRIVER: Final = "copy-before-write"
"""The driver by which a program reads a disk as it was."""

_FINISHED_JOB_STATES: Final = frozenset({"concluded", "null"})
"""States of a job that has left the disks."""


@dataclass(frozen=True, kw_only=True)
class ViewNodes:
    """What belongs to one disk for as long as there is a view."""

    top: str
    """What the device uses. It passes all on to the filter or to the bottom, for all disks at once."""
    filter: str
    """Copies what is overwritten."""
    bottom: str
    """Passes all on to the disk. The filter keeps notes in the node below itself, and older versions of QEMU
    end if that goes first."""
    scratch: str
    access: str
    """Reads the disk as it was."""
    guard: str
    """Has the top as its backing file: so QEMU refuses snapshots of it, which would name ours as their own
    backing file."""
    hold: str
    """Does the same to the disk, while its device is handed from one node to the other."""
    blank: str
    """The empty image of both."""

    @classmethod
    def from_key(cls, key: str) -> ViewNodes:
        return cls(**{role: f"{PREFIX}{role}-{key}" for role in _ROLES})

    @classmethod
    def new(cls) -> ViewNodes:
        return cls.from_key(_with_checksum(secrets.token_hex(6)))


def _with_checksum(token: str) -> str:
    """The number, and what shows that it is one of ours: a name alone can be anybody's."""
    return token + blake3(f"{PREFIX}{token}".encode()).hexdigest(2)


@dataclass(frozen=True, kw_only=True)
class BlockGraph:
    below: Mapping[str, str | None]
    """All nodes, each with the one that has its data."""
    attached: Mapping[str, str]
    """What each device uses, by its path. Filters that QEMU hides are left out."""
    jobs: Sequence[str] = ()
    """Those of others that aren't over, in words."""
    views: Sequence[str] = ()
    """Nodes by which others read what a device uses as it was."""

    def chain(self, name: str) -> Iterator[str]:
        """This node, and what is below it in turn."""
        node: str | None = name
        while node is not None:
            yield node
            node = self.below.get(node)

    def view_nodes(self) -> tuple[ViewNodes, ...]:
        """Of this run, or of one that was killed. Not all of the nodes need to be there."""
        keys = {key for name in self.below if (key := _own_key(name))}
        return tuple(ViewNodes.from_key(key) for key in sorted(keys))

    def disk_below(self, node: str) -> str | None:
        """The first node below one of ours that isn't."""
        return next((name for name in self.chain(node) if not _own_key(name)), None)

    def is_used(self, name: str) -> bool:
        """Whether a device or a node uses it, as far as can be seen."""
        return name in self.attached.values() or name in self.below.values()


def _own_key(name: str) -> str | None:
    match = _OWN_NODE_NAME.fullmatch(name)
    return match[2] if match and match[2] == _with_checksum(match[2][:12]) else None


@dataclass(frozen=True, kw_only=True)
class Release:
    """A device that can have its disk back."""

    device: str
    nodes: ViewNodes
    disk: str


def parse_graph(
    blocks: Sequence[Mapping[str, Any]], stats: Sequence[Mapping[str, Any]], jobs: Sequence[Mapping[str, Any]]
) -> BlockGraph:
    """From the answers to `query-block`, `query-blockstats` with nodes, and `query-jobs`.

    `query-named-block-nodes` would tell more, and ends QEMU (7.2 and 10.0) while a stream is over that nobody
    has dismissed: `bdrv_refresh_filename` in its block.c.
    """
    used = {
        device_path(each["qdev"]): each["inserted"]
        for each in blocks
        if each.get("qdev") and "node-name" in each.get("inserted", {})
    }
    return BlockGraph(
        below={each["node-name"]: each.get("parent", {}).get("node-name") for each in stats},
        attached={device: inserted["node-name"] for device, inserted in used.items()},
        jobs=[
            f"{each['type']} job {each['id']}" for each in jobs if each["status"] not in _FINISHED_JOB_STATES
        ],
        views=[inserted["node-name"] for inserted in used.values() if inserted["drv"] == _CBW_DRIVER],
    )


def device_path(qdev: str) -> str:
    return qdev if qdev.startswith("/") else f"/machine/peripheral/{qdev}"


def busy_reason(graph: BlockGraph) -> str | None:
    """Why nothing may be put in now: others work with the disks, or ours is still there because they did."""
    if graph.jobs:
        return f"another program is running a job on the VM's disks: {', '.join(graph.jobs)}"
    if graph.views:
        return f"another program is reading a snapshot of the VM's disks through block node {graph.views[0]}"
    for attached in graph.attached.values():
        if graph.disk_below(attached) != attached:
            return f"QEMU has not released a block node of the previous sync: {attached}"
    return None


def possible_releases(graph: BlockGraph) -> tuple[Release, ...]:
    """The devices that can have their disks back now. While others work, a filter of theirs may be between,
    and what is written would miss it."""
    if graph.jobs:
        return ()
    nodes_by_top = {each.top: each for each in graph.view_nodes()}
    return tuple(
        Release(device=device, nodes=nodes_by_top[top], disk=disk)
        for device, top in graph.attached.items()
        if top in nodes_by_top and top not in graph.below.values() and (disk := graph.disk_below(top))
    )
