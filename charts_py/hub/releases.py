"""Decide which release a region runs, and which release it ran before.

Argo CD adds a commit to an Application's history only when a complete sync succeeds. The history therefore
lacks the commits that the region skipped, and a release that is stuck or was rejected.
"""

from __future__ import annotations

from itertools import pairwise

from charts_py.contract.accessors import mappings, text
from charts_py.hub.application import LiveApplication
from charts_py.hub.commits import COMMIT
from charts_py.hub.layer_history import LayerHistory


def current_release(application: LiveApplication) -> str:
    """Return the commit that the region has applied, even if only in part, or ""."""
    if application.status("sync", "status") == "Synced":
        return application.applied
    return _last_attempt(application)


def newest_release(application: LiveApplication) -> str:
    """Return the release from which a rollback starts. The cluster may have rejected it."""
    if application.status("sync", "status") == "Synced":
        # A later commit that needed no sync is not a release, even if its files differ.
        return _last_attempt(application)
    for revision in (application.target, application.compared):
        if COMMIT.fullmatch(revision):
            return revision
    return _last_attempt(application)


def previous_release(application: LiveApplication, git: LayerHistory) -> str:
    """Return the last commit with other manifests that the region ran before its newest release, or ""."""
    later = newest_release(application)
    if not later:
        return ""
    newest_content = git.content(later)

    for commit in reversed(_history(application)):
        content = git.content(commit)
        if not git.is_ancestor(commit, later):
            continue  # the region was rolled back from this commit
        if content and content != newest_content:
            return commit
        later = commit
    return ""


def rolled_back_releases(application: LiveApplication, git: LayerHistory) -> list[str]:
    """Return the commits from which the region was rolled back, except those that this clone lacks."""
    revisions = [*_history(application), _last_attempt(application), application.target]
    commits = []
    for commit, following in pairwise(filter(COMMIT.fullmatch, revisions)):
        if commit == following or commit in commits:
            continue
        if git.is_ancestor(following, commit) and not git.has_same_manifests(commit, following):
            commits.append(commit)
    return commits


def _history(application: LiveApplication) -> list[str]:
    return [text(entry, "revision") for entry in mappings(application.manifest, "status", "history")]


def _last_attempt(application: LiveApplication) -> str:
    return application.status("operationState", "syncResult", "revision") or application.applied
