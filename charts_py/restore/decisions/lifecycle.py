"""Decide how a command relates to the previous operation on its claims: continue, replace or cancel it."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from typing import Literal

from charts_py.contract.program.user_error import UserError
from charts_py.restore.decisions import format_1
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS, Storage, namespaces_of, uid
from charts_py.restore.decisions.progress import Origin, Progress, Request, timestamp
from charts_py.restore.decisions.scope import MAX_VOLUMES, skipped_note
from charts_py.restore.decisions.switching import target_problem

Start = Literal["new", "continue", "replace"]
"""With `replace`, the previous restore is canceled, and an undo returns to the state before both."""


def how_to_start(request: Request, previous: Progress, incident: str, storage: Storage) -> Start:
    """Raise UserError if the user must choose."""
    region, title = request.target.path, f"{previous.title} of {previous.source}"
    if previous.kind != "restore" or previous.state == "undone":
        if previous.has_ended or request.start_over:
            return "new"
        raise in_the_way(region, previous)

    has_same_parts = previous.parts == list(request.parts)
    is_same_incident = previous.incident == incident and has_same_parts
    if request.start_over:
        if not previous.has_ended:
            return "replace"
        # A region in service has no incident, and may have used a finished restore's data for months.
        is_retry = has_same_parts if previous.state == "canceled" else is_same_incident and bool(incident)
        return "replace" if is_retry and _has_all_previous_volumes(previous, storage) else "new"
    is_same_request = _is_same_request(request, previous)
    if previous.state == "finished" and is_same_request and is_same_incident and request.loss is not None:
        raise UserError(
            f"the {title} finished at {timestamp(previous.started_at + previous.seconds)}, and this run has "
            "checked nothing. To restore the data again, pass --start-over"
        )
    if previous.has_ended:
        return "new"

    if previous.state == "canceling":
        reason = "it is being canceled"
    elif not is_same_request:
        reason = "it had other options"
    elif not is_same_incident:
        reason = "the region has changed since"
    else:
        # 3.4.0 downloaded into the live PVCs, so its unfinished work cannot be trusted.
        return "replace" if previous.is_format_1 else "continue"
    raise UserError(
        f"{region} has an unfinished {title}, but {reason}. To abandon it, pass --start-over, or run "
        f"`{command('cancel', region, previous)}`"
    )


def command(verb: str, region: str, progress: Progress) -> str:
    """Return the `undo` or `cancel` command for an operation, with a scope that keeps other teams out."""
    options = [f"--volume {part}" if "/" in part else f"--namespace {part}" for part in _scope(progress)]
    return " ".join(["novacron restore", verb, region, *options])


def _scope(progress: Progress) -> list[str]:
    parts = progress.parts or progress.reserved
    return namespaces_of(parts) if MEMBER_CLAIMS[0] in parts else parts


def way_out(progress: Progress) -> str:
    if progress.kind == "restore":
        return "Run the command with --start-over, or run `novacron restore cancel`"
    return f"Run `{command('cancel', progress.source, progress)}`"


def in_the_way(region: str, progress: Progress) -> UserError:
    remedy = "Run" if progress.state == "canceling" else "Repeat its command to finish it, or run"
    return UserError(
        f"{region} has an unfinished {progress.title} that includes these volumes. {remedy} "
        f"`{command('cancel', region, progress)}`"
    )


def operation_to_cancel(region: str, parts: Collection[str], operations: Sequence[Progress]) -> Progress:
    matching = [each for each in operations if each.overlaps(parts)]
    unfinished = [each for each in matching if not each.has_ended]
    if not matching:
        raise UserError(f"{', '.join(parts) or region} has had no restore that could be canceled")
    if len(unfinished) > 1:
        # The commands that are printed below must work, although a namespace can match several operations.
        exact = [each for each in unfinished if set(parts) == set(_scope(each))]
        if exact:
            return exact[-1]
        commands = [f"`{command('cancel', region, each)}` for the {each.title}" for each in unfinished]
        raise UserError(f"{region} has {len(unfinished)} unfinished operations. Run {', or '.join(commands)}")

    progress = (unfinished or matching)[-1]
    if progress.state == "finished":
        if not has_previous_volumes(progress):
            raise UserError(f"the {progress.title} is no longer running, and has no volumes to return to")
        raise UserError(
            f"the {progress.title} is no longer running. To return to the data from before it, run "
            f"`{command('undo', region, progress)}`"
        )
    return progress


def has_previous_volumes(progress: Progress) -> bool:
    return any(origin(progress).volumes.values())


def _has_all_previous_volumes(progress: Progress, storage: Storage) -> bool:
    return all(storage.volume_with_uid(each) for each in origin(progress).volumes.values() if each)


def check_capacity(progress: Progress, operations: Sequence[Progress]) -> None:
    """All operations share one ConfigMap, which must not fill up in the middle of a switch."""
    others = [each for each in operations if not each.has_ended and not each.overlaps(progress.reserved)]
    total = sum(len(each.volumes) for each in (progress, *others))
    if others and total > MAX_VOLUMES:
        largest = max(others, key=lambda each: len(each.volumes))
        raise RestoreError(
            f"this {progress.kind} and the unfinished operations have {total} volumes, but at most "
            f"{MAX_VOLUMES} can be in progress at once. Choose fewer volumes, or first finish or cancel the "
            f"{largest.title} in {', '.join(namespaces_of(largest.reserved))}"
        )


def _is_same_request(request: Request, progress: Progress) -> bool:
    return (
        request.source.path == progress.source
        and request.loss == progress.loss
        and list(request.parts) == progress.parts
        and request.keep_volumes == progress.keep_volumes
        and (not request.use_volumes or sorted(request.use_volumes) == progress.use_volumes)
        and request.backup in (None, progress.backup)
    )


def skip_volumes(progress: Progress, claims: Collection[str]) -> None:
    """Remove claims from a restore that continues."""
    for claim in claims:
        if skipped_note(claim) in progress.not_restored:
            continue
        if claim in MEMBER_CLAIMS or all(each.claim != claim for each in progress.volumes):
            raise UserError(f"--skip-volume {claim}: the restore downloads no such PVC; correct the name")
        if "download" in progress.finished_steps:
            raise UserError(f"--skip-volume {claim}: the downloads have finished; add --start-over")
        progress.volumes = [each for each in progress.volumes if each.claim != claim]
        progress.not_restored.append(skipped_note(claim))


def origin(progress: Progress) -> Origin:
    """Return the state before the restore and before all those that it replaced."""
    before, earlier = progress.before, progress.earlier
    return Origin(
        time=earlier.time or before.time,
        volumes=before.volumes | earlier.volumes,
        lease=earlier.lease if MEMBER_CLAIMS[0] in earlier.volumes else before.lease,
    )


def inherit(progress: Progress, replaced: Progress) -> None:
    """Add what an undo of the replaced restore needs to `progress`."""
    earlier, inherited = progress.earlier, origin(replaced)
    earlier.time = earlier.time or inherited.time
    earlier.volumes |= inherited.volumes
    earlier.lease = earlier.lease or inherited.lease
    progress.claims = replaced.claims | progress.claims
    progress.new_volumes += replaced.new_volumes
    progress.retained_volumes |= replaced.retained_volumes
    progress.marked += replaced.marked


@dataclass(kw_only=True)
class Return:
    """The switches of a cancel or an undo."""

    targets: dict[str, str] = field(default_factory=dict)
    """See `switching.next_action`."""
    impossible: dict[str, str] = field(default_factory=dict)
    """The reason for each claim that cannot get its previous volume."""


def plan_cancel(progress: Progress, storage: Storage) -> Return:
    """Reverse the interrupted switches, which have left their workloads stopped."""
    interrupted = {claim: progress.before.volumes[claim] for claim in progress.switching}
    return plan_return(interrupted, progress, storage)


def forget_reversed(progress: Progress, storage: Storage) -> None:
    """End a cancel: an undo has nothing to do for the claims that have their previous volume again."""
    before = progress.before.volumes
    first = MEMBER_CLAIMS[0]
    current = uid(storage.volume_of(first))
    has_previous_keys = first in progress.switching and (not current or before[first] in ("", current))
    for claim, volume in list(before.items()):
        if claim in MEMBER_CLAIMS:
            is_reversed = has_previous_keys
        elif claim in progress.switching and volume != progress.targets.get(claim):
            is_reversed = not storage.is_bound(claim, progress.targets.get(claim, ""))
        else:
            is_reversed = uid(storage.volume_of(claim)) == volume
        if is_reversed:
            del before[claim]
    progress.switching = []


def half_restored_claims(progress: Progress) -> list[str]:
    """Return the claims that an abandoned restore leaves unrestored beside the restored etcd keys."""
    replaced = origin(progress).volumes
    if MEMBER_CLAIMS[0] not in replaced:
        return []
    planned = {*progress.marked, *(each.claim for each in progress.volumes)}
    return sorted(planned - set(replaced))


def plan_return(previous: dict[str, str], progress: Progress, storage: Storage) -> Return:
    plan = Return()
    for claim, volume in previous.items():
        if problem := return_problem(claim, volume, storage, is_foreign=is_foreign(claim, progress, storage)):
            plan.impossible[claim] = problem
        else:
            plan.targets[claim] = volume

    # The members of the previous and the restored etcd cluster cannot be mixed.
    if any(claim in plan.impossible for claim in MEMBER_CLAIMS):
        plan.targets = {claim: volume for claim, volume in plan.targets.items() if claim not in MEMBER_CLAIMS}

    # An interrupted switch that cannot be reversed is completed, so that its workload can start.
    for new in progress.volumes:
        is_stranded = new.claim in plan.impossible and new.claim in progress.switching
        if is_stranded and new.claim not in MEMBER_CLAIMS and not is_foreign(new.claim, progress, storage):
            is_usable = target_problem(new.claim, new.checked, storage, progress.id) is None
            # An existing volume stays retained, so nothing depends on a PVC that may never be admitted.
            if new.method == "existing" and not previous[new.claim]:
                is_usable = False
            plan.targets[new.claim] = new.checked if is_usable else ""
    return plan


def return_problem(claim: str, volume: str, storage: Storage, *, is_foreign: bool) -> str | None:
    if not volume:
        return None if claim in MEMBER_CLAIMS else "it had no volume before the restore"
    if claim not in MEMBER_CLAIMS and is_foreign:
        return "it now has a volume that the restore did not create"
    return target_problem(claim, volume, storage)


def is_foreign(claim: str, progress: Progress, storage: Storage) -> bool:
    if format_1.has_created(progress, storage.claims.get(claim)):
        return False
    known = (progress.before.volumes.get(claim), progress.earlier.volumes.get(claim), *progress.new_volumes)
    volume = storage.volume_of(claim)
    return volume is not None and uid(volume) not in known
