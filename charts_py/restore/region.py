"""Check that a cluster runs the expected region, and read the identity of its recovery and its etcd."""

from __future__ import annotations

from typing import Final

from charts_py import contexts
from charts_py.contract import names
from charts_py.contract.accessors import number, text, value_at
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes.bootstrap_lease import EPOCH_ANNOTATION, MARK_ANNOTATION
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.resources.backup import locations
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.decisions.progress import Request
from charts_py.restore.polling import poll

LOCATIONS: Final = "backupstoragelocations.velero.io"
LEASES: Final = "leases.coordination.k8s.io"


def check_access(cluster: Cluster) -> None:
    cluster.get("/version")
    if not cluster.is_administrator():
        raise RestoreError(
            f"a restore needs cluster-admin access to context {cluster.context}; log in with "
            f"the breakGlass role"
        )


def own_locations(cluster: Cluster, region: Region) -> list[Manifest] | None:
    """Return the region's backup locations, or None if one is missing. Refuse another region's cluster."""
    live = []
    for expected in locations.storage_locations(region):
        location = cluster.find(LOCATIONS, expected["metadata"]["name"], names.VELERO_NAMESPACE)
        if location is None:
            return None
        owner = text(location, "spec", "objectStorage", "prefix")
        if owner != text(expected, "spec", "objectStorage", "prefix"):
            advice = contexts.wrong_cluster_advice(region)
            raise UserError(f"context {cluster.context} runs {owner}, not {region.path}; {advice}")
        live.append(location)
    return live


def wait_until_synced(cluster: Cluster, request: Request) -> str:
    """Wait until the cluster runs the target region. After a loss, wait for recovery mode too.

    Returns:
        The `incident`, or "" if the restore needs no recovery mode.
    """
    current = ""

    def obstacle() -> str | None:
        nonlocal current
        live = own_locations(cluster, request.target)
        if live is None or cluster.find("statefulsets.apps", names.CONSENSUS, names.NAMESPACE) is None:
            return f"the manifests of {request.target.path} are not synced"
        if text(cluster.find("namespaces", names.NAMESPACE), "status", "phase") != "Active":
            return f"the namespace {names.NAMESPACE} is not recreated"
        if request.loss is None:
            return None
        current = incident(cluster)
        is_read_only = all(text(each, "spec", "accessMode") == "ReadOnly" for each in live)
        return None if current and is_read_only else "the commit that sets backup.recovering is not synced"

    poll(cluster, obstacle)
    return current


def incident(cluster: Cluster) -> str:
    """Return the identity of the current recovery, or "" if the region is in service.

    It changes when the namespace is lost again, and each later pause of the Schedule has a higher generation.
    The consent to a restore is valid for only one incident.
    """
    schedule = cluster.find("schedules.velero.io", names.HOURLY_BACKUP, names.VELERO_NAMESPACE)
    if not value_at(schedule, "spec", "paused"):
        return ""
    namespace = text(cluster.find("namespaces", names.NAMESPACE), "metadata", "uid")
    return f"{namespace}/{number(schedule, 'metadata', 'generation')}"


def read_lease(cluster: Cluster) -> Manifest | None:
    return cluster.find(LEASES, names.CONSENSUS_BOOTSTRAP_LEASE, names.NAMESPACE)


def lease_id(lease: Manifest | None) -> str | None:
    return text(lease, "metadata", "annotations", MARK_ANNOTATION) or None


def lease_epoch(lease: Manifest | None) -> int:
    epoch = text(lease, "metadata", "annotations", EPOCH_ANNOTATION)
    return int(epoch) if epoch.isdecimal() else 1
