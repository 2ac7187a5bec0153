"""Compare the installation with the versions that the repository pins."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final
lazy from importlib import metadata

from charts_py.contract.distributions import REINSTALL, WRITE_LOCK
from charts_py.contract.finding import Finding, synth_warning
from charts_py.contract.program.user_error import UserError
from charts_py.contract.program.wording import pluralize
from charts_py.contract.version import commit_record
from charts_py.inputs.documents import parse_objects
from charts_py.inputs.git import read_file
from charts_py.inputs.requirements import CONSTRAINTS, REQUIREMENTS, locked_versions, pinned_commit
from charts_py.output.index import is_index
from charts_py.output.write_plan import WritePlan

_GENERATING_PACKAGES: Final = ("cdk8s", "cdk8s-plus-35", "constructs", "jsii", "pyyaml")


def commit_mismatch(root: Path) -> str | None:
    """Return a message if the repository pins another NovaCron commit than the running one."""
    pinned = pinned_commit(root)
    if pinned is None:
        return None
    installed = (commit_record() or "").partition(" ")[0]
    if installed.startswith(pinned):
        return None
    return (
        f"{REQUIREMENTS} pins NovaCron {pinned[:12]}, but {installed[:12] or 'an unknown commit'} is "
        f"installed. In the fleet's directory, run: {REINSTALL}"
    )


def pin_warnings(root: Path) -> list[Finding]:
    """Return at most one warning, because one reinstallation fixes every difference."""
    if mismatch := commit_mismatch(root):
        return [synth_warning(mismatch)]
    locked = locked_versions(root)
    if not locked:
        return []
    for name in _GENERATING_PACKAGES:
        installed = next(iter(metadata.distributions(name=name)), None)
        if installed is None:
            continue
        if name not in locked:
            problem = f"{CONSTRAINTS} does not lock {name}, which affects the manifests. Run: {WRITE_LOCK}"
            return [synth_warning(problem)]
        if locked[name] != installed.version:
            problem = (
                f"{CONSTRAINTS} locks {name} {locked[name]}, but {installed.version} is installed. In the "
                f"fleet's directory, run: {REINSTALL}"
            )
            return [synth_warning(problem)]
    return []


class PinMismatchError(UserError):
    """Its message already says that the installed commit is not the pinned one."""


def refuse_deletions_by_another_commit(root: Path, plans: Iterable[WritePlan]) -> None:
    """Raise an error instead of deleting manifests that the pinned commit might still generate."""
    mismatch = commit_mismatch(root)
    if mismatch and (deleted := list(_deleted_manifests(root, plans))):
        raise PinMismatchError(
            f"{mismatch}\nThis run would delete {pluralize(len(deleted), 'manifest')}, such as {deleted[0]}, "
            "so nothing was changed. To use the installed commit anyway, run: novacron synth --ignore-pin"
        )


def _deleted_manifests(root: Path, plans: Iterable[WritePlan]) -> Iterator[str]:
    for plan in plans:
        yield from (f"{plan.output_dir}/{path}" for path in plan.delete if not is_index(path))

        # A file in `argocd/` can hold several objects.
        for path, content in plan.update.items():
            if path.endswith(".yaml"):
                before = parse_objects(read_file(root / plan.output_dir / path)) or {}
                after = parse_objects(content) or {}
                yield from (f"{each} in {plan.output_dir}/{path}" for each in before if each not in after)
