"""Choose the existing volumes of an undo or a switch, and decide whether the region may get them."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.restore.decisions import binding, history, lifecycle, survivors
from charts_py.restore.decisions.history import Switch
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS, Storage, claim_reference, qualified_name, uid
from charts_py.restore.decisions.progress import Progress, covers
from charts_py.restore.decisions.switching import target_problem


@dataclass(kw_only=True)
class Choice:
    targets: dict[str, str] = field(default_factory=dict)
    """See `switching.next_action`."""
    reversed: list[Switch] = field(default_factory=list)
    """For an undo: the switches that it was asked to reverse."""
    failures: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)


def latest_operation(
    parts: Collection[str], operations: Sequence[Progress], storage: Storage
) -> Progress | None:
    """Return the operation that an undo of `parts` refers to, if the ledger still has it."""
    number = max((each.number for each in _switches_in(parts, storage)), default=0)
    for progress in reversed(operations):
        has_no_effect = progress.state == "canceled" and progress.number > number
        is_in_scope = not parts or any(covers(parts, claim) for claim in progress.targets)
        if progress.number >= number and is_in_scope and not has_no_effect:
            return progress
    return None


def _switches_in(parts: Collection[str], storage: Storage) -> list[Switch]:
    return [switch for claim, switch in history.latest_switches(storage).items() if covers(parts, claim)]


def for_undo(region: str, parts: Collection[str], operation: Progress | None, storage: Storage) -> Choice:
    """Reverse the latest operation within `parts`. After an undo, reverse only what that undo left out."""
    switches = _switches_in(parts, storage)
    if operation is not None and all(each.operation != operation.id for each in switches):
        raise _nothing_to_undo(region, operation, switches)
    if not switches:
        raise UserError(f"{', '.join(parts) or region} has had no restore that replaced a volume")

    latest, choice = max(switches, key=lambda each: each.number), Choice()
    undone = latest.reverses if latest.kind == "undo" else latest.operation
    choice.reversed = [each for each in switches if each.operation == undone]
    for switch in choice.reversed:
        if problem := history.return_problem(switch, storage):
            _note_problem(choice, switch, problem, region, storage)
        else:
            choice.targets |= switch.previous

    if latest.kind == "undo" and not choice.targets:
        raise _already_undone(
            region, [each for each in switches if each.operation == latest.operation], storage
        )
    return choice


def _nothing_to_undo(region: str, operation: Progress, switches: Sequence[Switch]) -> UserError:
    if operation.state == "undone":
        return UserError(f"the restore has already been undone; see `novacron restore volumes {region}`")
    message = f"the {operation.title} has replaced no volumes or keys that still exist"
    if not operation.has_ended:
        message += f". To end it, run `{lifecycle.command('cancel', region, operation)}`"

    earlier = max(switches, key=lambda each: each.number, default=None)
    if earlier is None or earlier.kind == "undo":
        return UserError(message)
    claims = sorted(each.claim for each in switches if each.operation == earlier.operation)
    free = [claim for claim in claims if not operation.overlaps([claim])]
    if not operation.has_ended:
        message += f", and then repeat this command to undo the earlier {earlier.kind}"
    if free and MEMBER_CLAIMS[0] not in claims:
        options = " ".join(f"--volume {claim}" for claim in free)
        message += (
            f". To undo the earlier {earlier.kind} of the other PVCs now, run "
            f"`novacron restore undo {region} {options}`"
        )
    return UserError(message)


def _already_undone(region: str, switches: Sequence[Switch], storage: Storage) -> UserError:
    previous: dict[str, str] = {}
    for switch in switches:
        previous |= switch.previous
    message = "the last restore or switch has already been undone"
    if redo := switch_command(region, previous, storage):
        message += f". To redo it, run `{redo}`"
    return UserError(f"{message}. To list the other volumes, run `novacron restore volumes {region}`")


def _note_problem(choice: Choice, switch: Switch, problem: str, region: str, storage: Storage) -> None:
    line = f"PVC {switch.claim}: {problem}"
    if switch.claim in MEMBER_CLAIMS:
        line = f"etcd: it needs the previous volumes of all members, but for one of them, {problem}"
    elif command := switch_command(region, switch.previous, storage):
        line += f". To replace that volume, run `{command}`"
    if any(switch.previous.values()):
        choice.failures.append(line)
    else:
        choice.notes.append(line)


def switch_command(region: str, targets: Mapping[str, str], storage: Storage) -> str:
    """Return the command that gives the claims these volumes, or "" if it would change nothing."""
    volumes = {}
    for claim, target in sorted(targets.items()):
        volume = storage.volume_with_uid(target)
        if volume and not storage.is_bound(claim, target) and not target_problem(claim, target, storage):
            volumes[claim] = qualified_name(volume)
    options = [f"--to {name}" for name in volumes.values()]
    if any(claim in MEMBER_CLAIMS for claim in volumes):
        options.append("--replace-keys")
    return f"novacron restore switch {region} {' '.join(options)}" if options else ""


def for_switch(region: Region, volume_names: Sequence[str], storage: Storage) -> Choice:
    """Return the named volumes that are not in use. One etcd volume stands for those of all members."""
    named: dict[str, str] = {}
    voters = region.dwcp.acp.nodes
    for name in volume_names:
        volume = _named_volume(region.path, name, storage)
        voters = _recorded_voters(volume) or voters
        for claim, target in _volume_set(volume, storage).items():
            if named.setdefault(claim, target) != target:
                raise UserError(f"--to {name}: another of the volumes also belongs to PVC {claim}; pass one")

    targets = {}
    for claim, target in named.items():
        if target and not storage.is_bound(claim, target):
            if problem := target_problem(claim, target, storage):
                raise UserError(f"PVC {claim}: {problem}; see `novacron restore volumes {region.path}`")
            targets[claim] = target

    return Choice(targets=with_all_members(targets, voters))


def _recorded_voters(volume: Manifest) -> int:
    """Return the size of a retained volume's etcd cluster, or 0. The region may have been resized since."""
    recorded = history.read(volume)
    return sum(map(bool, recorded.members.values())) if recorded else 0


