"""Find the commit that each overridden or held Application runs before and after a change."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import NamedTuple

from charts_py.contract.repository import ARGOCD
from charts_py.generated_files.argocd_files import parse_deployed
from charts_py.inputs.git import existing_commits, file_at, git_output
from charts_py.resources.argocd import rollout
from charts_py.review.fleet.overrides.pins import Pin, RegionLayer, find_pins


@dataclass(frozen=True, kw_only=True)
class Transition:
    """How a change affects an Application that is overridden or held on at least one side."""

    directory: str
    old_pin: Pin
    new_pin: Pin
    old_commit: str
    new_commit: str | None
    """None stands for the working tree."""
    is_estimate: bool
    """Whether `old_commit` stands in for a commit that this clone does not have."""

    @property
    def place(self) -> RegionLayer:
        return RegionLayer.of(self.directory)

    @property
    def edits_override(self) -> bool:
        return self.old_pin.override != self.new_pin.override

    @property
    def stays(self) -> bool:
        """Whether the Application stays at its commit, whichever one it really has."""
        return _stays(self.old_pin, self.new_pin)


def _stays(old: Pin, new: Pin) -> bool:
    return bool(new.held_by) or old == new


def find_transitions(
    root: Path, base: str, before: Mapping[str, Pin], after: Mapping[str, Pin]
) -> dict[str, Transition]:
    """Return the transitions by directory. The commits of new overrides must exist."""
    history = _History(root, base)
    transitions = {}
    for directory in sorted({*before, *after}):
        old, new = before.get(directory, Pin()), after.get(directory, Pin())
        running = history.running_commit(directory, old)
        transitions[directory] = Transition(
            directory=directory,
            old_pin=old,
            new_pin=new,
            old_commit=running.commit,
            new_commit=running.commit if _stays(old, new) else new.override or None,
            is_estimate=running.is_estimate,
        )
    return transitions


def commit_before_last_release(root: Path, transition: Transition) -> str | None:
    """Return the commit that the region runs if it is one release behind `old_commit`."""
    options = ("-1", "--first-parent", transition.old_commit)
    release = git_output(root, "rev-list", *options, "--", transition.directory).strip()
    parents = existing_commits(root, [f"{release}^"]) if release else []
    return parents[0] if parents else None


class _Running(NamedTuple):
    commit: str
    is_estimate: bool = False


class _History:
    """The commits up to the base. Only first parents count, because Argo CD never syncs a side branch."""

    def __init__(self, root: Path, base: str) -> None:
        self._root = root
        self._base = base
        self._overridden = cache(self._find_overridden)
        self._before_edits = cache(self._list_commits_before_edits)
        self._pins_at = cache(self._read_pins)

    def running_commit(self, directory: str, pin: Pin) -> _Running:
        if pin.override:
            return self._overridden(pin.override)
        if pin.held_by:
            return self._before_hold(directory)
        return _Running(self._base)

    def _find_overridden(self, commit: str) -> _Running:
        if existing_commits(self._root, [commit]) == [commit]:
            return _Running(commit)

        # A comparison with the state before the override still shows every change that the override has kept.
        earlier = self._before_edits(f"-S{commit}", "--", ARGOCD)
        return _Running(earlier[-1] if earlier else self._base, is_estimate=True)

    def _before_hold(self, directory: str) -> _Running:
        place = RegionLayer.of(directory)
        file = f"{ARGOCD}/{rollout.directory(place.environment, place.layer)}/{rollout.FILE}"
        for commit in self._before_edits("--", file):
            pin = self._pins_at(commit, file).get(directory, Pin())
            if pin.override:
                return self._overridden(pin.override)
            if not pin.held_by:
                return _Running(commit)
        return _Running(self._base, is_estimate=True)

    def _list_commits_before_edits(self, *filters: str) -> list[str]:
        """Return the parent of each commit that matches these filters of `git log`, the newest first."""
        options = ("--first-parent", "--no-patch", "--no-show-signature", "--no-textconv", "--format=%P")
        output = git_output(self._root, "-c", "log.follow=false", "log", *options, self._base, *filters)
        return [parents.split()[0] for parents in output.splitlines() if parents]

    def _read_pins(self, commit: str, file: str) -> dict[str, Pin]:
        return find_pins(parse_deployed({file: file_at(self._root, commit, file) or b""}))
