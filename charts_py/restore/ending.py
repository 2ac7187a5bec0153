"""End an operation, either because it is complete, or to free its claims."""

from __future__ import annotations

from charts_py.restore import database, etcd, marker, retention, switch, temporary, velero
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions import history, lifecycle
from charts_py.restore.decisions.inventory import (
    MEMBER_CLAIMS,
    Storage,
    is_terminating,
    namespace_of,
    namespaces_of,
    qualified_name,
)
from charts_py.restore.decisions.progress import Progress, State
from charts_py.restore.ownership import Owner


def end(owner: Owner, state: State) -> None:
    """Write the history, while the operation still keeps others away from its volumes."""
    progress = owner.progress

    def write_history() -> None:
        storage = read_storage(owner.cluster, progress)
        for name, patch in history.patches(progress, storage).items():
            owner.update(storage.volumes[name], patch)
        if progress.is_format_1:
            retention.label_unused(owner)

    if not progress.has_ended:
        owner.retry_until_done(
            lambda: retention.retain_successors(owner, read_storage(owner.cluster, progress))
        )
    if not progress.has_history:
        owner.retry_until_done(write_history)
    progress.state, progress.has_history = state, True
    owner.retry_until_done(owner.save)


def abandon(owner: Owner, *, keep_locations: bool = False, is_undo: bool = False) -> None:
    """Reverse the interrupted switches, and delete the temporary objects. Completed switches stay."""
    cluster, progress = owner.cluster, owner.progress
    if progress.has_ended:
        end(owner, progress.state)
        return

    progress.state = "canceling"
    owner.retry_until_done(owner.save)
    stop_restoring(owner)
    targets = cancel_targets(cluster, progress)
    members = {claim: targets.pop(claim) for claim in MEMBER_CLAIMS if claim in targets}
    if members:
        etcd.replace_members(owner, members, progress.before.lease)
    switch.replace_by_workload(owner, targets)

    lifecycle.forget_reversed(progress, read_storage(cluster, progress))
    owner.retry_until_done(lambda: _mark_half_restored(owner))
    temporary.delete_all(owner, keep_locations=keep_locations)
    # If an undo is interrupted now, repeating it must not reverse an earlier restore.
    is_undone = is_undo and not lifecycle.origin(progress).volumes
    end(owner, "undone" if is_undone else "canceled")


def cancel_targets(cluster: Cluster, progress: Progress) -> dict[str, str]:
    """A deleted namespace has no workload to return. Its volumes stay retained."""
    active = active_namespaces(cluster)
    plan = lifecycle.plan_cancel(progress, read_storage(cluster, progress))
    return {claim: volume for claim, volume in plan.targets.items() if namespace_of(claim) in active}


def active_namespaces(cluster: Cluster) -> set[str]:
    return {qualified_name(each) for each in cluster.items("namespaces") if not is_terminating(each)}


def read_storage(cluster: Cluster, progress: Progress) -> Storage:
    return cluster.storage(namespaces_of(progress.reserved))


def stop_restoring(owner: Owner) -> None:
    owner.retry_until_done(lambda: database.restart_if_stopped(owner))
    if owner.progress.is_format_1:
        # Its downloads would fill any PVC that has the live PVC's name.
        velero.cancel_downloads(owner)


def _mark_half_restored(owner: Owner) -> None:
    lacking = lifecycle.half_restored_claims(owner.progress)
    if lacking:
        marker.add(owner, lacking)
    marker.remove(owner, {*owner.progress.marked, *owner.progress.before.volumes} - set(lacking))
