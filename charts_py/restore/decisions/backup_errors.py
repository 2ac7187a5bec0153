"""Decide which namespaces lack data in a backup that has partially failed."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, text, texts
from charts_py.contract.manifest import Manifest
from charts_py.restore.decisions.inventory import BackupContents, uid
from charts_py.restore.decisions.selection import Gaps

_UNUSED_CLAIM: Final = re.compile(r"PVC \S+ has no volume backing this claim")
_MISSING_CLAIM: Final = re.compile(
    r"failed to get PVC \S+ for Volume \S+ persistentvolumeclaims \S+ not found"
)
_FAILED_ACTION: Final = re.compile(r"error executing custom action \(groupResource=\S+, namespace=([^,]+),")


def gaps(count: int, results: Manifest, backup: BackupContents, namespaces: Sequence[Manifest]) -> Gaps:
    """Classify a backup by Velero's error count and results file. `namespaces` are the live ones."""
    affected = _affected_namespaces(count, results, backup.volumes)
    if affected is None or names.NAMESPACE in affected:
        return "unknown"
    if not affected:
        return "none"
    stored = {uid(backup.of("namespaces").get(name)) for name in affected}
    return "surviving-teams" if stored <= set(map(uid, namespaces)) else "teams"


def _affected_namespaces(count: int, results: Manifest, volumes: Sequence[Manifest]) -> set[str] | None:
    """Return None unless the backup's results and volume records explain all of its `count` errors."""
    errors = mapping(results, "errors")
    messages = {**mapping(errors, "namespaces"), "": [*texts(errors, "velero"), *texts(errors, "cluster")]}
    affected, explained = set(), 0
    for namespace, entries in messages.items():
        for message in entries:
            explained += 1
            # A PVC that has never had a volume, or that a pod is still waiting for, has no data to lose.
            if not _UNUSED_CLAIM.search(message) and not _MISSING_CLAIM.search(message):
                action = _FAILED_ACTION.search(message)
                affected.add(action[1] if action else namespace)

    for record in volumes:
        if record.get("result") == "failed":
            affected.add(text(record, "pvcNamespace") or text(record, "pvbInfo", "podNamespace"))
            # Velero writes the results before the data mover's uploads end.
            explained += "snapshotDataMovementInfo" in record
    return None if "" in affected or explained < max(count, 1) else affected
