"""`undo`, `switch` and `cancel`. The first two choose existing volumes, and run the steps of a restore."""

from __future__ import annotations

import secrets
import time
from collections.abc import Sequence
from dataclasses import dataclass, field

from charts_py import contexts
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.restore import admission, ending, marker, region, steps, temporary
from charts_py.restore.cluster import Cluster
from charts_py.restore.confirmation import confirm
from charts_py.restore.decisions import consequences, history, lifecycle, switching, targets, workloads
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS, Storage, claim_reference, namespaces_of, uid
from charts_py.restore.decisions.progress import Progress, Request, covers, existing_volumes
from charts_py.restore.ownership import Owner, read_operations
from charts_py.restore.recovery import Recovery


@dataclass(kw_only=True)
class Outcome:
    progress: Progress
    verified: list[str] = field(default_factory=list)
    not_undone: list[str] = field(default_factory=list)
    half_restored: list[str] = field(default_factory=list)
    """The claims in the marker of `marker.py`."""
    has_failed: bool = False
    had_ended: bool = False
    """Whether a cancel found no unfinished operation."""
    reverse_command: str = ""


def cancel(cluster: Cluster, target: Region, parts: Sequence[str] = (), *, is_confirmed: bool) -> Outcome:
    progress = lifecycle.operation_to_cancel(target.path, parts, _read_operations(cluster, target))
    returning = ending.cancel_targets(cluster, progress)
    if returning or not (progress.has_ended or _is_within(progress, parts)):
        storage = ending.read_storage(cluster, progress)
        confirm(
            consequences.of_cancel(progress, returning, storage, time.time()),
            target.name,
            is_confirmed=is_confirmed,
        )

    owner = Owner.take_over(cluster, progress)
    if progress.has_ended:
        # A suspended command can have created objects after the operation's end.
        temporary.delete_all(owner)
    ending.abandon(owner)
    kept = lifecycle.origin(owner.progress).volumes if owner.progress.state == "canceled" else {}
    return Outcome(
        progress=owner.progress,
        not_undone=[f"{title}: already replaced" for title in consequences.data_titles(kept)],
        half_restored=marker.abandoned(cluster),
        had_ended=progress.has_ended,
        reverse_command=targets.switch_command(target.path, kept, ending.read_storage(cluster, progress)),
    )


def undo(
    cluster: Cluster,
    target: Region,
    parts: Sequence[str] = (),
    *,
    replace_keys: bool = False,
    is_confirmed: bool,
) -> Outcome:
    request = Request(
        source=target, target=target, loss=None, replace_keys=replace_keys, confirmed=is_confirmed
    )
    operations = _read_operations(cluster, target)
    storage = _read_storage(cluster, operations)
    latest = targets.latest_operation(parts, operations, storage)
    if latest is not None and not latest.has_ended:
        if not _is_within(latest, parts):
            raise lifecycle.in_the_way(target.path, latest)
        if latest.kind == "undo":
            return _continue(cluster, request, latest, storage)

    choice = targets.for_undo(target.path, parts, latest, storage)
    progress = _plan(cluster, request, choice, storage)
    progress.kind = "undo"
    for each in choice.reversed:
        progress.reverses, progress.backup = each.operation, each.backup
    if latest is not None and latest.kind == "restore":
        progress.not_restored += consequences.not_undone(latest)
    return _start(cluster, request, progress, operations, storage)


def switch(
    cluster: Cluster,
    target: Region,
    volumes: Sequence[str],
    *,
    replace_keys: bool = False,
    is_confirmed: bool,
) -> Outcome:
    request = Request(
        source=target, target=target, loss=None, replace_keys=replace_keys, confirmed=is_confirmed
    )
    operations = _read_operations(cluster, target)
    storage = _read_storage(cluster, operations)
    named = {uid(each): claim_reference(each) for name, each in storage.volumes.items() if name in volumes}
    for other in operations:
        if other.has_ended or not named or not other.overlaps(named.values()):
            continue
        missing = {each for each, claim in named.items() if not storage.is_bound(claim, each)}
        chosen = set(other.targets.values())
        if other.kind == "restore" or chosen.isdisjoint(named) or not missing <= chosen:
            raise lifecycle.in_the_way(target.path, other)
        return _continue(cluster, request, other, storage)

    progress = _plan(cluster, request, targets.for_switch(target, volumes, storage), storage)
    return _start(cluster, request, progress, operations, storage)


def _is_within(progress: Progress, parts: Sequence[str]) -> bool:
    return all(covers(parts, claim) for claim in progress.targets)


def _read_operations(cluster: Cluster, target: Region) -> list[Progress]:
    region.check_access(cluster)
    if region.own_locations(cluster, target) is None:
        advice = contexts.wrong_cluster_advice(target)
        raise UserError(f"context {cluster.context} lacks the manifests of {target.path}; {advice}")
    return read_operations(cluster)


def _read_storage(cluster: Cluster, operations: Sequence[Progress]) -> Storage:
    namespaces = namespaces_of(map(claim_reference, cluster.items("persistentvolumes")))
    return history.including(operations, cluster.storage(filter(None, namespaces)))


