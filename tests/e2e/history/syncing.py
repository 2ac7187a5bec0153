"""Make Argo CD sync the newest commit, without waiting for its polls and backoffs."""

from __future__ import annotations

import datetime
import math
import random
import time
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from charts_py.contract.accessors import value_at
from tests.e2e import argo
from tests.e2e.history.clusters import Clusters
from tests.e2e.kubectl import Object
from tests.harness.wait import WaitTimeoutError, wait_until

_REFRESH: Final = "argocd.argoproj.io/refresh"
_COMMIT_LENGTH: Final = 40
_LONG_AGO: Final = "2020-01-01T00:00:00Z"

_SYNC_SECONDS: Final = 180
_HEAD_START_SECONDS: Final = 15
"""An Application may be unable to finish before the others have started, so its head start is limited."""
_REST_SECONDS: Final = 30
_QUIET_SECONDS: Final = 3
"""Argo CD is at rest if no Application has changed for this long."""
_POLL_SECONDS: Final = 0.7
_BACKOFF_SECONDS: Final = 2
_REFRESH_SECONDS: Final = 4
_EARLY_RETRIES: Final = 6
"""Fewer than the retry limit of a rollout's Applications, so that they keep some retries of normal length."""


@dataclass(kw_only=True)
class Sync:
    """The sync of the newest commit.

    Attributes:
        changed_paths: The files that have changed since the last complete sync. To save time, only the
            Applications that depend on them are refreshed. With None, all are.
        attend: Called with each Application at every poll. It can act on the Application, or raise an error.
        stall_seconds: Fail early if neither an Application nor a problem changes for this long.
    """

    clusters: Clusters
    revision: str
    changed_paths: Collection[str] | None = None
    attend: Callable[[Object], None] = lambda application: None
    stall_seconds: float = math.inf
    _refreshed: set[str] = field(default_factory=set)
    _last_state: object = None
    _changed_at: float = 0

    def run(self, rng: random.Random, problems: Callable[[], list[str]], *, parents_first: bool) -> None:
        """Refresh the Applications in a random order, and wait until they are Synced and no problem is left.

        In production, too, each Application notices a commit at another time.

        Raises:
            WaitTimeoutError: An Application did not finish, or a problem remained.
        """
        applications = {name: app for name, app in self._applications().items() if self._is_affected(app)}
        parents = {name for name, app in applications.items() if _manages_argo_objects(app)}
        if parents_first:
            self._give_head_start(parents)
        others = sorted(applications.keys() - parents)
        self._give_head_start(rng.sample(others, len(others) // 2))

        def state() -> str:
            unfinished = [argo.describe(app, name) for name, app in self._advance(None).items()]
            return "\n".join([*problems(), *unfinished])

        def is_done() -> bool:
            unfinished = self._advance(None)
            # An Application can create another one, so a problem may still disappear after all are Synced.
            remaining = _progress(unfinished) or problems()
            if remaining and self._seconds_unchanged(remaining) > self.stall_seconds:
                raise WaitTimeoutError(f"no progress for {self.stall_seconds:.0f} s\n{state()}")
            return not remaining

        description = "all Applications are Synced, and the clusters are as expected"
        wait_until(description, is_done, seconds=_SYNC_SECONDS, details=state, interval=_POLL_SECONDS)

    def rest(self) -> None:
        """Refresh the Applications, and wait until Argo CD has synced as much as it can.

        An Application that keeps failing may never come to rest, so running out of time is not an error.
        """

        def is_at_rest() -> bool:
            unfinished = self._advance(None, hurries=False)
            is_quiet = self._seconds_unchanged(_progress(unfinished)) > _QUIET_SECONDS
            return is_quiet and all(map(_is_waiting, unfinished.values()))

        with suppress(WaitTimeoutError):
            wait_until("Argo CD is at rest", is_at_rest, seconds=_REST_SECONDS, interval=_POLL_SECONDS)

    def _seconds_unchanged(self, state: object) -> float:
        if state != self._last_state:
            self._last_state, self._changed_at = state, time.monotonic()
        return time.monotonic() - self._changed_at

    def _give_head_start(self, names: Collection[str]) -> None:
        def has_tried() -> bool:
            unfinished = self._advance(names).values()
            return all(_is_retrying(app) or "waiting for" in _message(app) for app in unfinished)

        with suppress(WaitTimeoutError):
            wait_until("a head start", has_tried, seconds=_HEAD_START_SECONDS, interval=_POLL_SECONDS)

    def _advance(self, names: Collection[str] | None, *, hurries: bool = True) -> dict[str, Object]:
        """Refresh the named Applications or all, and return the unfinished ones."""
        unfinished = {}
        for name, application in self._applications().items():
            self.attend(application)
            if names is not None and name not in names:
                continue
            if name not in self._refreshed and self._is_affected(application) and not _is_pinned(application):
                self._refreshed.add(name)
                self._refresh(name)
            elif self._is_synced(application):
                continue
            elif names is None:
                if hurries:
                    self._poll(name, application)
                self._shorten_backoff(name, application, _EARLY_RETRIES if hurries else 1)
            unfinished[name] = application
        return unfinished

    def _is_affected(self, application: Object) -> bool:
        source, project = application["spec"]["source"], application["spec"]["project"]
        is_rollout = value_at(source, "directory", "jsonnet", "tlas")
        if self.changed_paths is None or is_rollout or _is_pinned(application):
            return True
        directory = f"{source.get('path')}/"
        return any(
            path.startswith(directory) or path.endswith(f"{project}.yaml") for path in self.changed_paths
        )

    def _is_synced(self, application: Object) -> bool:
        sync, source = value_at(application, "status", "sync") or {}, application["spec"]["source"]
        is_busy = (
            "operation" in application
            or _REFRESH in application["metadata"].get("annotations", {})
            or "deletionTimestamp" in application["metadata"]
        )
        is_current = value_at(sync, "comparedTo", "source") == source and (
            "chart" in source or sync.get("revision") == self.revision or not self._is_affected(application)
        )
        return not is_busy and is_current and sync["status"] == "Synced"

    def _poll(self, name: str, application: Object) -> None:
        """Refresh an idle Application again, as Argo CD's polling would. Its project may have changed."""
        if _is_pinned(application) and value_at(application, "status", "sync", "status") == "Synced":
            return  # it waits for its rollout
        reconciled = value_at(application, "status", "reconciledAt") or _LONG_AGO
        if "operation" not in application and _seconds_since(reconciled) > _REFRESH_SECONDS:
            self._refresh(name)

    def _shorten_backoff(self, name: str, application: Object, early_retries: int) -> None:
        """Start the next retry early. A sync often fails only because it runs before another one."""
        operation = value_at(application, "status", "operationState") or {}
        if not _is_retrying(application) or "finishedAt" not in operation:
            return
        is_early = operation["retryCount"] <= early_retries or argo.is_outdated(application)
        if is_early and _seconds_since(operation["finishedAt"]) > _BACKOFF_SECONDS:
            argo.patch_if_unchanged(
                self.clusters.hub, application, {"status": {"operationState": {"finishedAt": _LONG_AGO}}}
            )

    def _applications(self) -> dict[str, Object]:
        return {app["metadata"]["name"]: app for app in self.clusters.hub.request(argo.APPLICATIONS)["items"]}

    def _refresh(self, name: str) -> None:
        argo.patch_application(self.clusters.hub, name, {"metadata": {"annotations": {_REFRESH: "normal"}}})


def _seconds_since(timestamp: str) -> float:
    return (datetime.datetime.now(datetime.UTC) - datetime.datetime.fromisoformat(timestamp)).total_seconds()


def _is_pinned(application: Object) -> bool:
    """Return whether a rollout sets the commit. Argo CD notices that change without a refresh."""
    return len(application["spec"]["source"].get("targetRevision", "")) == _COMMIT_LENGTH


def _is_retrying(application: Object) -> bool:
    return "operation" in application and bool(
        value_at(application, "status", "operationState", "retryCount")
    )


def _message(application: Object) -> str:
    """Return the message of the running sync operation, if there is one."""
    message = value_at(application, "status", "operationState", "message")
    return str(message or "") if "operation" in application else ""


def _is_waiting(application: Object) -> bool:
    """Return whether Argo CD has done for an unfinished Application what it can do now."""
    if "operation" not in application:
        return _REFRESH not in application["metadata"].get("annotations", {})
    return "waiting for" in _message(application) or "Retrying attempt" in _message(application)


def _progress(applications: Mapping[str, Object]) -> dict[str, object]:
    """Return the fields of each Application that change while Argo CD makes progress."""
    progress: dict[str, object] = {}
    for name, application in applications.items():
        sync = value_at(application, "status", "sync") or {}
        progress[name] = application["spec"], sync.get("status"), sync.get("revision"), _message(application)
    return progress


def _manages_argo_objects(application: Object) -> bool:
    return bool(application["spec"]["destination"].get("namespace") == argo.NAMESPACE)
