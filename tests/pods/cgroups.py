"""Create the cgroups of a run under a unique name, so that they can be found and removed afterwards."""

from __future__ import annotations

from pathlib import Path

from tests.harness.wait import wait_until

ROOT = Path("/sys/fs/cgroup")


def hierarchies(root: Path = ROOT) -> list[Path]:
    """Return the roots of the cgroup hierarchies: a single one for cgroup v2, one per controller for v1."""
    if (root / "cgroup.controllers").exists():
        return [root]
    return sorted(
        directory
        for directory in root.glob("*/")
        if not directory.is_symlink() and (directory / "cgroup.procs").exists()
    )


def create(name: str, root: Path = ROOT) -> None:
    """Create the cgroup `name`, such as `run/node-1`, with all available controllers."""
    for hierarchy in hierarchies(root):
        directory = hierarchy
        for part in Path(name).parts:
            _delegate_controllers(directory)
            directory /= part
            directory.mkdir(exist_ok=True)


def multiply_cpu_weight(name: str, factor: int, root: Path = ROOT) -> None:
    """Give the cgroup a larger share of the CPU time for which it competes with other processes."""
    for hierarchy in hierarchies(root):
        for setting in (hierarchy / name / "cpu.shares", hierarchy / name / "cpu.weight"):
            if setting.exists():
                setting.write_text(str(factor * int(setting.read_text())))


def remove(name: str, root: Path = ROOT, *, seconds: float = 20) -> None:
    """Remove the cgroup and its descendants, waiting until their processes have exited."""
    wait_until(f"control group {name} is empty", lambda: _try_remove(name, root), seconds=seconds)


def names(prefix: str, root: Path = ROOT) -> set[str]:
    return {directory.name for hierarchy in hierarchies(root) for directory in hierarchy.glob(f"{prefix}*/")}


def _delegate_controllers(directory: Path) -> None:
    """Enable all controllers for the children.

    In cgroup v2, a group has only those that its parent enables.
    """
    subtree_control = directory / "cgroup.subtree_control"
    if not subtree_control.exists():
        return
    for controller in (directory / "cgroup.controllers").read_text().split():
        try:
            subtree_control.write_text(f"+{controller}")
        except OSError:
            # The controller is in use elsewhere. The kubelet reports an error if it needs the controller.
            continue


def _try_remove(name: str, root: Path) -> bool:
    for hierarchy in hierarchies(root):
        top = hierarchy / name
        # The kernel removes a cgroup's control files together with its directory.
        for directory in [*sorted(top.rglob("*/"), reverse=True), top]:
            try:
                directory.rmdir()
            except FileNotFoundError:
                continue
            except OSError:
                return False
    return True
