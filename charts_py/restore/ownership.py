"""Store the progress of a restore in a ConfigMap, and let only its current owner change the cluster.

A command can be suspended between its check of the ownership and its next request. It therefore first
announces each update or deletion in the ConfigMap, which succeeds only for the owner. The request itself
carries the object's UID and resource version. A new owner annotates the announced object, which changes its
resource version, so the API server rejects the former owner's request whenever it arrives.

A creation cannot have such a precondition. Each object is therefore created in a form that has no effect if
it arrives late: it is empty, needs a second object, or is garbage-collected with the restore's namespace.
"""

from __future__ import annotations

import json
import secrets
from dataclasses import asdict
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.contract.merge_patch import merge_patch
from charts_py.restore import region
from charts_py.restore.cluster import Cluster, resource_of
from charts_py.restore.decisions import format_1
from charts_py.restore.decisions.errors import ConflictError, RestoreError
from charts_py.restore.decisions.inventory import is_terminating, namespaces_of
from charts_py.restore.decisions.progress import Progress
from charts_py.restore.polling import Attempt, Obstacle, poll

_FORMAT: Final = "2"
_CONFIG_MAP: Final = names.RESTORE_NAMESPACE
_TOUCHED_ANNOTATION: Final = f"{names.API_GROUP}/restore-request"


class Owner:
    """One command's right to change the cluster. If `incident` is set, the right ends with that recovery."""

    def __init__(self, cluster: Cluster, progress: Progress, incident: str = "") -> None:
        self.cluster = cluster
        self.progress = progress
        self.token = secrets.token_hex(4)
        self._incident = incident
        self._stored: Manifest = {}

    def take_over(self, expected: Progress | None) -> None:
        """Become the owner, if the cluster's restore is still `expected`, and adopt its latest progress."""
        poll(self.cluster, lambda: self._claim_record(expected))
        poll(self.cluster, self._invalidate_announced_request)

    def _claim_record(self, expected: Progress | None) -> None:
        self._check_incident()
        stored = _read(self.cluster)
        if stored is not None and text(stored, "data", "owner") == self.token:
            self._stored = stored
            return
        current = _parse(self.cluster, stored)
        if _stage(current) != _stage(expected):
            raise RestoreError("another terminal has started or ended a restore; run the command again")

        self.progress = current or self.progress
        if stored is None:
            metadata = {"name": _CONFIG_MAP, "namespace": names.VELERO_NAMESPACE}
            record = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": self._data()}
            self._stored = self.cluster.create_object(record)
        else:
            self._stored = self.cluster.update_object(stored, {"data": self._data()})

    def _invalidate_announced_request(self) -> None:
        announced = json.loads(text(self._stored, "data", "request") or "null")
        if announced is None:
            return
        live = self.cluster.find(announced["resource"], announced["name"], announced["namespace"])
        if live is not None and live["metadata"]["resourceVersion"] == announced["resourceVersion"]:
            self.cluster.update_object(live, _new_annotation())

    def _data(self) -> dict[str, str]:
        return {"format": _FORMAT, "owner": self.token, "progress": json.dumps(asdict(self.progress))}

    def check(self) -> None:
        """Raise RestoreError if the command may change nothing more."""
        stored = _read(self.cluster)
        if stored is None or text(stored, "data", "owner") != self.token:
            raise RestoreError("another terminal has taken over the restore, so this command stops")
        self._stored = stored
        self._check_incident()

    def _check_incident(self) -> None:
        if self._incident and region.incident(self.cluster) != self._incident:
            raise RestoreError(
                "the region has left recovery mode or lost its namespace again, so this command stops. "
                f"Run `novacron restore cancel {self.progress.source}`, or set backup.recovering and restore "
                "with --start-over"
            )

    def save(self, *, announced: Manifest | None = None) -> None:
        data = self._data()
        if announced is not None:
            keys = ("name", "namespace", "resourceVersion")
            request = {key: text(announced, "metadata", key) for key in keys}
            data["request"] = json.dumps({"resource": resource_of(announced), **request})
        try:
            self._stored = self.cluster.update_object(self._stored, {"data": data})
        except ConflictError:
            # The command may have missed the response to its own last update.
            self.check()
            raise
        self._check_incident()

    def create(self, manifest: Manifest) -> Manifest:
        self.save()
        return self.cluster.create_object(manifest)

    def create_if_missing(self, manifest: Manifest) -> Manifest:
        metadata = manifest["metadata"]
        live = self.cluster.find(resource_of(manifest), metadata["name"], metadata.get("namespace", ""))
        return live or self.create(manifest)

    def update(self, observed: Manifest, changes: Manifest) -> None:
        if merge_patch(observed, changes) != observed:
            self.save(announced=observed)
            self.cluster.update_object(observed, changes)

    def touch(self, observed: Manifest) -> None:
        """Change only an annotation, so that the object's controller looks at it now."""
        self.update(observed, _new_annotation())

    def delete(self, observed: Manifest) -> None:
        if not is_terminating(observed):
            self.save(announced=observed)
            self.cluster.delete_object(observed)

    def retry_until_done(self, attempt: Attempt) -> None:
        """Like `poll`, but stop as soon as the command may change nothing more."""

        def checked_attempt() -> Obstacle | str | None:
            self.check()
            return attempt()

        poll(self.cluster, checked_attempt)


def read_progress(cluster: Cluster, *, may_be_unreadable: bool = False) -> Progress | None:
    """Return the progress of the cluster's latest restore, if it had one."""
    stored = _read(cluster)
    progress = _parse(cluster, stored)
    if stored is not None and progress is None and not may_be_unreadable:
        raise RestoreError(
            f"cannot read the ConfigMap {names.VELERO_NAMESPACE}/{_CONFIG_MAP}; use the version of novacron "
            "that started that restore, or restore with --start-over"
        )
    return progress


def read_operations(cluster: Cluster) -> list[Progress]:
    progress = read_progress(cluster)
    return [progress] if progress else []


def _read(cluster: Cluster) -> Manifest | None:
    return cluster.find("configmaps", _CONFIG_MAP, names.VELERO_NAMESPACE)


def _parse(cluster: Cluster, stored: Manifest | None) -> Progress | None:
    version = text(stored, "data", "format")
    try:
        fields = json.loads(text(stored, "data", "progress"))
        if version == "1":
            namespaces = namespaces_of([names.NAMESPACE, *fields["volumes"]])
            return format_1.convert(fields, cluster.storage(namespaces), cluster.workloads(namespaces))
        return Progress.from_json(fields) if version == _FORMAT else None
    except (KeyError, TypeError, ValueError):
        return None


def _stage(progress: Progress | None) -> str:
    return f"{progress.id} {progress.state}" if progress else ""


def _new_annotation() -> Manifest:
    return {"metadata": {"annotations": {_TOUCHED_ANNOTATION: secrets.token_hex(4)}}}
