"""Mark a region as half-restored, in a ConfigMap that each backup includes.

The ConfigMap lists the claims that still lack their restored data, so that a later restore of only those
claims removes it.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions.inventory import BackupContents, is_terminating
from charts_py.restore.ownership import Owner, read_operations

NAME: Final = f"{names.RESTORE_NAMESPACE}-unfinished"


def is_in(backup: BackupContents) -> bool:
    return bool(_claims(backup.of("configmaps").get(f"{names.NAMESPACE}/{NAME}")))


def add(owner: Owner, claims: Collection[str]) -> None:
    namespace = owner.cluster.find("namespaces", names.NAMESPACE)
    if namespace is None or is_terminating(namespace):
        return
    metadata = {"name": NAME, "namespace": names.NAMESPACE}
    live = owner.create_if_missing({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})
    added = set(claims) - _claims(live)
    owner.progress.marked = sorted({*owner.progress.marked, *added})
    _write(owner, live, _claims(live) | added)


def remove(owner: Owner, claims: Collection[str]) -> None:
    if live := owner.cluster.find("configmaps", NAME, names.NAMESPACE):
        _write(owner, live, _claims(live) - set(claims))


def remaining(cluster: Cluster) -> list[str]:
    return sorted(_claims(cluster.find("configmaps", NAME, names.NAMESPACE)))


def abandoned(cluster: Cluster) -> list[str]:
    """Return the marker's claims, except those of an operation that is still running."""
    claims = set(remaining(cluster))
    for other in read_operations(cluster):
        if not other.has_ended:
            claims.difference_update(other.marked)
    return sorted(claims)


def _write(owner: Owner, live: Manifest, claims: Collection[str]) -> None:
    if claims:
        owner.update(live, {"data": {"claims": " ".join(sorted(claims))}})
    else:
        owner.delete(live)


def _claims(marker: Manifest | None) -> set[str]:
    return set(text(marker, "data", "claims").split())
