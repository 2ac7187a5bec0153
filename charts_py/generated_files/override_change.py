"""Recognize a change that only sets or removes overrides. No expired waiver may fail its synth.

It can also contain the files that synth generates, and waivers for its own risks. The whole Git repository
counts, because an app can read any file, and because each fleet's pipeline runs for every pull request.
"""

from __future__ import annotations

import datetime
import os
from collections.abc import Sequence
from enum import Enum, auto
from pathlib import Path
from typing import Any, Final

from charts_py.contract import path_checks
from charts_py.contract.accessors import mapping, sequence, text
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import ARGOCD, FORGOTTEN_FILE, GENERATED, OVERRIDES, STATE, WAIVERS
from charts_py.contract.risks import RISK_DOCS
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.inputs import git
from charts_py.output.ownership import is_generated

BASE_VARIABLE: Final = "NOVACRON_CHANGE_BASE"
"""`novacron ci` passes a pull request's base to synth and to the app's tests. The clone may not show it."""

_MAX_COMMITS: Final = 50
"""Limits the search for the start of an incident."""


class _Edit(Enum):
    OVERRIDE = auto()
    ACCOMPANYING = auto()
    OTHER = auto()


def validation_date(root: Path, environments: Sequence[Environment], today: datetime.date) -> datetime.date:
    """Return the date for the waivers of findings. For a change of overrides, none of them has expired."""
    waivers = [waiver for environment in environments for waiver in environment.waivers]
    if not any(waiver.is_expired(today) and waiver.rule not in RISK_DOCS for waiver in waivers):
        return today

    try:
        base = os.environ.get(BASE_VARIABLE) or _merge_base(root, environments)
        return datetime.date.min if _changes_only_overrides(root, base) else today
    except UserError:  # Without a Git history, there is no change to recognize.
        return today


def _merge_base(root: Path, environments: Sequence[Environment]) -> str:
    """Return the newest merged commit that the working tree contains."""
    refs = []
    for revision in sorted({environment.argocd.revision for environment in environments}):
        refs += git.merged_refs(root, revision)
    return git.newest_merged_commit(root, refs, git.existing_commits(root, ["HEAD", "MERGE_HEAD"])) or "HEAD"


def _changes_only_overrides(root: Path, base: str) -> bool:
    """Return whether only overrides have changed since `base`.

    If nothing has changed since `base`, as after a merge, the commits before it decide.
    """
    top = git.find_git_root(root)
    if top is None:
        return False

    options = ("--first-parent", f"--max-count={_MAX_COMMITS}", "--end-of-options")
    for commit in git.git_output(top, "rev-list", *options, base, "--").splitlines():
        edit = _edit_since(top, commit)
        if edit is not _Edit.ACCOMPANYING:
            return edit is _Edit.OVERRIDE
    return False


def _edit_since(top: Path, commit: str) -> _Edit:
    paths = git.git_paths(top, "diff", "--name-only", "--no-renames", commit, "--")
    for path in git.git_paths(top, "ls-files", "--others", "--exclude-standard"):
        # Notes and CI artifacts elsewhere are not a part of the change.
        if _path_in_fleet(top, path).startswith(("fleet/", f"{ARGOCD}/")):
            paths.append(path)

    result = _Edit.ACCOMPANYING
    for path in paths:
        edit = _edit_of_file(top, commit, path)
        if edit is _Edit.OTHER:
            return edit
        if edit is _Edit.OVERRIDE:
            result = edit
    return result


def _path_in_fleet(top: Path, path: str) -> str:
    """Return a path relative to the root of the fleet that contains it, or "" if none does."""
    for parent in Path(path).parents:
        if path_checks.is_dir(top / parent / "fleet") and path_checks.is_dir(top / parent / GENERATED):
            return Path(path).relative_to(parent).as_posix()
    return ""


def _edit_of_file(top: Path, commit: str, path: str) -> _Edit:
    name = _path_in_fleet(top, path)
    if name.startswith(f"{OVERRIDES}/") and name.endswith(".yaml"):
        return _Edit.OVERRIDE
    if path.startswith(f"{WAIVERS}/"):
        return _Edit.ACCOMPANYING
    if name.startswith(f"{STATE}/") or "/__pycache__/" in path:  # Git may not ignore them.
        return _Edit.ACCOMPANYING
    if name.startswith((f"{ARGOCD}/", f"{GENERATED}/")) and name != f"{ARGOCD}/{FORGOTTEN_FILE}":
        content = git.read_file(top / path) or git.file_at(top, commit, path)
        return _Edit.ACCOMPANYING if is_generated(content) else _Edit.OTHER
    if name.rpartition("/")[0] == "fleet" and name.endswith(".yaml"):
        return _edit_of_fleet_file(git.file_at(top, commit, path), git.read_file(top / path))
    return _Edit.OTHER


def _edit_of_fleet_file(before: bytes | None, after: bytes | None) -> _Edit:
    old, new = (read_yaml(content or b"", "").mapping for content in (before, after))
    if not new or _other_settings(old) != _other_settings(new):
        return _Edit.OTHER
    has_same_overrides = mapping(old, "argocd", "layers") == mapping(new, "argocd", "layers")
    return _Edit.ACCOMPANYING if has_same_overrides else _Edit.OVERRIDE


def _other_settings(data: Any) -> dict[str, Any]:
    """Return a fleet file's settings without its overrides and its waivers of risks."""
    layers = {}
    for layer, settings in mapping(data, "argocd", "layers").items():
        if others := {key: value for key, value in mapping(settings).items() if key != "overrides"}:
            layers[layer] = others

    waivers = [waiver for waiver in sequence(data, "waivers") if text(waiver, "rule") not in RISK_DOCS]
    return {**data, "argocd": {**mapping(data, "argocd"), "layers": layers}, "waivers": waivers}
