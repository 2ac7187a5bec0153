"""Rebuild the etcd cluster from the tested snapshot, or return it to its previous volumes."""

from __future__ import annotations

import json
import os
import tempfile
from collections.abc import Mapping
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import integer, mapping, text, texts, value_at
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes.bootstrap_lease import bootstrap_lease
from charts_py.contract.processes.commands import DATA_MOUNT, REHEARSE_COMMAND, RUNTIME, SAVE_COMMAND
from charts_py.restore import region, snapshot, switch
from charts_py.restore.cluster import Cluster, Container
from charts_py.restore.decisions.errors import KubectlError, RestoreError
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS
from charts_py.restore.ownership import Owner
from charts_py.restore.polling import WaitReason, poll
from charts_py.restore.recovery import Recovery

_FIRST_MEMBER: Final = Container(
    namespace=names.NAMESPACE, pod=f"{names.CONSENSUS}-0", name=names.CONSENSUS_CONTAINER
)
_RECOVER: Final = (RUNTIME, "consensus", "recover")


def switch_members(recovery: Recovery) -> None:
    """Give the members existing volumes, or empty ones and a Lease that makes them wait for the snapshot."""
    owner, progress = recovery.owner, recovery.progress
    if progress.loads_snapshot:
        snapshot.fetch(recovery)
    if MEMBER_CLAIMS[0] not in progress.before.volumes:
        previous = region.read_lease(recovery.cluster)
        progress.before.lease = previous
        progress.epoch = max(progress.epoch, region.lease_epoch(previous))

    targets = {claim: progress.targets.get(claim, "") for claim in MEMBER_CLAIMS}
    switch.begin(owner, targets)
    if progress.loads_snapshot:
        holder = f"restore-{progress.id}"
        lease = bootstrap_lease(
            names.NAMESPACE, holder=holder, epoch=progress.epoch, mark=progress.data_id, bootstrapped=True
        )
        replace_members(owner, targets, lease)
    else:
        replace_members(owner, targets, progress.lease)
        progress.switching = [claim for claim in progress.switching if claim not in MEMBER_CLAIMS]


def replace_members(owner: Owner, targets: Mapping[str, str], lease: Manifest | None) -> None:
    """Switch the volumes and the Lease while no member runs, because a member discards older data."""
    switch.replace_claims(owner, targets, [list(targets)], while_stopped=lambda: _replace_lease(owner, lease))

    def delete_backup_pod() -> None:
        # Its volume has a snapshot of the replaced data.
        for pod in owner.cluster.items("pods", names.NAMESPACE, snapshot.BACKUP_PODS):
            owner.delete(pod)

    owner.retry_until_done(delete_backup_pod)


def _replace_lease(owner: Owner, desired: Manifest | None) -> None:
    live = region.read_lease(owner.cluster)
    if desired is None:
        # Members that have data write the Lease again.
        if live is not None:
            owner.delete(live)
        return

    metadata = {key: desired["metadata"][key] for key in ("name", "namespace", "annotations")}
    if live is None:
        owner.create({**desired, "metadata": metadata})
    else:
        annotations = dict.fromkeys(mapping(live, "metadata", "annotations")) | metadata["annotations"]
        owner.update(live, {"metadata": {"annotations": annotations}, "spec": desired["spec"]})


def load_snapshot(recovery: Recovery) -> None:
    owner, cluster, progress = recovery.owner, recovery.cluster, recovery.progress
    if not progress.loads_snapshot:
        return
    owner.retry_until_done(lambda: _member_obstacle(cluster, healthy=0))

    # An interrupted run may have submitted the plan. The agent updates the Lease before it deletes the plan.
    is_submitted = "recover.json" in cluster.execute(_FIRST_MEMBER, "sh", "-c", f"ls {DATA_MOUNT}").split()
    files = f"{DATA_MOUNT}/restore-{progress.id}"
    if not is_submitted and region.lease_epoch(region.read_lease(cluster)) <= progress.epoch:
        # A former owner may still be writing its own copy.
        _submit_snapshot(recovery, f"{files}-{owner.token}")

    owner.retry_until_done(lambda: _member_obstacle(cluster, healthy=1, after_epoch=progress.epoch))
    progress.switching = [claim for claim in progress.switching if claim not in MEMBER_CLAIMS]
    owner.save()
    cluster.execute(_FIRST_MEMBER, "sh", "-c", f"rm -f {files}-*")
    _verify_keys(recovery)


