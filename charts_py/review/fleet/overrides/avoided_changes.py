"""Find the changes that an override has kept from its region, and that the working tree still has."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

from charts_py.inputs.documents import parse_objects
from charts_py.inputs.git import existing_commits, git_paths, read_at_commit, read_file
from charts_py.review.change import Change, changes
from charts_py.review.fleet.overrides.history import adding_commit


def remaining_changes(root: Path, base: str, directory: str, override: str) -> list[str]:
    """Describe each such change by its object and field. Values are omitted, because they can be secret.

    An override avoids the differences between its commit and the commit, up to `base`, that added it.
    """
    added_in = adding_commit(root, base, directory, override)
    if added_in is None or not existing_commits(root, [override]):
        return []

    options = ("--name-only", "--no-renames", "--relative")
    paths = git_paths(root, "diff", *options, override, added_in, "--", directory)
    pinned_files, avoided_files = read_at_commit(root, override, paths), read_at_commit(root, added_in, paths)
    remaining: list[str] = []
    for path, pinned, avoided in zip(paths, pinned_files, avoided_files, strict=True):
        remaining += _remaining_in_file(pinned, avoided, read_file(root / path))
    return remaining


def _remaining_in_file(pinned: bytes | None, avoided: bytes | None, current: bytes | None) -> Iterator[str]:
    old, suspect, new = (parse_objects(content) or {} for content in (pinned, avoided, current))
    for identity in {**old, **suspect}:
        if identity not in old:
            if identity in new:
                yield f"{identity} (added)"
        elif identity not in suspect:
            if identity not in new:
                yield f"{identity} (removed)"
        elif identity in new:
            upcoming = changes(old[identity], new[identity])
            for change in _without_old_names(changes(old[identity], suspect[identity])):
                if any(_repeats(each, change) for each in upcoming):
                    yield f"{identity} ({change.path})"


def _without_old_names(avoided: Sequence[Change]) -> list[Change]:
    """Judge a renamed key by its new name, because a fix that renames it again also lacks the old name."""
    extended = {change.steps[:-1] for change in avoided if change.op == "add"}
    return [change for change in avoided if change.op != "remove" or change.steps[:-1] not in extended]


def _repeats(upcoming: Change, avoided: Change) -> bool:
    if upcoming.path != avoided.path or upcoming.op != avoided.op:
        return False
    # A list or a mapping that was edited again can still contain the avoided entry.
    return isinstance(avoided.new, list | dict) or bool(upcoming.new == avoided.new)
