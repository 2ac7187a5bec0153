"""Read from Git the change that a rollout tries to deploy, if it needs an approval.

The commit is the one that Argo CD sees, so the result does not depend on what is checked out.
"""

from __future__ import annotations

import posixpath
import shlex
from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime
from functools import cache
from itertools import count
from pathlib import Path
from typing import NamedTuple

from charts_py.contract import labels
from charts_py.contract.accessors import text
from charts_py.contract.argocd import releases
from charts_py.contract.finding import Finding, command_warning
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.repository import ARGOCD, layer_directory
from charts_py.hub.application import LiveApplication
from charts_py.hub.approval import Gate, PendingChange, change_id, changed_objects, find_gates
from charts_py.hub.commits import COMMIT, Clone
from charts_py.hub.files import parse_applications
from charts_py.hub.layer_history import FETCH_ADVICE
from charts_py.hub.progress import Rollout, RolloutId
from charts_py.inputs import git
from charts_py.resources.argocd import rollout as argocd_rollout


class _Desired(NamedTuple):
    """A rollout in one commit."""

    applications: list[Manifest]
    release: str


class _Edit(NamedTuple):
    """A commit that changed a layer or its rollout."""

    commit: str
    time: str


class PendingChanges:
    """Runs Git only for a rollout that has an approval setting and a region that lacks its commit."""

    def __init__(self, root: Path, context: str | None) -> None:
        self._root = root
        self._context = context
        self._clone = Clone(root)
        # `status --wait` asks the same questions at every poll.
        self._desired = cache(self._read_desired)
        self._files = cache(self._read_files)
        self._edit = cache(self._read_edit)
        self.problems: dict[RolloutId, Finding] = {}
        """Why the change of a rollout is unknown."""

    def with_change(self, rollout: Rollout, rollouts: Sequence[Rollout]) -> Rollout:
        """Return one of the `rollouts` with its change, which replaces a denial as the obstacle."""
        self.problems.pop(rollout.identity, None)
        change = self._find(rollout, rollouts)
        if change is None:
            return rollout

        obstacle = rollout.obstacle
        denial = rollout.parent.sync_obstacle() if rollout.parent else None
        if obstacle and denial and obstacle.reason == denial.reason and not change.is_approved:
            reason = f"change {change.id} needs an approval"
            obstacle = replace(obstacle, application=change.gates[0].name, reason=reason, since=change.since)
        return replace(rollout, change=change, obstacle=obstacle)

    def _find(self, rollout: Rollout, rollouts: Sequence[Rollout]) -> PendingChange | None:
        parent, identity = rollout.parent, rollout.identity
        if parent is None or not parent.unsynced_objects or not _may_need_approval(rollout):
            return None
        # While Git is unreachable, the status has the name of the branch.
        if not COMMIT.fullmatch(parent.compared) or not self._has_commits(identity, [parent.compared]):
            return None

        desired = self._desired(identity, parent.compared)
        gates = find_gates(desired.applications, rollout.regions, desired.release)
        if not gates or any(_is_too_early(gate, identity.layer, rollouts) for gate in gates):
            return None
        if not self._has_commits(identity, list(map(_running_commit, rollout.regions))):
            return None

        commit, since = self._first_edit(rollout, parent.compared, change_id(gates))
        words = ["novacron", "approve", "--environment", identity.environment, "--layer", identity.layer]
        words += ["--change", change_id(gates), *(["--context", self._context] if self._context else [])]
        return PendingChange(
            id=change_id(gates),
            release=desired.release,
            gates=gates,
            commit=commit,
            since=since,
            objects=self._changed_objects(rollout, desired, parent.compared),
            command=shlex.join(words),
        )

    def _first_edit(self, rollout: Rollout, tip: str, change: str) -> _Edit:
        """Return the commit since which the same change has waited.

        A setting such as a freeze or the soak edits the rollout, but keeps the change.
        """
        identity = rollout.identity
        applications = self._desired(identity, tip).applications
        directories = (_rollout_directory(identity), *(_directory(identity, each) for each in applications))
        edits = (self._edit(tip, skipped, directories) for skipped in count())
        first = next(edits)
        assert first is not None  # The rollout's files exist at the tip.
        while earlier := next(edits):
            desired = self._desired(identity, earlier.commit)
            if change_id(find_gates(desired.applications, rollout.regions, desired.release)) != change:
                break
            first = earlier
        return first

    def _has_commits(self, identity: RolloutId, revisions: Sequence[str]) -> bool:
        for commit in filter(COMMIT.fullmatch, revisions):
            if not self._clone.provides(commit):
                self.problems[identity] = command_warning(
                    f"cannot tell whether {'/'.join(identity)} needs an approval, because this clone lacks "
                    f"commit {commit[:8]}",
                    FETCH_ADVICE,
                )
                return False
        return True

    def _changed_objects(self, rollout: Rollout, desired: _Desired, commit: str) -> dict[ObjectId, str]:
        running = {region.name: _running_commit(region) for region in rollout.regions if region.exists}
        regions = []
        for application in desired.applications:
            if text(application, "metadata", "annotations", labels.OVERRIDE):
                continue
            directory = _directory(rollout.identity, application)
            old = self._files(running.get(text(application, "metadata", "name"), ""), directory)
            regions.append((old, self._files(commit, directory)))
        return changed_objects(regions)

    def _read_desired(self, identity: RolloutId, commit: str) -> _Desired:
        directory = _rollout_directory(identity)
        paths = [f"{directory}/{name}" for name in (argocd_rollout.FILE, releases.FILE)]
        applications, program = git.read_at_commit(self._root, commit, paths)
        if applications is None or program is None:  # The commit has removed the setting.
            return _Desired([], "")

        imports = releases.from_jsonnet(program.decode(errors="replace"))
        files = [posixpath.normpath(f"{directory}/{path}") for path in imports]
        contents = [content or b"" for content in git.read_at_commit(self._root, commit, files)]
        return _Desired(parse_applications(paths[0], applications), releases.release_id(contents))

    def _read_files(self, commit: str, directory: str) -> dict[str, str]:
        """Return the hash of each manifest, by its path."""
        if not COMMIT.fullmatch(commit):
            return {}
        entries = git.git_paths(self._root, "ls-tree", "-r", commit, "--", f"{directory}/")
        pairs = (entry.split("\t", 1) for entry in entries)
        return {path: blob for blob, path in pairs if path.endswith(".yaml")}

    def _read_edit(self, tip: str, skipped: int, directories: Sequence[str]) -> _Edit | None:
        """Return the newest commit of the directories after skipping some, or None if none is left."""
        options = ("-1", f"--skip={skipped}", "--first-parent", "--no-show-signature", "--format=%H %ct")
        fields = git.git_output(self._root, "log", *options, tip, "--", *directories).split()
        if not fields:
            return None
        commit, seconds = fields
        return _Edit(commit, f"{datetime.fromtimestamp(int(seconds), UTC):%Y-%m-%dT%H:%M:%SZ}")


def _may_need_approval(rollout: Rollout) -> bool:
    return any(
        text(manifest, "metadata", "annotations", labels.APPROVAL)
        for region in rollout.regions
        for manifest in (region.manifest, region.generated)
    )


def _running_commit(region: LiveApplication) -> str:
    """An Application that follows the branch has stayed at the commit before its first gate."""
    return region.target if COMMIT.fullmatch(region.target) else region.applied


def _is_too_early(gate: Gate, layer: str, rollouts: Sequence[Rollout]) -> bool:
    """Return whether the earlier environment has no record yet for which a policy could wait."""
    earlier = RolloutId(text(gate.generated, "metadata", "labels", labels.AFTER), layer)
    parents = [each.parent for each in rollouts if each.identity == earlier and each.parent]
    return gate.starts_waiting and not any(parent.record_state == "Synced" for parent in parents)


def _rollout_directory(identity: RolloutId) -> str:
    return f"{ARGOCD}/{argocd_rollout.directory(*identity)}"


def _directory(identity: RolloutId, application: Manifest) -> str:
    region = text(application, "metadata", "labels", labels.REGION)
    return layer_directory(identity.environment, region, identity.layer)
