"""Read from Git which overrides Argo CD should have, and when they were merged."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path
from typing import Final

from charts_py.contract import labels
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.hub.commits import Checkout
from charts_py.hub.files import HubFiles, parse_applications
from charts_py.hub.override_status import Override, Start
from charts_py.hub.progress import Rollout, RolloutId
from charts_py.inputs.git import file_at, git_output

_MAX_VERSIONS: Final = 100
"""Limits the search for a merge. The file of an Application changes with its settings, not with releases."""


class OverrideHistory:
    """Runs Git only for rollouts that have an override."""

    def __init__(self, root: Path, files: HubFiles) -> None:
        self._root = root
        self._files = files
        self._versions: dict[str, dict[str, Manifest]] = {}

    def newer_applications(self, rollouts: Sequence[Rollout]) -> list[Manifest]:
        """Return the generated Applications of overridden rollouts that are ahead of the checkout.

        An override that was merged after the checkout would otherwise look like a removed one.
        """
        applications: list[Manifest] = []
        for rollout in rollouts:
            if rollout.overrides and (commit := self._newer_commit(rollout, rollouts)):
                paths = {self._files.paths.get(region.name) for region in rollout.regions}
                for path in filter(None, paths):
                    applications += self._applications_at(commit, path).values()
        return applications

    def with_starts(self, rollout: Rollout, rollouts: Sequence[Rollout]) -> Rollout:
        """Return one of `rollouts` with the time at which each of its overrides was merged."""
        overrides = []
        for override in rollout.overrides:
            tip = self._newer_commit(rollout, rollouts) or "HEAD"
            overrides.append(replace(override, start=self._start(override, tip)))
        return replace(rollout, overrides=overrides)

    @cached_property
    def _checkout(self) -> Checkout | None:
        try:
            return Checkout(self._root)
        except UserError:
            return None  # Only --wait needs a clean Git checkout.

    def _newer_commit(self, rollout: Rollout, rollouts: Sequence[Rollout]) -> str | None:
        """Return the commit that the nearest parent sees, if that is a descendant of the checkout."""
        parents = {each.identity: each.parent for each in rollouts}
        environment, part = rollout.identity.environment, rollout.identity.part
        parent = (
            rollout.parent or parents.get(RolloutId(environment, part)) or parents.get(RolloutId("", part))
        )
        if parent is None or self._checkout is None or parent.compared == self._checkout.head:
            return None
        return parent.compared if self._checkout.is_contained_in(parent.compared) else None

    def _start(self, override: Override, tip: str) -> Start | None:
        start = None
        with suppress(UserError):  # The directory may not be a Git repository.
            start = self._merge(override, tip)
        if start and start.is_exact:
            return start

        times = [start.time] if start else []
        applied_at = override.application.annotated_at(labels.OVERRIDE)
        if applied_at and override.application.override == override.commit:
            times.append(datetime.fromisoformat(applied_at))
        return Start(time=min(times), is_exact=False) if times else None

    def _merge(self, override: Override, tip: str) -> Start | None:
        """Return the first commit of the latest period in which the branch had this override."""
        name = override.application.name
        path = self._files.paths.get(name)
        if path is None:
            return None

        options = ("--first-parent", "--timestamp", f"--max-count={_MAX_VERSIONS}")
        start = None
        for line in git_output(self._root, "rev-list", *options, tip, "--", path).splitlines():
            seconds, commit = line.split()
            application = self._applications_at(commit, path).get(name)
            if text(application, "metadata", "annotations", labels.OVERRIDE) == override.commit:
                start = Start(time=datetime.fromtimestamp(int(seconds), UTC), is_exact=False)
            elif start:
                return replace(start, is_exact=True)
            elif override.state != "removed":
                return None  # The override is not committed.
        return start

    def _applications_at(self, commit: str, path: str) -> dict[str, Manifest]:
        key = f"{commit}:{path}"
        if key not in self._versions:
            applications = parse_applications(path, file_at(self._root, commit, path) or b"")
            self._versions[key] = {each["metadata"]["name"]: each for each in applications}
        return self._versions[key]
