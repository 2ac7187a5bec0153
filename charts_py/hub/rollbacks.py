"""Find the releases of a layer that regions were rolled back from, and the regions that still run them.

Git shows which releases an override avoids. Only Argo CD shows whether the region has had them, which
distinguishes a rollback from a hold.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.repository import layer_directory
from charts_py.contract.settings.delivery import LayerSettings
from charts_py.contract.settings.environment import Environment
from charts_py.hub import releases
from charts_py.hub.application import LiveApplication
from charts_py.hub.commits import COMMIT
from charts_py.hub.layer_history import Commit, LayerHistory
from charts_py.hub.reverts import reverted_releases
from charts_py.review.fleet.overrides.history import OverrideRecord, avoided_commits


@dataclass(frozen=True, kw_only=True)
class Target:
    """One layer in one region."""

    region: str
    application: str
    override: str | None
    """The commit of the override in the fleet's settings."""
    git: LayerHistory


def layer_targets(root: Path, environment: Environment, layer: str) -> list[Target]:
    overrides = environment.argocd.layers.get(layer, LayerSettings()).overrides
    targets = []
    for region in environment.regions:
        git = LayerHistory(root=root, directory=layer_directory(environment.name, region.name, layer))
        application = names.region_application(environment.name, region.name, layer)
        override = overrides.get(region.name)
        targets.append(Target(region=region.name, application=application, override=override, git=git))
    return targets


@dataclass(frozen=True, kw_only=True)
class Rejection:
    """A release that one region was rolled back from, or held back from."""

    source: Target
    commit: str
    instead: str
    """The commit that the region runs in its place."""
    is_rollback: bool

    def applies_to(self, git: LayerHistory, commit: str) -> bool:
        """Return whether a region has this release at `commit`, which can be another team's later commit."""
        if not git.has_layer(commit):
            return False
        if any(git.has_same_manifests(each, self.instead) for each in (commit, self.commit)):
            return False
        # A later change to only one of the two regions does not make it another release.
        return any(each.has_same_manifests(commit, self.commit) for each in (git, self.source.git))

    def __str__(self) -> str:
        if self.is_rollback:
            return f"was rolled back in {self.source.region}"
        return f"was rolled back or held back in {self.source.region}"


@dataclass(frozen=True, kw_only=True)
class Exposure:
    """A region that runs a rejected release."""

    region: str
    release: Commit
    rejection: Rejection

    def __str__(self) -> str:
        return f"{self.region} runs release {self.release}, which {self.rejection}"

    def to_json(self) -> dict[str, str]:
        return {
            "region": self.region,
            "release": self.release.id,
            "rolled_back_in": self.rejection.source.region,
        }


def find_rejections(
    targets: Sequence[Target], applications: Mapping[str, LiveApplication], records: Sequence[OverrideRecord]
) -> list[Rejection]:
    """Return the rejections of one layer, with the rollbacks first. `applications` are by region."""
    rollbacks: list[Rejection] = []
    avoided: list[Rejection] = []
    for target in targets:
        commits = _commits(target, applications.get(target.region))
        rollbacks += _rollbacks(target, commits)
        held = [each.target for each in applications.values() if target.region in each.held_by]
        for record in _own_records(target, records, held):
            avoided += _avoided(target, record, commits)
    return rollbacks + sorted(avoided, key=lambda each: not each.is_rollback)


def rejection_of(target: Target, commit: str, rejections: Sequence[Rejection]) -> Rejection | None:
    return next((each for each in rejections if each.applies_to(target.git, commit)), None)


def find_exposures(
    targets: Sequence[Target], applications: Mapping[str, LiveApplication], rejections: Sequence[Rejection]
) -> list[Exposure]:
    exposures = []
    for target in targets:
        application = applications.get(target.region)
        if application is None or not application.exists:
            continue
        if target.override:
            # Someone has chosen that commit, so a mere hold elsewhere does not count against it.
            commits, relevant = [target.override], [each for each in rejections if each.is_rollback]
        else:
            commits, relevant = [releases.current_release(application), application.target], list(rejections)
        for commit in filter(COMMIT.fullmatch, commits):
            if rejection := rejection_of(target, commit, relevant):
                release = target.git.last_change(commit)
                exposures.append(Exposure(region=target.region, release=release, rejection=rejection))
                break
    return exposures


def override_command(
    environment: str, layer: str, regions: Sequence[str], context: str | None, commit: str | None = None
) -> str:
    """Return the command that rolls regions back to `commit`, or else to their previous releases."""
    words = ["novacron", "override", "--environment", environment, "--layer", layer]
    for region in regions:
        words += ["--region", region]
    words += ["--commit", commit[:12]] if commit else ["--previous"]
    return shlex.join([*words, "--context", context] if context else words)


def _commits(target: Target, application: LiveApplication | None) -> list[str]:
    """Return the commits that the region has had or is about to get, except those that this clone lacks."""
    if application is None:
        return []
    commits = [each.commit for each in releases.syncs(application)]
    commits += filter(COMMIT.fullmatch, [application.target, target.override or ""])
    target.git.load(commits)
    return [commit for commit in commits if target.git.has_layer(commit)]


def _rollbacks(target: Target, commits: Sequence[str]) -> Iterator[Rejection]:
    git = target.git
    for index, (commit, following) in enumerate(pairwise(commits)):
        has_returned = any(git.has_same_manifests(commit, later) for later in commits[index + 1 :])
        if not has_returned and git.is_ancestor(following, commit):
            yield Rejection(source=target, commit=commit, instead=following, is_rollback=True)


def _own_records(
    target: Target, records: Sequence[OverrideRecord], held: Sequence[str]
) -> list[OverrideRecord]:
    """Return the region's overrides, including one that is not committed, or is older than a shallow clone.

    `held` has the commits of the regions that it holds. They precede the override, so they stand in for the
    history that such a clone lacks.
    """
    directory = target.git.directory
    own = [each for each in records if each.directory == directory]
    is_recorded = any(each.commit == target.override and each.resumed_at is None for each in own)
    if target.override and not is_recorded:
        for tip in ("HEAD", *filter(COMMIT.fullmatch, dict.fromkeys(held))):
            if target.git.has_layer(tip):
                own.append(OverrideRecord(directory=directory, commit=target.override, added_in=tip))
    return [each for each in own if target.git.has_layer(each.commit)]


def _avoided(target: Target, record: OverrideRecord, had: Sequence[str]) -> Iterator[Rejection]:
    git = target.git
    avoided = avoided_commits(git.root, record)
    if record.resumed_at is None:
        # An override can also send a revert to the region.
        for release, revert in reverted_releases(git.releases(record.commit)).items():
            if git.has_same_manifests(revert.commit, record.commit):
                avoided.insert(0, release.commit)

    accepted = [record.commit, *filter(None, [record.resumed_at, target.override])]
    if record.resumed_at:
        accepted += [commit for commit in had if git.is_ancestor(record.resumed_at, commit)]
    for commit in avoided:
        if not any(git.has_same_manifests(commit, each) for each in accepted):
            has_run = any(git.has_same_manifests(commit, each) for each in had)
            yield Rejection(source=target, commit=commit, instead=record.commit, is_rollback=has_run)
