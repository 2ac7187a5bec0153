"""Offer the surviving disks of a restore, and accept those that --use-volume names."""

from __future__ import annotations

from collections.abc import Sequence

from charts_py.contract.program.user_error import UserError
from charts_py.contract.program.wording import join_truncated
from charts_py.restore.decisions import binding, scope, targets
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS
from charts_py.restore.decisions.progress import Progress
from charts_py.restore.decisions.scope import Situation
from charts_py.restore.decisions.survivors import Survivor


def attached(situation: Situation, found: Sequence[Survivor]) -> dict[str, str]:
    """Return the value of `Situation.attached`. One etcd volume stands for those of all members.

    Raises:
        UserError: A volume is not offered, or two volumes belong to one claim.
    """
    by_name = {each.name: each for each in found}
    chosen: dict[str, Survivor] = {}
    for name in situation.request.use_volumes:
        survivor = by_name.get(name)
        if survivor is None:
            offered = [each.name for each in found if not _obstacle(each, situation)]
            raise UserError(
                f"--use-volume {name}: this is not a surviving disk of a PVC in this restore; allowed: "
                f"{', '.join(offered) or 'none'}. For another volume, use `novacron restore switch`"
            )
        if obstacle := _obstacle(survivor, situation):
            raise UserError(f"--use-volume {name}: {obstacle}")
        first = chosen.setdefault(survivor.claim, survivor)
        if first != survivor:
            raise UserError(
                f"--use-volume: {first.name} and {name} both belong to PVC {first.claim}; pass one"
            )

    volumes = {claim: each.uid for claim, each in chosen.items()}
    if any(claim in MEMBER_CLAIMS for claim in volumes):
        volumes = _member_volumes(found) | volumes
    return targets.with_all_members(volumes, situation.request.target.dwcp.acp.nodes)


def describe(situation: Situation, found: Sequence[Survivor]) -> list[str]:
    """Return one line for each disk. Those that may have the only copy of their data are first."""
    has_quorum = bool(
        targets.without_minority(_member_volumes(found), situation.request.target.dwcp.acp.nodes)
    )
    lines = []
    for survivor in sorted(found, key=lambda each: scope.has_data(situation.backup, each.claim)):
        if survivor.uid in situation.attached.values():
            advice = "It is used instead of the backup."
        elif obstacle := _obstacle(survivor, situation):
            advice = f"The restore cannot use it: {obstacle}."
        elif survivor.claim in MEMBER_CLAIMS and not has_quorum:
            advice = "Too few of etcd's volumes survived for a quorum."
        elif survivor.claim in situation.attached:
            advice = "It stays unused."
        else:
            advice = f"To use it instead, add --use-volume {survivor.name}"
        lines.append(f"{_description(survivor, situation)}. {advice}")
    return lines


def record(progress: Progress, situation: Situation, found: Sequence[Survivor]) -> None:
    """Store the user's choice, and the disks that the result names again."""
    progress.use_volumes = sorted(situation.request.use_volumes)
    progress.new_volumes += situation.attached.values()

    unused = [each for each in found if each.uid not in situation.attached.values()]
    # The restore marks these disks, and `delete-volumes` then accepts them.
    ours = [each for each in unused if each.is_identified and not _obstacle(each, situation)]
    progress.survivors = {each.claim: each.uid for each in ours if each.claim not in situation.attached}
    progress.other_survivors = {
        each.uid: each.claim for each in ours if each.uid not in progress.survivors.values()
    }
    if others := [f"{each.name} of {each.claim}" for each in unused if each not in ours]:
        progress.not_restored.append(f"the data of the unused PersistentVolumes {join_truncated(others, 20)}")


def _member_volumes(found: Sequence[Survivor]) -> dict[str, str]:
    return {each.claim: each.uid for each in found if each.claim in MEMBER_CLAIMS and each.is_identified}


def _description(survivor: Survivor, situation: Situation) -> str:
    usage = f", in use until {survivor.released_at}" if survivor.released_at else ""
    text = (
        f"PersistentVolume {survivor.name} ({survivor.size}{usage}) survived the loss of PVC {survivor.claim}"
    )
    if targets.is_database_claim(survivor.claim):
        return text
    if not scope.has_data(situation.backup, survivor.claim):
        text = f"WARNING: {text}, and may have the only copy of its data, because the backup has none"
    elif survivor.is_identified:
        text += ", and is newer than the backup"
    if not survivor.is_identified:
        text += (
            ". The backup does not identify this disk, so it can also be empty, outdated or another team's"
        )
    return text


def _obstacle(survivor: Survivor, situation: Situation) -> str | None:
    """Return why --use-volume does not accept the disk, if there is a reason."""
    claim, volume = survivor.claim, situation.storage.volumes[survivor.name]
    if binding.has_no_claim(volume):
        return f"it no longer names its PVC. First run `{binding.reserve_command(survivor.name, claim)}`"
    if claim in MEMBER_CLAIMS and not survivor.is_identified:
        return "its etcd cluster is unknown. Name the volumes of all members in `novacron restore switch`"
    if scope.is_ephemeral(situation, claim):
        return "it was an ephemeral volume of a pod"
    return targets.attachment_problem(volume, situation.storage)
