"""Velero's Restore that brings one consensus snapshot back, and nothing else of a backup.

Everything else of a region comes from Git. A restored Service, certificate or custom resource would ask DNS,
Argo CD or the operator to act for it, so only the pod that holds the snapshot is let in.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.labels import match_labels

RESOURCES: Final = ("pods",)


def restore_spec(namespace: str, **source: str) -> dict[str, Any]:
    """The spec of a Restore into the namespace `into`. source: `scheduleName` or `backupName`."""
    return {
        **source,
        "includedNamespaces": [names.NAMESPACE],
        "includedResources": list(RESOURCES),
        "labelSelector": match_labels(names.CONSENSUS_BACKUP),
        "namespaceMapping": {names.NAMESPACE: namespace},
    }
