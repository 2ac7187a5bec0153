"""Wait while Argo CD finds and syncs the newest commit.

Never refresh an Application from a test. A refresh bypasses Argo CD's caches, and hides the faults in them.
"""

from __future__ import annotations

import datetime
import math
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from charts_py.contract.accessors import value_at
from tests.e2e.history.clusters import Clusters
from tests.harness import argo
from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import Object
from tests.harness.wait import WaitTimeoutError, wait_until

_COMMIT_LENGTH: Final = 40
_LONG_AGO: Final = "2020-01-01T00:00:00Z"

_SYNC_SECONDS: Final = 600
_REST_SECONDS: Final = 30
_QUIET_SECONDS: Final = 3
"""Argo CD is at rest if no Application has changed for this long."""
_CHECK_SECONDS: Final = 0.7
_BACKOFF_SECONDS: Final = 2


@dataclass(kw_only=True)
class Sync:
    """The sync of the newest commit.

    Attributes:
        attend: Called with each Application at every check. It can act on the Application, or raise an error.
        pinned_revision: Returns the commit of an Application that is not meant to get the newest one.
        stall_seconds: Fail early if neither an Application nor a problem changes for this long.
    """

    clusters: Clusters
    revision: str
    attend: Callable[[Object], None] = lambda application: None
    pinned_revision: Callable[[Object], str | None] = lambda application: None
    stall_seconds: float = math.inf
    _seen_states: set[str] = field(default_factory=set)
    _changed_at: float = 0

    def run(self, problems: Callable[[], list[str]]) -> None:
        """Wait until the Applications are Synced and no problem is left.

        Raises:
            WaitTimeoutError: An Application did not finish, or a problem remained.
        """

        def state() -> str:
            unfinished = [argo.describe(app, name) for name, app in self._unfinished().items()]
            return "\n".join([*problems(), *unfinished])

        def is_done() -> bool:
            # An Application can create another one, so a problem may still disappear after all are Synced.
            remaining = _progress(self._unfinished()) or problems()
            if remaining and self._seconds_unchanged(remaining) > self.stall_seconds:
                raise WaitTimeoutError(f"no progress for {self.stall_seconds:.0f} s\n{state()}")
            return not remaining

        description = "all Applications are Synced, and the clusters are as expected"
        wait_until(description, is_done, seconds=_SYNC_SECONDS, details=state, interval=_CHECK_SECONDS)

    def rest(self, quiet_seconds: float = _QUIET_SECONDS) -> None:
        """Wait until Argo CD has noticed the commit, and has synced as much as it can.

        An Application that keeps failing may never come to rest, so running out of time is not an error.
        """

        def is_at_rest() -> bool:
            unfinished = self._unfinished()
            is_quiet = self._seconds_unchanged(_progress(unfinished)) > quiet_seconds
            return is_quiet and all(map(self._is_waiting, unfinished.values()))

        with suppress(WaitTimeoutError):
            wait_until("Argo CD is at rest", is_at_rest, seconds=_REST_SECONDS, interval=_CHECK_SECONDS)

    def _seconds_unchanged(self, states: list[str]) -> float:
        """Return the time since the last new state. Retries only cycle through the same states."""
        if not self._seen_states.issuperset(states):
            self._seen_states.update(states)
            self._changed_at = time.monotonic()
        return time.monotonic() - self._changed_at

    def _unfinished(self) -> dict[str, Object]:
        unfinished = {}
        for name, application in self.clusters.applications().items():
            self.attend(application)
            if not self._is_synced(application):
                unfinished[name] = application
        return unfinished

    def _has_compared(self, application: Object) -> bool:
        """Return whether Argo CD has compared the Application with the commit that it should run."""
        sync, source = value_at(application, "status", "sync") or {}, application["spec"]["source"]
        if value_at(sync, "comparedTo", "source") != source:
            return False
        return "chart" in source or sync.get("revision") == (
            self.pinned_revision(application) or self.revision
        )

    def _is_synced(self, application: Object) -> bool:
        if "operation" in application or "deletionTimestamp" in application["metadata"]:
            return False
        return self._has_compared(application) and application["status"]["sync"]["status"] == "Synced"

    def _is_waiting(self, application: Object) -> bool:
        """Return whether Argo CD has done for an unfinished Application what it can do now."""
        if not _is_pinned(application) and not self._has_compared(application):
            return False
        message = _message(application)
        return "operation" not in application or "waiting for" in message or _is_retrying(application)


def shorten_backoff(hub: ControlPlane, application: Object) -> None:
    """Start the next retry of a failed sync after two seconds, by backdating the failure."""
    failed_at = value_at(application, "status", "operationState", "finishedAt")
    if _is_retrying(application) and failed_at and _seconds_since(failed_at) > _BACKOFF_SECONDS:
        argo.patch_if_unchanged(hub, application, {"status": {"operationState": {"finishedAt": _LONG_AGO}}})


def _seconds_since(timestamp: str) -> float:
    return (datetime.datetime.now(datetime.UTC) - datetime.datetime.fromisoformat(timestamp)).total_seconds()


def _is_pinned(application: Object) -> bool:
    """Return whether a rollout or an override sets the commit."""
    return len(application["spec"]["source"].get("targetRevision", "")) == _COMMIT_LENGTH


def _is_retrying(application: Object) -> bool:
    return "operation" in application and bool(
        value_at(application, "status", "operationState", "retryCount")
    )


def _message(application: Object) -> str:
    """Return the message of the running sync operation, if there is one."""
    message = value_at(application, "status", "operationState", "message")
    return str(message or "") if "operation" in application else ""


def _progress(applications: Mapping[str, Object]) -> list[str]:
    """Describe each Application by the fields that change while Argo CD makes progress."""
    states = []
    for name, application in applications.items():
        sync = value_at(application, "status", "sync") or {}
        activity = "retrying" if _is_retrying(application) else _message(application)
        states.append(f"{name} {application['spec']} {sync.get('status')} {sync.get('revision')} {activity}")
    return states
