"""Read from an Application which releases its region has had.

Argo CD adds a commit to an Application's history when a complete sync succeeds, whether or not the release
becomes healthy. The history lacks the commits that the region skipped, and the syncs that did not finish.
"""

from __future__ import annotations

from collections.abc import Sequence

from charts_py.contract.accessors import mappings, text
from charts_py.contract.manifest import Manifest
from charts_py.hub.application import LiveApplication
from charts_py.hub.commits import COMMIT
from charts_py.hub.events import Sync, sync_starts


def current_release(application: LiveApplication) -> str:
    """Return the commit that the region has applied, even if only in part, or ""."""
    if application.status("sync", "status") == "Synced":
        return application.applied
    return _last_attempt(application)


def pending_release(application: LiveApplication) -> str:
    """Return the commit that the region should sync next, or "". The cluster may have rejected it."""
    if application.status("sync", "status") == "Synced":
        return ""  # A later commit that needed no sync is not a release, even if its files differ.
    return next(filter(COMMIT.fullmatch, (application.target, application.compared)), "")


def syncs(application: LiveApplication, events: Sequence[Manifest] = ()) -> list[Sync]:
    """Return the known syncs, oldest first. One sync can appear several times in a row."""
    finished = []
    for entry in mappings(application.manifest, "status", "history"):
        end = text(entry, "deployedAt")
        start = text(entry, "deployStartedAt") or end
        finished.append(Sync(commit=text(entry, "revision"), started=start, finished=end))

    # The history has a limited length, so an older event does not stand for an unfinished sync.
    oldest = finished[0].started if finished else ""
    started = [each for each in sync_starts(events) if each.started > oldest]
    known = sorted([*finished, *started], key=lambda each: each.started)

    last = Sync(commit=_last_attempt(application), started=application.status("operationState", "startedAt"))
    if not known or not last.started or last.started >= known[-1].started:
        known.append(last)
    return [each for each in known if COMMIT.fullmatch(each.commit)]


def _last_attempt(application: LiveApplication) -> str:
    return (
        application.status("operationState", "syncResult", "revision")
        or application.status("operationState", "operation", "sync", "revision")
        or application.applied
    )
