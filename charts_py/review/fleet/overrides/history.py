"""Read the current and the former overrides from the history of the generated Applications."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from charts_py.contract import labels
from charts_py.contract.repository import ARGOCD
from charts_py.generated_files.argocd_files import is_argocd_file, parse_deployed
from charts_py.inputs.git import existing_commits, git_output, read_at_commit, read_output, start_git
from charts_py.review.fleet.overrides.pins import find_pins

_MAX_COMMITS: Final = 200
"""How many changes of `argocd/` are searched. It changes with settings and overrides, not with releases."""
_ALL_COMMITS: Final = -1
_MAX_AVOIDED: Final = 50


@dataclass(frozen=True, kw_only=True)
class OverrideRecord:
    directory: str
    commit: str
    added_in: str
    resumed_at: str | None = None
    """The commit that the region was given when this override ended, or None if it has not ended."""


def read_overrides(root: Path, tip: str, limit: int = _MAX_COMMITS) -> list[OverrideRecord]:
    """Return the overrides that were merged up to `tip`, oldest first."""
    records: list[OverrideRecord] = []
    current: dict[str, OverrideRecord] = {}
    for commit, paths in _override_edits(root, tip, limit).items():
        before, after = _overrides_in(root, f"{commit}^", paths), _overrides_in(root, commit, paths)
        for directory in sorted({*before, *after}):
            override = after.get(directory)
            if override == before.get(directory):
                continue
            if ended := current.pop(directory, None):
                records.append(replace(ended, resumed_at=override or commit))
            if override:
                current[directory] = OverrideRecord(directory=directory, commit=override, added_in=commit)
    return [*records, *current.values()]


def adding_commit(root: Path, tip: str, directory: str, override: str) -> str | None:
    """The hash alone does not identify an override: another team or an earlier incident can use it too."""
    for record in read_overrides(root, tip, _ALL_COMMITS):
        if record.directory == directory and record.commit == override and record.resumed_at is None:
            return record.added_in
    return None


def avoided_commits(root: Path, record: OverrideRecord) -> list[str]:
    """Return the releases that the branch had after the override's commit when it was added, oldest first."""
    if not existing_commits(root, [record.commit]):
        return []
    options = ("--first-parent", "--reverse", f"--max-count={_MAX_AVOIDED}")
    span = f"{record.commit}..{record.added_in}"
    return git_output(root, "rev-list", *options, span, "--", record.directory).split()


def _override_edits(root: Path, tip: str, limit: int) -> dict[str, list[str]]:
    """Return the files in which each commit edits an override, oldest first."""
    options = ("--first-parent", "--reverse", "--min-parents=1", f"--max-count={limit}", "--parents")
    lines = git_output(root, "rev-list", *options, tip, "--", ARGOCD).splitlines()
    if not lines:
        return {}
    # Naming only the first parent makes Git compare a merge like any other commit.
    pairs = "".join(" ".join(line.split()[:2]) + "\n" for line in lines)
    search = ("--stdin", "-r", "-z", "--name-only", "--relative", "--text", f"-G{labels.OVERRIDE}")
    output = read_output(start_git(root, "diff-tree", *search, "--", ARGOCD), pairs.encode())

    edits: dict[str, list[str]] = {}
    commit = ""
    for entry in output.split("\0"):
        if "/" not in entry:
            commit = entry
        elif is_argocd_file(entry):
            edits.setdefault(commit, []).append(entry)
    return edits


def _overrides_in(root: Path, commit: str, paths: list[str]) -> dict[str, str]:
    contents = zip(paths, read_at_commit(root, commit, paths), strict=True)
    pins = find_pins(parse_deployed({path: content for path, content in contents if content}))
    return {directory: pin.override for directory, pin in pins.items() if pin.override}
