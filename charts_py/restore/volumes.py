"""The steps that move the workloads to the checked volumes, and verify the result."""

from __future__ import annotations

from charts_py.restore import admission, holds, marker, objects, retention, switch
from charts_py.restore.decisions import lifecycle, survivors
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS, Storage, namespaces_of, qualified_name, uid
from charts_py.restore.decisions.progress import Progress, Volume
from charts_py.restore.decisions.staging import staged_name
from charts_py.restore.decisions.switching import target_problem
from charts_py.restore.decisions.targets import switch_command, without_minority
from charts_py.restore.ownership import Owner
from charts_py.restore.recovery import Recovery


def retain(recovery: Recovery) -> None:
    """Prepare the first change of live data."""
    owner, progress = recovery.owner, recovery.progress
    objects.create_namespaces(recovery)
    if not progress.switching:
        admission.require(owner.cluster, progress.all_targets, progress.claims)
    staged = [staged_name(each.claim, progress.id) for each in progress.downloads]
    retention.protect_staged(owner, recovery.cluster.storage(namespaces_of(staged)))

    storage = recovery.cluster.storage(namespaces_of(progress.reserved))
    _check_still_valid(owner, storage)
    marker.add(owner, [claim for claim in progress.targets if claim not in MEMBER_CLAIMS[1:]])
    if progress.kind != "restore":
        # The keys of a half-restored region lack the same volumes as when they were last in use.
        marker.add(owner, progress.marked)
    for new in progress.volumes:
        current, target = storage.volume_of(new.claim), storage.volume_with_uid(new.checked)
        if current is not None:
            retention.retain(owner, new.claim, current)
        if target is None or target is current:
            continue
        if new.method == "existing":
            # If `delete-volumes` has read the same version of the volume, only one of us succeeds.
            progress.retained_volumes[qualified_name(target)] = new.claim
            owner.touch(target)
        else:
            retention.retain(owner, new.claim, target)

    for survivor in filter(None, map(storage.volume_with_uid, _unused_survivors(progress))):
        owner.update(survivor, survivors.mark(survivor, progress.id))
    has_own_backup = progress.kind == "restore" and not recovery.request.is_into_other_region
    retention.pass_on_retain(owner, recovery.backup if has_own_backup else None)


def replace(recovery: Recovery) -> None:
    owner, progress = recovery.owner, recovery.progress
    targets = {each.claim: each.checked for each in _workload_volumes(progress)}
    _check_still_valid(owner, recovery.cluster.storage(namespaces_of(progress.claims)))
    switch.begin(owner, targets)
    switch.replace_by_workload(owner, {claim: targets[claim] for claim in progress.switching})
    # An interrupted run may have left only its hold.
    holds.release(owner, targets)


def _check_still_valid(owner: Owner, storage: Storage) -> None:
    """Hours can pass between the confirmation, the download and the switch."""
    progress = owner.progress
    for volume in progress.volumes:
        if volume.claim in progress.before.volumes and volume.claim not in progress.switching:
            continue
        if volume.method == "existing" and not volume.checked:
            continue
        problem = target_problem(volume.claim, volume.checked, storage, progress.id)
        is_expected = uid(storage.volume_of(volume.claim)) in ("", volume.replaces, volume.checked)
        if volume.replaces and not is_expected and volume.claim not in MEMBER_CLAIMS:
            problem = "it has had another volume since you confirmed the change"
        if problem:
            # After a takeover, the new owner may have caused the problem.
            owner.check()
            raise RestoreError(f"PVC {volume.claim}: {problem}. {lifecycle.way_out(progress)}")


def verify(recovery: Recovery) -> None:
    progress = recovery.progress
    storage = recovery.cluster.storage(namespaces_of(progress.claims))
    role = "previous" if progress.kind == "undo" else "new"
    for volume in _workload_volumes(progress):
        if storage.is_bound(volume.claim, volume.checked):
            recovery.record_check(f"PVC {volume.claim} is bound to its {role} volume")
        else:
            progress.failures.append(f"PVC {volume.claim}: it is no longer bound to its {role} volume")


def name_survivors(recovery: Recovery) -> None:
    unused = _unused_survivors(recovery.progress)
    if not unused:
        return
    storage = recovery.cluster.storage(namespaces_of(unused.values()))
    for survivor, claim in unused.items():
        if volume := storage.volume_with_uid(survivor):
            recovery.surviving_volumes[qualified_name(volume)] = claim
    usable = without_minority(recovery.progress.survivors, recovery.request.target.dwcp.acp.nodes)
    recovery.survivors_command = switch_command(recovery.request.target.path, usable, storage)


def _unused_survivors(progress: Progress) -> dict[str, str]:
    """Return the claim of each disk, by its UID."""
    return progress.other_survivors | {volume: claim for claim, volume in progress.survivors.items()}


def _workload_volumes(progress: Progress) -> list[Volume]:
    return [each for each in progress.volumes if each.claim not in MEMBER_CLAIMS]
