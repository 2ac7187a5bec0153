"""Make Argo CD sync one commit, and confirm deletions as an administrator would."""

from __future__ import annotations

import datetime
import random
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final
from urllib.error import HTTPError

from charts_py.contract.accessors import mappings, value_at
from charts_py.contract.manifest import ObjectId
from tests.e2e import argo
from tests.e2e.history.clusters import Clusters
from tests.e2e.history.comparison import Key, Objects
from tests.e2e.kubectl import Object
from tests.harness.wait import WaitTimeoutError, wait_until

_APPLICATIONS: Final = f"/apis/argoproj.io/v1alpha1/namespaces/{argo.NAMESPACE}/applications"
_REFRESH: Final = "argocd.argoproj.io/refresh"
_APPROVED: Final = "argocd.argoproj.io/deletion-approved"
_LONG_AGO: Final = "2020-01-01T00:00:00Z"

_SYNC_SECONDS: Final = 150
_SETTLE_SECONDS: Final = 90
_HEAD_START_SECONDS: Final = 30
"""An Application may be unable to finish before the others have started, so its head start is limited."""
_POLL_SECONDS: Final = 0.5
_BACKOFF_SECONDS: Final = 4
_EARLY_RETRIES: Final = 6
"""Fewer than the retry limit of a rollout's Applications, so that they keep some retries of normal length."""


@dataclass(kw_only=True)
class Sync:
    """The sync of one commit.

    Attributes:
        changed_paths: The files that the commit changes. To save time, only the Applications that depend on
            them are refreshed. With None, all are.
        previous: The live objects before the commit. With None, the caller confirms the deletions.
        confirmed: The objects that still existed when Argo CD asked to confirm their deletion.
    """

    clusters: Clusters
    revision: str
    changed_paths: Collection[str] | None
    previous: Objects | None
    confirmed: set[Key] = field(default_factory=set)
    _refreshed: set[str] = field(default_factory=set)
    _approved: set[tuple[str, str]] = field(default_factory=set)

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

        def is_synced() -> bool:
            return not self._advance(None)

        # An Application can create another one, so a problem may still disappear after all are Synced.
        for description, probe, seconds in (
            ("all Applications are Synced", is_synced, _SYNC_SECONDS),
            ("the clusters are as expected", lambda: is_synced() and not problems(), _SETTLE_SECONDS),
        ):
            wait_until(description, probe, seconds=seconds, details=state, interval=_POLL_SECONDS)

    def _give_head_start(self, names: Collection[str]) -> None:
        def has_tried() -> bool:
            return all(_is_retrying(application) for application in self._advance(names).values())

        with suppress(WaitTimeoutError):
            wait_until("a head start", has_tried, seconds=_HEAD_START_SECONDS, interval=_POLL_SECONDS)

    def _advance(self, names: Collection[str] | None) -> dict[str, Object]:
        """Confirm deletions, refresh the named Applications or all, and return the unfinished ones."""
        unfinished = {}
        for name, application in self._applications().items():
            self._confirm_deletions(name, application)
            if names is not None and name not in names:
                continue
            if name not in self._refreshed and self._is_affected(application):
                self._refreshed.add(name)
                self._annotate(name, _REFRESH, "normal")
            elif self._is_synced(application):
                continue
            elif names is None:
                self._poll(name, application)
                self._shorten_backoff(name, application)
            unfinished[name] = application
        return unfinished

    def _is_affected(self, application: Object) -> bool:
        source, project = application["spec"]["source"], application["spec"]["project"]
        is_rollout = value_at(source, "directory", "jsonnet", "tlas")
        if self.changed_paths is None or is_rollout or len(source["targetRevision"]) == len(self.revision):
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

    def _confirm_deletions(self, name: str, application: Object) -> None:
        """Confirm once for each sync operation that asks for it, and record the objects that were waiting."""
        operation = value_at(application, "status", "operationState") or {}
        is_waiting = operation.get("phase") == "Running" and "pruning confirmation" in operation.get(
            "message", ""
        )
        if self.previous is None or not is_waiting or (name, operation["startedAt"]) in self._approved:
            return
        self._approved.add((name, operation["startedAt"]))
        cluster = application["spec"]["destination"].get("name", self.clusters.hub_name)
        waiting = {}
        for resource in mappings(application, "status", "resources"):
            key = cluster, _identity(resource)
            if resource.get("requiresPruning") and resource.get("requiresDeletionConfirmation"):
                waiting[key] = self.previous[key]
        live = self.clusters.read_live(waiting)
        self.confirmed |= {
            key for key in waiting if key in live and "deletionTimestamp" not in live[key]["metadata"]
        }
        self._annotate(name, _APPROVED, datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ"))

    def _poll(self, name: str, application: Object) -> None:
        """Refresh an idle Application again, as Argo CD's polling would. Its project may have changed."""
        reconciled = value_at(application, "status", "reconciledAt") or _LONG_AGO
        if "operation" not in application and _seconds_since(reconciled) > _BACKOFF_SECONDS:
            self._annotate(name, _REFRESH, "normal")

    def _shorten_backoff(self, name: str, application: Object) -> None:
        """Start the next retry early. A sync often fails only because it runs before another one."""
        operation = value_at(application, "status", "operationState") or {}
        if not _is_retrying(application) or "finishedAt" not in operation:
            return
        if (
            operation["retryCount"] <= _EARLY_RETRIES
            and _seconds_since(operation["finishedAt"]) > _BACKOFF_SECONDS
        ):
            version = {"resourceVersion": application["metadata"]["resourceVersion"]}
            self._patch(name, {"metadata": version, "status": {"operationState": {"finishedAt": _LONG_AGO}}})

    def _applications(self) -> dict[str, Object]:
        return {app["metadata"]["name"]: app for app in self.clusters.hub.request(_APPLICATIONS)["items"]}

    def _annotate(self, name: str, annotation: str, value: str) -> None:
        self._patch(name, {"metadata": {"annotations": {annotation: value}}})

    def _patch(self, name: str, patch: Object) -> None:
        with suppress(HTTPError):  # Argo CD may have just changed or deleted the Application
            self.clusters.hub.request(f"{_APPLICATIONS}/{name}", patch)


def _seconds_since(timestamp: str) -> float:
    return (datetime.datetime.now(datetime.UTC) - datetime.datetime.fromisoformat(timestamp)).total_seconds()


def _is_retrying(application: Object) -> bool:
    return "operation" in application and bool(
        value_at(application, "status", "operationState", "retryCount")
    )


def _manages_argo_objects(application: Object) -> bool:
    return bool(application["spec"]["destination"].get("namespace") == argo.NAMESPACE)


def _identity(resource: Mapping[str, str]) -> ObjectId:
    group, namespace = resource.get("group", ""), resource.get("namespace", "")
    return ObjectId(group=group, kind=resource["kind"], namespace=namespace, name=resource["name"])
