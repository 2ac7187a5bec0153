"""Check that no object with data loses its UID, and no delete hook runs, without consent to that object.

Consent has two parts: `novacron diff` reported a danger, and someone confirmed the object. Argo CD cannot ask
before it runs a hook or replaces an object with `Force=true,Replace=true`. For these, merging a pull request
whose danger names the object is the confirmation.

This module imports nothing from NovaCron. It reads only the events of the API servers, the JSON output of the
diff, and the UIDs that Argo CD was waiting for when an administrator confirmed.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

_DELETE_HOOKS: Final = {
    "argocd.argoproj.io/hook": {"PreDelete", "PostDelete"},
    "helm.sh/hook": {"pre-delete", "post-delete"},
}
_DATA_KINDS: Final = ("CustomResourceDefinition", "Namespace", "PersistentVolumeClaim")


class Name(NamedTuple):
    """An object's cluster, its kind, and its name as `namespace/name` or `name`."""

    cluster: str
    kind: str
    path: str

    def __str__(self) -> str:
        return f"{self.kind} {self.path} in {self.cluster}"


@dataclass(frozen=True, kw_only=True)
class Event:
    """An event of a watch. `type` is `ADDED`, `MODIFIED` or `DELETED`."""

    cluster: str
    type: str
    object: Mapping[str, Any]

    @property
    def uid(self) -> str:
        return str(self.object["metadata"]["uid"])

    @property
    def name(self) -> Name:
        metadata = self.object["metadata"]
        path = f"{metadata.get('namespace', '')}/{metadata['name']}".removeprefix("/")
        return Name(self.cluster, self.object["kind"], path)

    def annotation(self, key: str) -> str:
        return str(self.object["metadata"].get("annotations", {}).get(key, ""))

    def annotation_entries(self, key: str) -> set[str]:
        return {entry.strip() for entry in self.annotation(key).split(",")}


@dataclass(kw_only=True)
class Ledger:
    """The consent that has been given since every region was last in sync, and what it has been used for.

    Attributes:
        confirmed: The UIDs of the objects that were waiting when someone confirmed their deletion.
        lost: The objects with data that have been deleted, by UID.
        hook_runs: The delete hooks that have run.
    """

    confirmed: set[str] = field(default_factory=set)
    lost: dict[str, Name] = field(default_factory=dict)
    hook_runs: list[Name] = field(default_factory=list)
    _dangers: dict[Name, str] = field(default_factory=dict)
    _by_uid: dict[str, Event] = field(default_factory=dict)
    _by_name: dict[Name, Event] = field(default_factory=dict)

    def record_review(self, verdicts: Iterable[Mapping[str, Any]]) -> None:
        """Record the dangers of a merged pull request."""
        for verdict in verdicts:
            dangers = [risk["consequence"] for risk in verdict["risks"] if risk["severity"] == "danger"]
            kind, _, path = verdict["object"].partition(" ")
            for cluster in (verdict["places"] or [""]) if dangers else ():
                name = Name(cluster, kind.partition(".")[0], path)
                self._dangers[name] = " ".join([self._dangers.get(name, ""), *dangers])

    def expire(self, undelivered: Collection[Name] = ()) -> None:
        """Withdraw all consent. When every region is in sync, none of it can apply to a later deletion.

        A danger stays valid for the `undelivered` objects, whose reviewed change an override has stopped.
        """
        self._dangers = {name: text for name, text in self._dangers.items() if name in undelivered}
        self.confirmed.clear()

    def violations(self, events: Iterable[Event]) -> Iterator[str]:
        """Record these events, and yield each loss and each hook run that lacks consent."""
        for event in events:
            is_new = event.uid not in self._by_uid
            self._by_uid[event.uid] = self._by_name[event.name] = event
            is_deleted = event.type == "DELETED" or "deletionTimestamp" in event.object["metadata"]
            if is_new and _is_delete_hook(event):
                self.hook_runs.append(event.name)
                if not self._names_hook(event.name):
                    yield f"{event.name}: this delete hook ran, but no danger in the diff named it"
            if is_deleted and _holds_data(event) and event.uid not in self.lost:
                self.lost[event.uid] = event.name
                yield from self._missing_consent(event)

    def _names_hook(self, hook: Name) -> bool:
        return hook in self._dangers or any(hook.path in text for text in self._dangers.values())

    def _missing_consent(self, event: Event) -> Iterator[str]:
        causes = [event, *self._containers(event)]
        if not any(cause.name in self._dangers for cause in causes):
            yield f"{event.name}: deleted, but the diff reported no danger"
        if not any(cause.uid in self.confirmed or _is_replaced_by_force(cause) for cause in causes):
            yield f"{event.name}: deleted, but nobody confirmed that object"

    def _containers(self, event: Event) -> Iterator[Event]:
        """Yield the objects whose deletion makes Kubernetes delete this one: its Namespace and its owners."""
        metadata = event.object["metadata"]
        namespace = Name(event.cluster, "Namespace", metadata.get("namespace", ""))
        if namespace in self._by_name:
            yield self._by_name[namespace]
        for owner in metadata.get("ownerReferences", ()):
            if owner["uid"] in self._by_uid:
                yield self._by_uid[owner["uid"]]


def _holds_data(event: Event) -> bool:
    retention = event.object.get("spec", {}).get("persistentVolumeClaimRetentionPolicy", {})
    return event.object["kind"] in _DATA_KINDS or retention.get("whenDeleted") == "Delete"


def _is_delete_hook(event: Event) -> bool:
    return any(phases & event.annotation_entries(key) for key, phases in _DELETE_HOOKS.items())


def _is_replaced_by_force(event: Event) -> bool:
    return {"Force=true", "Replace=true"} <= event.annotation_entries("argocd.argoproj.io/sync-options")
