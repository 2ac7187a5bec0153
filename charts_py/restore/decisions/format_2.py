"""Convert an undo of 3.5.0, which was a state of its restore, into an operation of its own."""

from __future__ import annotations

from dataclasses import replace

from charts_py.contract.accessors import text
from charts_py.restore.decisions import lifecycle
from charts_py.restore.decisions.inventory import Storage, claim_reference, uid
from charts_py.restore.decisions.progress import Origin, Progress, existing_volumes
from charts_py.restore.decisions.switching import RETAINED_LABEL


def convert_undo(restore: Progress, storage: Storage) -> Progress:
    """The undo keeps the restore's ID, because it must delete the restore's temporary objects."""
    origin = lifecycle.origin(restore)
    targets = lifecycle.plan_return(origin.volumes, restore, storage).targets
    restored = {claim: _restored_volume(claim, restore, storage) for claim in targets}
    return replace(
        restore,
        kind="undo",
        state="undone" if restore.has_ended else "restoring",
        # 3.5.0 did not tie an undo to recovery mode.
        incident="",
        finished_steps=[],
        volumes=existing_volumes(targets),
        new_volumes=[*restore.new_volumes, *restore.before.volumes.values(), *targets.values()],
        lease=origin.lease,
        switching=[] if restore.has_ended else list(targets),
        before=Origin(time=restore.started_at + restore.seconds, volumes=restored),
        earlier=Origin(),
        unmarks=restore.marked,
        not_restored=[],
        failures=[],
    )


def _restored_volume(claim: str, restore: Progress, storage: Storage) -> str:
    """Return the volume with complete data that the claim had when the undo began."""
    if claim in restore.switching:
        return restore.before.volumes[claim]

    previous = (restore.before.volumes.get(claim), restore.earlier.volumes.get(claim))
    for volume in storage.volumes.values():
        is_retained = text(volume, "metadata", "labels", RETAINED_LABEL) == restore.id
        if is_retained and claim_reference(volume) == claim and uid(volume) not in previous:
            return uid(volume)
    return uid(storage.volume_of(claim))
