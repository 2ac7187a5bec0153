"""Find the position of a setting in a fleet file."""

from __future__ import annotations

from charts_py.inputs.positions import Entry, KeyPath, Mark, Node

__all__ = ["Entry", "KeyPath", "Mark", "Node", "locate_setting"]


def locate_setting(root: Node, region: int, setting: KeyPath) -> tuple[KeyPath, Mark]:
    """Return a region setting's path and position: in the region if set there, otherwise in `defaults`.

    For a setting that is not written anywhere, the position is that of the key that would contain it.

    Args:
        root: The root node of the fleet file.
        region: The region's index in `regions`.
        setting: The path within the region. The empty path selects the region's entry.
    """
    region_path, defaults_path = ("regions", region, *setting), ("defaults", *setting)
    path = (
        defaults_path
        if setting and root.find(region_path) is None and root.find(defaults_path) is not None
        else region_path
    )
    return path, root.mark_of(path)
