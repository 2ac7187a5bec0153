"""Add to each overridden rollout the regions that still run the release that was rolled back."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path

from charts_py.contract.finding import Finding, command_warning
from charts_py.contract.settings.delivery import LayerSettings
from charts_py.contract.settings.environment import Environment
from charts_py.hub.application import RolloutBlocker
from charts_py.hub.layer_history import FETCH_ADVICE
from charts_py.hub.progress import Rollout, RolloutId
from charts_py.hub.releases import current_release
from charts_py.hub.rollbacks import Target, find_exposures, find_rejections, layer_targets, override_command
from charts_py.inputs.git import existing_commits, find_git_root
from charts_py.review.fleet.overrides.history import OverrideRecord, read_overrides


class RollbackStatus:
    """Runs Git only for layers that have an override, which can be in a region with another Argo CD."""

    def __init__(self, root: Path, fleet: Sequence[Environment], context: str | None) -> None:
        self._root = root
        self._environments = {environment.name: environment for environment in fleet}
        self._context = context
        self._targets: dict[RolloutId, list[Target]] = {}

    def with_exposures(self, rollout: Rollout) -> Rollout:
        targets = self._overridden_targets(rollout)
        if not targets or not self._has_history:
            return rollout
        applications = {region.region: region for region in rollout.regions}
        rejections = find_rejections(targets, applications, self._records)
        exposures = find_exposures(targets, applications, rejections)
        if not exposures:
            return rollout

        command = override_command(*rollout.identity, [each.region for each in exposures], self._context)
        rollout = replace(rollout, exposures=exposures, rollback_command=command)
        return replace(rollout, obstacle=rollout.obstacle or _held_at_bad_release(rollout))

    def warnings(self, rollouts: Sequence[Rollout]) -> list[Finding]:
        """Name the layers whose regions could not be checked."""
        warnings = []
        for rollout in rollouts:
            commits = {each.override for each in self._overridden_targets(rollout) if each.override}
            if not commits:
                continue
            commits.update(filter(None, map(current_release, rollout.regions)))
            if not self._has_history or commits.difference(existing_commits(self._root, sorted(commits))):
                problem = (
                    "could not check which regions run a rolled-back release of "
                    f"{'/'.join(rollout.identity)}, because this clone lacks their commits"
                )
                warnings.append(command_warning(problem, FETCH_ADVICE))
        return warnings

    @cached_property
    def _has_history(self) -> bool:
        return find_git_root(self._root) is not None and bool(existing_commits(self._root, ["HEAD"]))

    @cached_property
    def _records(self) -> list[OverrideRecord]:
        return read_overrides(self._root, "HEAD")

    def _overridden_targets(self, rollout: Rollout) -> list[Target]:
        environment = self._environments.get(rollout.identity.environment)
        if environment is None or not rollout.regions:
            return []
        layer = rollout.identity.layer
        if not rollout.overrides and not environment.argocd.layers.get(layer, LayerSettings()).overrides:
            return []
        if rollout.identity not in self._targets:
            self._targets[rollout.identity] = layer_targets(self._root, environment, layer)

        # The rollout also knows the overrides that were merged after the checkout.
        merged = {region.region: region.desired_override or None for region in rollout.regions}
        targets = self._targets[rollout.identity]
        return [replace(each, override=merged.get(each.region, each.override)) for each in targets]


def _held_at_bad_release(rollout: Rollout) -> RolloutBlocker | None:
    """No revert or fix reaches such a region, so only another override ends this wait."""
    regions = {region.region: region for region in rollout.regions}
    for exposure in rollout.exposures:
        region = regions[exposure.region]
        if (region.held_by or region.desired_override) and not region.is_lost:
            return region.waiting(
                f"it is held at release {exposure.release.id[:8]}, which {exposure.rejection}; run "
                f"`{rollout.rollback_command}`"
            )
    return None