def _named_volume(region: str, name: str, storage: Storage) -> Manifest:
    volume = storage.volumes.get(name)
    listing = f"choose one from `novacron restore volumes {region}`"
    if volume is None:
        raise UserError(f"--to {name}: there is no such PersistentVolume; {listing}")
    claim = survivors.recorded_claim(volume)
    if binding.has_no_claim(volume):
        command = binding.reserve_command(name, claim or "NAMESPACE/NAME")
        raise UserError(f"--to {name}: the volume names no PVC. First reserve it for one with `{command}`")
    if claim.startswith(f"{names.RESTORE_NAMESPACE}-"):
        raise UserError(f"--to {name}: the volume belongs to no workload's PVC; {listing}")
    if problem := attachment_problem(volume, storage):
        raise UserError(f"--to {name}: {problem}")
    return volume


def attachment_problem(volume: Manifest, storage: Storage) -> str | None:
    """Return why a volume that the user names cannot return to its claim, if there is a reason."""
    claim = claim_reference(volume)
    if is_database_claim(claim):
        return f"CloudNativePG manages PVC {claim}; see docs/guides/postgresql.md"
    mode = text(volume, "spec", "volumeMode") or "Filesystem"
    if claim in storage.claims and mode != storage.claims[claim]["spec"].get("volumeMode", "Filesystem"):
        return f"its volumeMode is {mode}, unlike that of PVC {claim}; choose another volume"
    return None


def is_database_claim(claim: str) -> bool:
    """Match the names that CloudNativePG gives an instance's PVCs. A lost PVC has no labels to check."""
    return re.fullmatch(f"{names.NAMESPACE}/{names.POSTGRESQL}-[0-9]+(-wal|-tbs-.+)?", claim) is not None


def _volume_set(volume: Manifest, storage: Storage) -> dict[str, str]:
    claim, recorded = claim_reference(volume), history.read(volume)
    volumes = {claim: uid(volume)}
    if claim not in MEMBER_CLAIMS or storage.is_bound(claim, uid(volume)):
        return volumes
    if recorded is not None and recorded.members:
        remaining = recorded.members.items()
        return {member: each for member, each in remaining if not each or storage.volume_with_uid(each)}

    found_by = survivors.found_by(volume)
    for other in storage.volumes.values():
        is_sibling = found_by and survivors.found_by(other) == found_by
        if is_sibling and claim_reference(other) in MEMBER_CLAIMS:
            volumes.setdefault(claim_reference(other), uid(other))
    return volumes


def without_minority(targets: Mapping[str, str], voters: int) -> dict[str, str]:
    """Leave out the volumes of etcd if they are too few for a quorum."""
    others = {claim: volume for claim, volume in targets.items() if claim not in MEMBER_CLAIMS}
    return dict(targets) if len(targets) - len(others) > voters // 2 else others


def with_all_members(targets: dict[str, str], voters: int) -> dict[str, str]:
    """If etcd is among the targets, let its other members start empty, so that two clusters never mix."""
    count = sum(claim in MEMBER_CLAIMS for claim in targets)
    if count == 0:
        return targets
    if without_minority(targets, voters) != targets:
        raise UserError(
            f"etcd needs the volumes of at least {voters // 2 + 1} of its {voters} members, but would get "
            f"{count}. Name the other members' volumes too, or restore etcd from a backup"
        )
    return dict.fromkeys(MEMBER_CLAIMS, "") | targets


def check_consent(region: str, choice: Choice, storage: Storage, incident: str, *, replace_keys: bool) -> str:
    """Apply the conditions of `run`. Return the incident to which the consent is limited, if it is."""
    emptied = [
        each.claim for each in choice.reversed if each.claim in choice.targets and _empties(each, storage)
    ]
    if emptied and not incident:
        raise UserError(
            f"{region} is in service, and the undo would return PVC {', '.join(sorted(emptied))} to the "
            "empty volumes that replaced the lost ones. No data was changed. If you want that, first set "
            "backup.recovering: true for the region, and merge"
        )
    if MEMBER_CLAIMS[0] not in choice.targets:
        return incident if emptied else ""

    # Only `run --into` and its reversals replace the keys outside recovery mode.
    latest = history.latest_switches(storage).get(MEMBER_CLAIMS[0])
    is_reversal = latest is not None and latest.previous.items() <= choice.targets.items()
    stays_in_service = latest is not None and is_reversal and not latest.incident
    if not incident and not stays_in_service:
        raise UserError(
            f"{region} is not in recovery mode, and the command replaces all of its etcd keys. Set "
            "backup.recovering: true for the region, run `novacron synth`, merge, and add --replace-keys"
        )
    is_just_restored = latest is not None and latest.kind == "restore" and latest.incident == incident
    if not replace_keys and not (incident and is_just_restored):
        raise UserError(
            f"the etcd cluster of {region} has been in service, and the command replaces all of its keys. "
            "To accept that, add --replace-keys"
        )
    return "" if stays_in_service else incident


def _empties(switch: Switch, storage: Storage) -> bool:
    """Return whether the switch was part of a region's recovery, and replaced an empty volume."""
    previous = history.read(storage.volume_with_uid(switch.previous[switch.claim]))
    return bool(switch.incident) and (previous is None or previous.is_replacement)
