"""The Velero Restore that restores only the etcd snapshot from a backup.

Everything else in a region comes from Git. A restored Service, certificate or custom resource would make DNS,
Argo CD or the operator act on it, so the Restore includes only the pod that holds the snapshot.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.labels import match_labels

RESOURCES: Final = ("pods",)


def restore_spec(namespace: str, **source: str) -> dict[str, Any]:
    """Return the spec of a Restore into `namespace`. `source` is either `scheduleName` or `backupName`."""
    return {
        **source,
        "includedNamespaces": [names.NAMESPACE],
        "includedResources": list(RESOURCES),
        "labelSelector": match_labels(names.CONSENSUS_BACKUP),
        "namespaceMapping": {names.NAMESPACE: namespace},
    }
