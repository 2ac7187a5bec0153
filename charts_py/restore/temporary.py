"""Create the staging namespaces, and delete all temporary objects of a restore."""

from __future__ import annotations

from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.resources.backup.restore import RUN_LABEL, staging_namespace
from charts_py.restore import backups, holds, inspection, retention, velero
from charts_py.restore.decisions import staging
from charts_py.restore.decisions.inventory import (
    by_name,
    is_terminating,
    name_of,
    namespace_of,
    namespaces_of,
    qualified_name,
    uid,
)
from charts_py.restore.ownership import Owner, read_operations
from charts_py.restore.recovery import Recovery


def owner_reference(owner: Owner) -> Manifest:
    """Return a reference with which Kubernetes deletes an object after the restore has ended."""
    name = staging_namespace(owner.progress.id)
    live = owner.create_if_missing(staging.namespace(name, owner.progress.id))
    return {"apiVersion": "v1", "kind": "Namespace", "name": name, "uid": uid(live)}


def prepare_namespace(recovery: Recovery, name: str) -> list[str]:
    """Create a staging namespace in which NovaCron's images can run. Return the names of its pull Secrets."""
    owner, cluster = recovery.owner, recovery.cluster

    def create_namespace() -> str | None:
        live = owner.create_if_missing(staging.namespace(name, recovery.progress.id))
        if is_terminating(live) or cluster.find("serviceaccounts", "default", name) is None:
            return f"the namespace {name} is not ready"
        return None

    owner.retry_until_done(create_namespace)
    copied = []
    secrets = {**recovery.backup.of("secrets"), **by_name(cluster.items("secrets", names.NAMESPACE))}
    for source, secret in secrets.items():
        if namespace_of(source) == names.NAMESPACE and secret["type"] == "kubernetes.io/dockerconfigjson":
            metadata = {"name": name_of(source), "namespace": name}
            copy = owner.create_if_missing({**secret, "metadata": metadata, "immutable": False})
            owner.update(copy, {"data": secret["data"]})
            copied.append(name_of(source))
    return copied


def delete_all(owner: Owner, *, keep_locations: bool = False) -> None:
    """Delete the policies, downloads, staging namespaces and unused new volumes."""
    cluster, progress = owner.cluster, owner.progress
    holds.release(owner, progress.reserved)
    velero.cancel_downloads(owner)

    def delete_objects() -> str | None:
        inspection.record_bindings(owner)
        namespaces = cluster.items("namespaces", selector=RUN_LABEL)
        requests = cluster.items(
            f"{velero.DOWNLOADS},{velero.REPOSITORIES}", names.VELERO_NAMESPACE, RUN_LABEL
        )
        objects = _not_of_others(owner, holds.all_policies(cluster), [*requests, *namespaces])
        objects += _left_by_format_1(owner)
        if progress.kind == "restore" and progress.loss is None and not progress.parts and not keep_locations:
            objects += backups.foreign_objects(cluster, progress.source)
        _prepare_claims(owner, [qualified_name(each) for each in namespaces if each in objects])
        for each in objects:
            owner.delete(each)
        # An unavailable API can delay the deletion of a namespace forever, but not that of its PVCs.
        own = [qualified_name(each) for each in namespaces if _operation_of(each) == progress.id]
        claims = cluster.items_in("persistentvolumeclaims", own)
        return f"Kubernetes is deleting PVC {qualified_name(claims[0])}" if claims else None

    owner.retry_until_done(delete_objects)
    owner.retry_until_done(lambda: inspection.give_back(owner))
    owner.retry_until_done(lambda: retention.release_used_and_delete_staged(owner))


def _prepare_claims(owner: Owner, namespaces: list[str]) -> None:
    """Make sure that deleting these staging namespaces deletes only the disks that were created for them."""
    staged = owner.cluster.storage(namespaces)
    retention.protect_staged(owner, staged)
    for name, claim in staged.claims.items():
        if staged.volume_of(name) is None:
            # Unlike the namespace's deletion, this request fails if the PVC has been bound in the meantime.
            owner.delete(claim)


def _not_of_others(owner: Owner, policies: list[Manifest], labeled: list[Manifest]) -> list[Manifest]:
    """Leave out the objects of other unfinished operations, which have their entry before any object."""
    for other in read_operations(owner.cluster):
        if other.id != owner.progress.id and not other.has_ended:
            held = holds.holding(policies, other.reserved)
            policies = [each for each in policies if each not in held]
            labeled = [each for each in labeled if _operation_of(each) != other.id]
    return [*policies, *labeled]


def _operation_of(manifest: Manifest) -> str:
    return text(manifest, "metadata", "labels", RUN_LABEL)


def _left_by_format_1(owner: Owner) -> list[Manifest]:
    cluster, progress = owner.cluster, owner.progress
    if not progress.is_format_1 or progress.has_ended or "clean-up" in progress.finished_steps:
        return []
    selector = velero.format_1_selector(progress.id)
    objects = cluster.items(velero.DOWNLOADS, names.VELERO_NAMESPACE, selector)
    for namespace in namespaces_of(each.claim for each in progress.volumes):
        objects += cluster.items("pods", namespace, selector)
    snapshot_namespace = cluster.find("namespaces", names.RESTORE_NAMESPACE)
    return [*objects, snapshot_namespace] if snapshot_namespace else objects
