"""The history of a claim, which is stored in an annotation on each of its PersistentVolumes.

Both volumes of a switch record it, so deleting one of them does not make an earlier switch the latest.
An operation writes the history when it ends. Until then, `including` derives it from the progress.
The field names are a stored format.

An annotation with an unknown format or another volume's UID is ignored. `novacron restore switch` works
without the history, but `undo` does not.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import asdict, dataclass, field, replace
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.contract.merge_patch import merge_patch
from charts_py.restore.decisions import lifecycle
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS, Storage, qualified_name, uid
from charts_py.restore.decisions.progress import Kind, Progress
from charts_py.restore.decisions.switching import claim_manifest

ANNOTATION: Final = f"{names.API_GROUP}/restore-history"
_FORMAT: Final = 1


@dataclass(frozen=True, kw_only=True)
class Switch:
    """One change of a claim's volume. All etcd members share the switch of the first member's claim."""

    claim: str
    previous: dict[str, str]
    """The UID of the volume that the claim, or each member's claim, had before. "" stands for none."""
    new: str
    time: float
    half_restored: list[str]
    """The claims that the operation left unrestored beside the etcd keys."""

    # These fields are copied from the operation's `Progress`.
    operation: str
    kind: Kind
    number: int
    reverses: str
    backup: str
    incident: str


@dataclass(kw_only=True)
class History:
    volume: str
    """The volume's own UID. Velero copies annotations to the volumes that it restores."""
    claim: str
    switch: Switch
    """The latest switch to or from this volume."""
    backup: str = ""
    """The backup that was downloaded into the volume, if any."""
    downloaded_bytes: int | None = None
    is_replacement: bool = False
    """Whether Kubernetes created the volume empty, in place of one that was lost."""
    retained_at: float = 0
    """When a switch took the volume out of use, or 0 if the latest switch put it into use."""
    manifest: Manifest | None = None
    """The PVC, in case that it no longer exists at the next switch."""
    members: dict[str, str] = field(default_factory=dict)
    """For a retained etcd volume: the UID of each member's volume in the same etcd cluster."""
    lease: Manifest | None = None
    """The bootstrap Lease of `members`."""
    half_restored: list[str] = field(default_factory=list)
    """The claims that were still unrestored when `members` were taken out of use."""


def read(volume: Manifest | None) -> History | None:
    """Return None if the volume has no readable history of its own."""
    try:
        fields = dict(json.loads(text(volume, "metadata", "annotations", ANNOTATION)))
        if fields.pop("format") != _FORMAT or fields["volume"] != uid(volume):
            return None
        return History(switch=Switch(**fields.pop("switch")), **fields)
    except KeyError, TypeError, ValueError:
        return None


def latest_switches(storage: Storage) -> dict[str, Switch]:
    """Return the latest switch of each claim."""
    switches = [each.switch for each in map(read, storage.volumes.values()) if each]
    return {each.claim: each for each in sorted(switches, key=lambda each: each.number)}


def return_problem(switch: Switch, storage: Storage) -> str | None:
    """Return why the switch cannot be reversed, if it cannot."""
    for claim, volume in switch.previous.items():
        is_foreign = uid(storage.volume_of(claim)) not in ("", volume, switch.new)
        if problem := lifecycle.return_problem(claim, volume, storage, is_foreign=is_foreign):
            return problem
    return None


def undo_volumes(storage: Storage) -> set[str]:
    """Return the UIDs of the volumes to which an undo of their claim would return."""
    volumes: set[str] = set()
    for switch in latest_switches(storage).values():
        if switch.kind != "undo" and return_problem(switch, storage) is None:
            volumes.update(filter(None, switch.previous.values()))
    return volumes


def including(operations: Iterable[Progress], storage: Storage) -> Storage:
    """Return the storage as if each of the operations had written its history."""
    for progress in operations:
        if progress.has_history:
            continue
        volumes = dict(storage.volumes)
        for name, patch in patches(progress, storage).items():
            volumes[name] = merge_patch(volumes[name], patch)
        storage = replace(storage, volumes=volumes)
    return storage


def patches(progress: Progress, storage: Storage) -> dict[str, Manifest]:
    """Return the changes that record the operation's switches, by the name of the volume."""
    changes = {}
    for claim, previous in lifecycle.origin(progress).volumes.items():
        switch = _switch(MEMBER_CLAIMS[0] if claim in MEMBER_CLAIMS else claim, progress, storage)
        new = _new_volume(claim, progress, storage)
        for volume_uid in (previous, progress.before.volumes.get(claim, ""), new):
            volume = storage.volume_with_uid(volume_uid)
            if volume is None:
                continue
            history = read(volume) or _first_history(volume, claim, switch, progress)
            history = replace(history, claim=claim, switch=switch, retained_at=0, members={}, lease=None)
            if claim in progress.claims:
                history.manifest = claim_manifest(progress.claims[claim], keep_owners=False)
            if volume_uid != new:
                _note_retention(history, progress)
            annotation = json.dumps({"format": _FORMAT, **asdict(history)})
            changes[qualified_name(volume)] = {"metadata": {"annotations": {ANNOTATION: annotation}}}
    return changes


def _switch(claim: str, progress: Progress, storage: Storage) -> Switch:
    origin, is_etcd = lifecycle.origin(progress), claim in MEMBER_CLAIMS
    return Switch(
        claim=claim,
        previous=origin.members if is_etcd else {claim: origin.volumes[claim]},
        new=_new_volume(claim, progress, storage),
        time=origin.time,
        half_restored=lifecycle.half_restored_claims(progress) if is_etcd else [],
        operation=progress.id,
        kind=progress.kind,
        number=progress.number,
        reverses=progress.reverses,
        backup=progress.backup,
        incident=progress.incident,
    )


def _new_volume(claim: str, progress: Progress, storage: Storage) -> str:
    current, planned = uid(storage.volume_of(claim)), progress.targets.get(claim, "")
    if claim in MEMBER_CLAIMS and not planned:
        # The StatefulSet creates the volumes of the members that start empty.
        return current
    return current if current and not lifecycle.is_foreign(claim, progress, storage) else planned


def _first_history(volume: Manifest, claim: str, switch: Switch, progress: Progress) -> History:
    history = History(volume=uid(volume), claim=claim, switch=switch)
    if progress.kind != "restore":
        return history

    if uid(volume) in switch.previous.values():
        # A provisioner names a volume after the PVC's UID, so a download has the name of its staged PVC.
        is_provisioned = qualified_name(volume).endswith(text(volume, "spec", "claimRef", "uid"))
        is_cloned = "dataSource" in progress.claims.get(claim, {}).get("spec", {})
        follows_loss = progress.loss in ("cluster", "namespace") or (is_provisioned and not is_cloned)
        is_newer = text(volume, "metadata", "creationTimestamp") > progress.recovery_point
        history.is_replacement = follows_loss and is_newer
    elif uid(volume) not in progress.before.volumes.values():
        for download in progress.downloads:
            if download.claim == switch.claim:
                history.backup = progress.backup
            if download.checked == uid(volume) and claim not in MEMBER_CLAIMS:
                history.downloaded_bytes = download.size
    return history


def _note_retention(history: History, progress: Progress) -> None:
    is_recent = history.volume in progress.before.volumes.values()
    state = progress.before if is_recent else progress.earlier
    history.retained_at = state.time
    if history.claim in MEMBER_CLAIMS:
        history.members, history.lease = state.members, state.lease
        history.half_restored = progress.unmarks