def _submit_snapshot(recovery: Recovery, stem: str) -> None:
    owner, cluster = recovery.owner, recovery.cluster
    source = snapshot.fetch(recovery)
    copy, plan_file = f"{stem}.db", f"{stem}.plan"
    with tempfile.TemporaryFile(buffering=0) as file:
        cluster.execute(source, "sh", "-c", f'cat {DATA_MOUNT}/"$0"', recovery.progress.snapshot, stdout=file)
        size = os.fstat(file.fileno()).st_size
        file.seek(0)
        owner.check()
        cluster.execute(_FIRST_MEMBER, "sh", "-c", f"head -c {size} > {copy}", stdin=file)

    owner.check()
    plan = cluster.execute_json(_FIRST_MEMBER, *_RECOVER, "--snapshot", copy, "--save", plan_file)
    if text(plan, "source", "kind") != "snapshot" or value_at(plan, "source", "age") is not None:
        raise RestoreError(
            f"{text(plan, 'source', 'name')} still has data, which etcd would prefer to the backup. Check "
            "that the members get empty volumes, and run the command with --start-over"
        )
    # A late command does no harm: the plan is only on this volume, and a cluster with a quorum rejects it.
    owner.check()
    cluster.execute(_FIRST_MEMBER, *_RECOVER, "--execute", plan_file)


def _member_obstacle(cluster: Cluster, *, healthy: int, after_epoch: int = 0) -> WaitReason | None:
    """A starting member reports errors and advises a recovery, so only a timeout shows its report."""
    try:
        status = _status(cluster)
    except KubectlError as error:
        return WaitReason("etcd is starting", details=str(error))
    if healthy == 0:
        return None
    report = "; ".join(texts(status, "waiting_for"))
    if not value_at(status, "quorum", "held") or integer(status, "epoch", default=1) <= after_epoch:
        return WaitReason("etcd is starting", details=report)
    count = integer(status, "quorum", "healthy", default=0)
    return None if count >= healthy else WaitReason(f"{count} of {healthy} etcd members are healthy", report)


def _status(cluster: Cluster) -> dict[str, Any]:
    try:
        return cluster.execute_json(_FIRST_MEMBER, RUNTIME, "consensus", "status")
    except KubectlError as error:
        # Without a quorum, the command prints the status and fails.
        try:
            status = dict(json.loads(error.output))
        except ValueError:
            raise error from None
        if "phase" not in status:
            raise
        return status


def _verify_keys(recovery: Recovery) -> None:
    """Read the keys back from the running cluster, before its clients have had much time to delete any."""
    cluster, progress = recovery.cluster, recovery.progress
    container = snapshot.backup_container(recovery.owner, names.NAMESPACE)
    cluster.execute(container, *SAVE_COMMAND)
    live = cluster.execute_json(container, *REHEARSE_COMMAND)
    count = live["permanent_keys"]
    if progress.keys is None:
        recovery.record_check(
            f"etcd started from {progress.snapshot} and has {live['keys']} keys (not compared: the backup "
            "predates 3.4)"
        )
        return
    comparison = f"etcd has {count} keys without a lease, and the backup has {progress.keys}"
    if count < progress.keys:
        progress.failures.append(comparison)
    else:
        recovery.record_check(comparison)


def verify_members(recovery: Recovery) -> None:
    cluster, expected = recovery.cluster, recovery.request.target.dwcp.acp.nodes
    try:
        poll(cluster, lambda: _member_obstacle(cluster, healthy=expected))
    except RestoreError:
        if recovery.progress.kind == "restore":
            raise
        # The operation ends, so that the user can reverse it at once.
        recovery.progress.failures.append(
            "etcd: it is not healthy on these volumes. Switch back, restore it from a backup, or see "
            "docs/runbooks/novacron-consensus-quorum-lost.md"
        )
    else:
        recovery.record_check(f"{expected} of {expected} etcd members are healthy")
