"""Read and write the ConfigMap that has one entry for each unfinished or recent operation.

The entries share one object, so that the API server decides which of two new operations gets a claim.

The ConfigMap has `format`, and for each operation a key `operation.ID` with its `owner`, last `request` and
`progress` as JSON. Format 1 (3.4.0) and format 2 (3.5.0) are converted at the first write, and the converted
entry stays until its history is on the volumes. An unknown format requires `--start-over`.
"""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, text
from charts_py.contract.manifest import Manifest
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions import format_1, format_2, lifecycle
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.decisions.inventory import namespaces_of
from charts_py.restore.decisions.progress import Progress
from charts_py.restore.decisions.scope import MAX_VOLUMES

FORMAT: Final = "3"
_NAME: Final = names.RESTORE_NAMESPACE
_KEY_PREFIX: Final = "operation."
_MAX_ENDED: Final = 20
"""An undo needs no entry. That of an ended operation only lets a repeated command recognize it."""


@dataclass(kw_only=True)
class Entry:
    progress: Progress
    owner: str = ""
    request: dict[str, str] | None = None
    """The object that the owner last announced to change."""

    @property
    def data(self) -> dict[str, str]:
        return {f"{_KEY_PREFIX}{self.progress.id}": json.dumps(self, default=vars)}


@dataclass(kw_only=True)
class Ledger:
    stored: Manifest | None
    entries: dict[str, Entry] = field(default_factory=dict)

    @property
    def operations(self) -> list[Progress]:
        """The oldest operation is first."""
        return sorted((each.progress for each in self.entries.values()), key=lambda each: each.number)

    @property
    def next_number(self) -> int:
        return max((each.number for each in self.operations), default=0) + 1

    def compact(self, new_volumes: int) -> None:
        """Make room for a new operation. A ConfigMap holds at most 1 MiB."""
        ended = [each for each in self.operations if each.has_ended and each.has_history]
        for progress in ended:
            progress.claims, progress.checks, progress.running = {}, {}, []
        volumes = new_volumes + sum(len(each.volumes) for each in self.operations)
        while ended and (len(ended) > _MAX_ENDED or volumes > MAX_VOLUMES):
            oldest = ended.pop(0)
            volumes -= len(oldest.volumes)
            del self.entries[oldest.id]


def read(cluster: Cluster, *, may_be_unreadable: bool = False) -> Ledger:
    ledger = Ledger(stored=cluster.find("configmaps", _NAME, names.VELERO_NAMESPACE))
    data = mapping(ledger.stored, "data")
    for key, value in data.items():
        try:
            if key.startswith(_KEY_PREFIX):
                fields = json.loads(value)
                entry = Entry(**{**fields, "progress": Progress.from_json(fields["progress"])})
                ledger.entries[entry.progress.id] = entry
        except KeyError, TypeError, ValueError:
            _refuse_unless(may_be_unreadable)

    # With --start-over, an earlier release writes its own format beside our entries.
    if ledger.stored is not None and data.get("format") != FORMAT:
        try:
            entry = _convert(cluster, ledger.stored)
            entry.progress.number = ledger.next_number
            ledger.entries[entry.progress.id] = entry
        except KeyError, TypeError, ValueError:
            _refuse_unless(may_be_unreadable)
    return ledger


def _refuse_unless(may_be_unreadable: bool) -> None:
    if not may_be_unreadable:
        raise RestoreError(
            f"cannot read the ConfigMap {names.VELERO_NAMESPACE}/{_NAME}; use the version of novacron "
            "that started that restore, or restore with --start-over"
        ) from None


def _convert(cluster: Cluster, stored: Manifest) -> Entry:
    version, fields = stored["data"]["format"], json.loads(stored["data"]["progress"])
    if version == "1":
        namespaces = namespaces_of([names.NAMESPACE, *fields["volumes"]])
        progress = format_1.convert(fields, cluster.storage(namespaces), cluster.workloads(namespaces))
    elif version == "2":
        progress = Progress.from_json(fields)
        if progress.state in ("undoing", "undone"):
            storage = cluster.storage(namespaces_of(lifecycle.origin(progress).volumes))
            progress = format_2.convert_undo(progress, storage)
    else:
        raise ValueError(version)
    return Entry(progress=progress, request=json.loads(text(stored, "data", "request") or "null"))


def write(cluster: Cluster, ledger: Ledger) -> Manifest:
    """Raise ConflictError if the ConfigMap has changed since it was read."""
    data = {"format": FORMAT}
    for entry in ledger.entries.values():
        data |= entry.data
    if ledger.stored is None:
        metadata = {"name": _NAME, "namespace": names.VELERO_NAMESPACE}
        return cluster.create_object(
            {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}
        )
    removals = dict.fromkeys(mapping(ledger.stored, "data"))
    return cluster.update_object(ledger.stored, {"data": removals | data})
