"""The control groups of a run, under a name of its own, so that they can be found and removed."""

from __future__ import annotations

from pathlib import Path

from tests.harness.wait import until

ROOT = Path("/sys/fs/cgroup")


def hierarchies(root: Path = ROOT) -> list[Path]:
    """Where groups are made: one folder with version 2, one for each controller with version 1."""
    if (root / "cgroup.controllers").exists():
        return [root]
    return sorted(
        folder for folder in root.glob("*/") if not folder.is_symlink() and (folder / "cgroup.procs").exists()
    )


def make(name: str, root: Path = ROOT) -> None:
    """Make the group `name`, such as `run/node-1`, with every controller that there is."""
    for hierarchy in hierarchies(root):
        folder = hierarchy
        for part in Path(name).parts:
            _pass_on_controllers(folder)
            folder /= part
            folder.mkdir(exist_ok=True)


def remove(name: str, root: Path = ROOT, *, seconds: float = 20) -> None:
    """Remove the group and all below it, once their processes are gone."""
    until(f"control group {name} is empty", lambda: _removed(name, root), seconds=seconds)


def names(prefix: str, root: Path = ROOT) -> set[str]:
    return {folder.name for hierarchy in hierarchies(root) for folder in hierarchy.glob(f"{prefix}*/")}


def _pass_on_controllers(folder: Path) -> None:
    """With version 2, groups have the controllers that the one above passes on."""
    switch = folder / "cgroup.subtree_control"
    if not switch.exists():
        return
    for controller in (folder / "cgroup.controllers").read_text().split():
        try:
            switch.write_text(f"+{controller}")
        except OSError:
            # One that is in use elsewhere; the kubelet names it if it needs it.
            continue


def _removed(name: str, root: Path) -> bool:
    for hierarchy in hierarchies(root):
        top = hierarchy / name
        # The kernel's own files in a group go with its folder.
        for folder in [*sorted(top.rglob("*/"), reverse=True), top]:
            try:
                folder.rmdir()
            except FileNotFoundError:
                continue
            except OSError:
                return False
    return True
