"""The control groups of a run, under a name of its own, so that they can be found and removed."""

from __future__ import annotations

from pathlib import Path

from tests.harness.wait import wait_until

ROOT = Path("/sys/fs/cgroup")


def hierarchies(root: Path = ROOT) -> list[Path]:
    """Where groups are made: one folder with version 2, one for each controller with version 1."""
    if (root / "cgroup.controllers").exists():
        return [root]
    return sorted(
        directory
        for directory in root.glob("*/")
        if not directory.is_symlink() and (directory / "cgroup.procs").exists()
    )


def create(name: str, root: Path = ROOT) -> None:
    """Make the group `name`, such as `run/node-1`, with every controller that there is."""
    for hierarchy in hierarchies(root):
        directory = hierarchy
        for part in Path(name).parts:
            _delegate_controllers(directory)
            directory /= part
            directory.mkdir(exist_ok=True)


def remove(name: str, root: Path = ROOT, *, seconds: float = 20) -> None:
    """Remove the group and all below it, once their processes are gone."""
    wait_until(f"control group {name} is empty", lambda: _try_remove(name, root), seconds=seconds)


def names(prefix: str, root: Path = ROOT) -> set[str]:
    return {directory.name for hierarchy in hierarchies(root) for directory in hierarchy.glob(f"{prefix}*/")}


def _delegate_controllers(directory: Path) -> None:
    """With version 2, groups have the controllers that the one above passes on."""
    subtree_control = directory / "cgroup.subtree_control"
    if not subtree_control.exists():
        return
    for controller in (directory / "cgroup.controllers").read_text().split():
        try:
            subtree_control.write_text(f"+{controller}")
        except OSError:
            # One that is in use elsewhere; the kubelet names it if it needs it.
            continue


def _try_remove(name: str, root: Path) -> bool:
    for hierarchy in hierarchies(root):
        top = hierarchy / name
        # The kernel's own files in a group go with its folder.
        for directory in [*sorted(top.rglob("*/"), reverse=True), top]:
            try:
                directory.rmdir()
            except FileNotFoundError:
                continue
            except OSError:
                return False
    return True