def _plan(cluster: Cluster, request: Request, choice: targets.Choice, storage: Storage) -> Progress:
    path, namespaces = request.target.path, namespaces_of(choice.targets)
    incident = region.incident(cluster)
    progress = Progress(
        id=secrets.token_hex(4),
        kind="switch",
        source=path,
        loss=None,
        incident=targets.check_consent(path, choice, storage, incident, replace_keys=request.replace_keys),
        started_at=time.time(),
        volumes=existing_volumes(choice.targets),
        new_volumes=list(choice.targets.values()),
        not_restored=choice.notes,
        failures=choice.failures,
    )
    if missing := sorted(set(namespaces) - ending.active_namespaces(cluster)):
        raise RestoreError(
            f"the namespace {missing[0]} was deleted. No data was changed. Create it again, restore it with "
            f"`novacron restore run {path} --namespace {missing[0]} --backup NAME`, or choose other volumes"
        )

    # With its previous keys, the region no longer lacks the volumes that their restore left out.
    keys = history.latest_switches(storage).get(MEMBER_CLAIMS[0])
    if keys is not None and choice.targets.get(keys.claim) == keys.previous[keys.claim]:
        progress.unmarks = sorted(set(keys.half_restored).intersection(marker.remaining(cluster)))

    controllers = cluster.workloads(namespaces)
    for new in progress.volumes:
        new.replaces = uid(storage.volume_of(new.claim))
        volume = storage.volume_with_uid(new.checked)
        if volume is None:
            continue
        source = storage.claims.get(new.claim) or workloads.claim_from_template(new.claim, controllers)
        if recorded := history.read(volume):
            source = source or recorded.manifest
            progress.lease = progress.lease or recorded.lease
            progress.marked = progress.marked or recorded.half_restored
        progress.claims[new.claim] = switching.claim_manifest(source or switching.claim_for(volume))
    return progress


def _start(
    cluster: Cluster, request: Request, progress: Progress, operations: Sequence[Progress], storage: Storage
) -> Outcome:
    previous = []
    for other in operations:
        if progress.volumes and other.overlaps(progress.reserved):
            previous.append(other)
            if not other.has_ended and other.id != progress.reverses:
                raise lifecycle.in_the_way(request.target.path, other)
        elif other.id == progress.reverses and not other.has_ended:
            previous.append(other)

    if progress.volumes or previous:
        lifecycle.check_capacity(progress, operations)
        admission.require(cluster, progress.targets, progress.claims)
        _confirm(cluster, request, progress, storage)
    replaced = steps.free_claims(cluster, progress, previous)
    for seen, owner in zip(previous, replaced, strict=True):
        ended = owner.progress
        if not ended.before.volumes.keys() <= seen.before.volumes.keys():
            raise RestoreError(
                f"the {ended.title} is now canceled, but it replaced more data than you confirmed; run the "
                "command again"
            )
    if not progress.volumes:
        progress.state = progress.final_state
        return _outcome(progress)
    return _run(request, Owner.start(cluster, progress, replaced))


def _continue(cluster: Cluster, request: Request, progress: Progress, storage: Storage) -> Outcome:
    if progress.state == "canceling":
        raise lifecycle.in_the_way(request.target.path, progress)
    _confirm(cluster, request, progress, storage)
    owner = Owner.take_over(cluster, progress, progress.incident)
    # An undo that 3.5.0 began may not have stopped its restore yet.
    ending.stop_restoring(owner)
    return _run(request, owner)


def _confirm(cluster: Cluster, request: Request, progress: Progress, storage: Storage) -> None:
    action = "switches volumes"
    if progress.kind == "undo":
        action = (
            f"undoes the restore of backup {progress.backup}" if progress.backup else "undoes the last switch"
        )
    switches = history.latest_switches(storage).values()
    staying = {each.claim for each in switches if each.operation == progress.reverses} - set(progress.targets)
    lines = [
        f"This {action} in {request.target.path} (context {cluster.context}).",
        *consequences.of_switch(progress.targets, storage, time.time()),
        *(f"Cannot be undone: {each}" for each in (*progress.failures, *progress.not_restored)),
        *consequences.of_partial_undo(progress.targets, staying, storage),
    ]
    confirm(lines, request.target.name, is_confirmed=request.confirmed)


def _run(request: Request, owner: Owner) -> Outcome:
    recovery, progress = Recovery(request=request, owner=owner), owner.progress
    steps.run(recovery, steps.steps_of_switch(progress))

    outcome, storage = _outcome(progress), ending.read_storage(owner.cluster, progress)
    outcome.verified = recovery.verified
    outcome.reverse_command = targets.switch_command(request.target.path, progress.before.volumes, storage)
    return outcome


def _outcome(progress: Progress) -> Outcome:
    not_undone = [*progress.failures, *progress.not_restored]
    has_failed = bool(progress.failures) or (progress.kind == "undo" and not progress.volumes)
    return Outcome(progress=progress, not_undone=not_undone, has_failed=has_failed)
