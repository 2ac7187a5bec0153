"""Collect what Git and Argo CD know about each release that a region has had."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from itertools import groupby, pairwise

from charts_py.contract.argocd import order
from charts_py.contract.manifest import Manifest
from charts_py.contract.repository import ARGOCD
from charts_py.hub import events, releases
from charts_py.hub.application import LiveApplication
from charts_py.hub.commits import COMMIT
from charts_py.hub.files import parse_applications
from charts_py.hub.layer_history import LayerHistory
from charts_py.hub.previous_release import Run
from charts_py.hub.reverts import reverted_releases
from charts_py.hub.rollbacks import Rejection, Target, rejection_of
from charts_py.inputs.git import file_at
from charts_py.resources.argocd import rollout
from charts_py.review.fleet.overrides.history import OverrideRecord
from charts_py.review.fleet.overrides.pins import RegionLayer


@dataclass(frozen=True, kw_only=True)
class Evidence:
    """The sources besides the region's own Application."""

    events: Sequence[Manifest] = ()
    """The events of that Application."""
    applications: Mapping[str, LiveApplication] = field(default_factory=dict)
    """The layer's Applications, by region."""
    records: Sequence[OverrideRecord] = ()
    rejections: Sequence[Rejection] = ()
    now: datetime = field(default_factory=lambda: datetime.now(UTC))


def find_runs(target: Target, application: LiveApplication, evidence: Evidence) -> list[Run]:
    """Return the region's releases, oldest first. A commit that this clone lacks ends the search."""
    git = target.git
    syncs = releases.syncs(application, evidence.events)
    missing = [index for index, sync in enumerate(syncs) if not git.has_commit(sync.commit)]
    if missing:
        syncs = syncs[missing[-1] + 1 :]

    groups = [list(group) for _, group in groupby(syncs, lambda sync: git.content(sync.commit))]
    runs = []
    for index, group in enumerate(groups):
        following = groups[index + 1][0] if index + 1 < len(groups) else None
        finished = [sync for sync in group if sync.finished is not None]
        commit = (finished or group)[-1].commit
        run = Run(
            commit=commit,
            content=git.content(commit),
            started=group[0].started,
            synced=finished[0].finished if finished else None,
            ended=following.started if following else f"{evidence.now:%Y-%m-%dT%H:%M:%SZ}",
        )
        has_all_events = "" < events.sync_starts_known_since(evidence.events) <= run.started
        if following and not has_all_events:
            run = replace(run, may_have_ended_earlier=_skips_a_release(git, commit, following.commit))
        runs.append(_with_promotion(_with_objections(run, target, evidence), target, evidence))
    return runs


def restored_by(target: Target, run: Run, rejections: Sequence[Rejection]) -> str:
    """Return the rollback or the revert whose result is this release, or ""."""
    git = target.git
    for release, revert in reverted_releases(git.releases()).items():
        if revert.content == run.content:
            return f"{git.describe(release.commit)} was reverted"
    for rejection in rejections:
        is_affected = not git.has_same_manifests(rejection.commit, rejection.instead)
        if is_affected and git.has_same_manifests(rejection.instead, run.commit):
            return f"{git.last_change(rejection.commit)} {rejection}"
    return ""


def _skips_a_release(git: LayerHistory, commit: str, following: str) -> bool:
    contents = [release.content for release in git.releases(following)]
    return contents[-2:-1] != [git.content(commit)]


def _with_objections(run: Run, target: Target, evidence: Evidence) -> Run:
    git = target.git
    rejection = rejection_of(target, run.commit, evidence.rejections)
    if rejection and rejection.is_rollback:
        return replace(run, withdrawn=f"it {rejection}")
    for release, revert in reverted_releases(git.releases()).items():
        if release.content == run.content:
            return replace(run, withdrawn=f"it was reverted in {revert.commit[:8]}")

    if rejection:
        return replace(run, doubt=f"it {rejection}")
    if partial_revert := git.later_revert(run.commit):
        return replace(run, doubt=f"it has a change that was reverted in {partial_revert[:8]}")
    for region, application in evidence.applications.items():
        # Its override may have been removed too early.
        if _went_back_from(git, application, run.commit):
            return replace(run, doubt=f"it was rolled back in {region}, and then deployed again")
    return run


def _went_back_from(git: LayerHistory, application: LiveApplication, release: str) -> bool:
    for sync, following in pairwise(releases.syncs(application)):
        had_release = git.has_same_manifests(sync.commit, release)
        has_left = had_release and not git.has_same_manifests(following.commit, release)
        if has_left and git.is_ancestor(following.commit, sync.commit):
            return True
    return False


def _with_promotion(run: Run, target: Target, evidence: Evidence) -> Run:
    """The order policy admits a commit to a region only while every earlier region is healthy at it."""
    for region, application in evidence.applications.items():
        if application.wave <= evidence.applications[target.region].wave:
            continue
        run = replace(run, has_later_regions=True)
        for commit in _rolled_out(target, application, evidence.records):
            if target.git.has_same_manifests(commit, run.commit) and _waits_for(target, application, commit):
                return replace(run, promoted_to=region)
    return run


def _rolled_out(target: Target, later: LiveApplication, records: Sequence[OverrideRecord]) -> list[str]:
    """Return the commits that a later region got from the rollout, and not from an override."""
    place = RegionLayer.of(target.git.directory)._replace(region=later.region)
    overrides = {each.commit for each in records if RegionLayer.of(each.directory) == place}
    commits = [each.commit for each in releases.syncs(later)] + [later.target]

    # A rollback names a commit that the region has had before, so it appears twice.
    visits = Counter(commit for commit, _ in groupby(filter(COMMIT.fullmatch, commits)))
    return [
        commit for commit, count in visits.items() if count > 1 or commit not in {*overrides, later.override}
    ]


def _waits_for(target: Target, later: LiveApplication, commit: str) -> bool:
    """Read the order from that commit, because regions can have been reordered or lost since."""
    place = RegionLayer.of(target.git.directory)
    path = f"{ARGOCD}/{rollout.directory(place.environment, place.layer)}/{rollout.FILE}"
    for manifest in parse_applications(path, file_at(target.git.root, commit, path) or b""):
        if manifest["metadata"]["name"] == later.name:
            return target.region in order.earlier_regions(manifest)
    return False
