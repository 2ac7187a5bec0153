"""The steps of a restore, in order. Each step can be interrupted and repeated."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.resources.backup.restore import Loss
from charts_py.restore import (
    backups,
    database,
    download,
    ending,
    etcd,
    marker,
    objects,
    preflight,
    region,
    restarts,
    snapshot,
    temporary,
    volumes,
)
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions import lifecycle
from charts_py.restore.decisions.errors import ConflictError, KubectlError, RestoreError
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS
from charts_py.restore.decisions.progress import Progress, Request
from charts_py.restore.ownership import Owner, read_operations
from charts_py.restore.polling import poll
from charts_py.restore.recovery import Recovery
from charts_py.synth.streams import print_diagnostic


@dataclass(frozen=True)
class Step:
    name: str
    """The value for `--until`. It is also stored in the cluster."""
    description: str
    action: Callable[[Recovery], None]


def steps_for(loss: Loss | None, target: Region | None, *, is_partial: bool) -> list[Step]:
    steps = [
        Step("check", "check the cluster, confirm the changes, and test the backup", _test_backup),
        Step("download", "download the new volumes beside the live ones, and check them", download.download),
        Step("retain", "set the reclaim policy of the affected volumes to Retain", volumes.retain),
    ]
    if is_partial or loss in ("cluster", "namespace"):
        steps.append(Step("secrets", "recreate the lost Secrets", objects.restore_secrets))
    if loss is not None and target is not None and target.postgresql is not None:
        steps.append(
            Step("postgresql", "start PostgreSQL's recovery from its archive", database.delete_previous)
        )
    if not is_partial:
        steps.append(Step("empty-etcd", "switch the etcd members to empty volumes", etcd.switch_members))
        steps.append(Step("etcd", "start etcd from the snapshot and count its keys", etcd.load_snapshot))
    if is_partial or loss is not None:
        steps.append(Step("volumes", "switch the workloads to the checked volumes", volumes.replace))
    steps.append(Step("clean-up", "delete the temporary objects", _clean_up))
    return [*steps, Step("verify", "verify the result", _verify)]


def steps_of_switch(progress: Progress) -> list[Step]:
    """Return the steps of an undo or a switch: those of a restore that need no backup."""
    shared = {step.name: step for step in steps_for(None, None, is_partial=True)}
    steps = [shared["retain"]]
    if MEMBER_CLAIMS[0] in progress.targets:
        steps.append(Step("etcd", "switch the etcd members and their Lease", etcd.switch_members))
    return [*steps, shared["volumes"], shared["clean-up"], shared["verify"]]


def execute(request: Request, cluster: Cluster, *, until: str | None = None) -> Recovery:
    """Run the steps that the cluster's unfinished restore lacks, or those of a new restore."""
    recovery = Recovery(request=request, owner=_become_owner(request, cluster))
    run(recovery, steps_for(request.loss, request.target, is_partial=bool(request.parts)), until)
    volumes.name_survivors(recovery)
    if not request.parts:
        recovery.half_restored = marker.abandoned(cluster)
    return recovery


def run(recovery: Recovery, steps: Sequence[Step], until: str | None = None) -> None:
    cluster, progress = recovery.cluster, recovery.progress
    for number, step in enumerate(steps, 1):
        if step.name not in progress.finished_steps:
            print_diagnostic(f"[{number}/{len(steps)}] {step.description}")
            poll(cluster, partial(_run_step, step, recovery))
            progress.finished_steps.append(step.name)
            progress.seconds = round(time.time() - progress.started_at)
            poll(cluster, recovery.owner.save)
        if step.name == until and step is not steps[-1]:
            return
    ending.end(recovery.owner, progress.final_state)


def _run_step(step: Step, recovery: Recovery) -> None:
    """Let `poll` repeat the step after a conflict, but not after a command that has failed."""
    try:
        step.action(recovery)
    except ConflictError:
        raise
    except KubectlError as error:
        raise RestoreError(f"{error}\nFix the cause, and run the command again to continue") from None


def _become_owner(request: Request, cluster: Cluster) -> Owner:
    region.check_access(cluster)
    incident = region.wait_until_synced(cluster, request)
    operations = read_operations(cluster, may_be_unreadable=request.start_over)
    storage = cluster.storage([])
    for previous in operations:
        if not previous.overlaps(request.parts or MEMBER_CLAIMS):
            continue
        start = lifecycle.how_to_start(request, previous, incident, storage)
        if start == "continue":
            print_diagnostic(f"The {previous.title} continues. For a new one, pass --start-over.")
            owner = Owner.take_over(cluster, previous, incident)
            lifecycle.skip_volumes(owner.progress, request.skipped)
            return owner
        if start == "replace" and not request.start_over:
            # The user has already chosen this backup in 3.4.0, and agreed to replace the keys.
            request = replace(request, backup=previous.backup, replace_keys=True)

    progress = _plan(request, cluster, incident, operations)
    overlapping = [each for each in operations if each.overlaps(progress.reserved)]
    starts = {each.id: lifecycle.how_to_start(request, each, incident, storage) for each in overlapping}
    replaced = free_claims(cluster, progress, overlapping)
    for ended in replaced:
        if starts[ended.progress.id] == "replace":
            lifecycle.inherit(progress, ended.progress)
    return Owner.start(cluster, progress, replaced)


def free_claims(cluster: Cluster, progress: Progress, previous: Sequence[Progress]) -> list[Owner]:
    """End the previous operations on the claims of a new one, and return their owners."""
    ended = []
    for each in previous:
        owner = Owner.take_over(cluster, each, progress.incident)
        for volume in progress.volumes:
            if volume.claim in (*each.switching, *owner.progress.switching):
                # The cancel changes the volume that the user saw in the confirmation.
                volume.replaces = ""
        if not each.has_ended:
            progress.running += owner.progress.running
        ending.abandon(owner, keep_locations=each.source == progress.source, is_undo=progress.kind == "undo")
        ended.append(owner)
    return ended


def _plan(request: Request, cluster: Cluster, incident: str, operations: Sequence[Progress]) -> Progress:
    try:
        return preflight.plan_and_confirm(cluster, request, incident, operations)
    except UserError:
        if request.is_into_other_region:
            with suppress(RestoreError):
                _delete_unused_locations(cluster, request.source.path)
        raise


def _delete_unused_locations(cluster: Cluster, source: str) -> None:
    if all(each.has_ended or each.source != source for each in read_operations(cluster)):
        for each in backups.foreign_objects(cluster, source):
            cluster.delete_object(each)


def _test_backup(recovery: Recovery) -> None:
    if recovery.progress.loads_snapshot:
        snapshot.fetch(recovery)


def _clean_up(recovery: Recovery) -> None:
    marker.remove(recovery.owner, [*recovery.progress.targets, *recovery.progress.unmarks])
    temporary.delete_all(recovery.owner)


def _verify(recovery: Recovery) -> None:
    progress = recovery.progress
    if MEMBER_CLAIMS[0] in progress.targets:
        etcd.verify_members(recovery)
    if progress.kind == "restore" and not recovery.request.is_into_other_region:
        database.verify(recovery)
        objects.verify(recovery)
    volumes.verify(recovery)
    progress.failures += restarts.wait(recovery.cluster, progress.running)
