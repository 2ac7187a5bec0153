"""Decide which namespaces, volumes and Secrets a restore changes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.schema.quantity import parse
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.decisions.inventory import (
    MEMBER_CLAIMS,
    BackupContents,
    Storage,
    is_terminating,
    namespace_of,
    namespaces_of,
    uid,
)
from charts_py.restore.decisions.progress import Request, Volume, existing_volumes
from charts_py.restore.decisions.switching import claim_for, claim_manifest
from charts_py.restore.decisions.workloads import claim_from_template

MAX_VOLUMES: Final = 300
"""The progress has up to 3 KiB for each volume, and must fit into one ConfigMap."""

_STAGED_FIELDS: Final = ("accessModes", "storageClassName", "volumeAttributesClassName", "volumeMode")


@dataclass(frozen=True, kw_only=True)
class Situation:
    request: Request
    backup: BackupContents
    namespaces: Mapping[str, Manifest]
    storage: Storage
    storage_classes: Mapping[str, Manifest]
    workloads: Sequence[Manifest] = ()
    secrets: Mapping[str, Manifest] = field(default_factory=dict)
    attached: Mapping[str, str] = field(default_factory=dict)
    """The UID of the existing volume that each claim gets instead of a download, or "" for an empty one."""
    scheduled: Sequence[str] = ()
    """The namespaces that the region backs up now."""


@dataclass(kw_only=True)
class Scope:
    """The fields have the meaning of those in `Progress`."""

    namespaces: list[str] = field(default_factory=list)
    new_namespaces: list[str] = field(default_factory=list)
    volumes: list[Volume] = field(default_factory=list)
    claims: dict[str, Manifest] = field(default_factory=dict)
    secrets: list[str] = field(default_factory=list)
    not_restored: list[str] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)


def backed_up_namespaces(backup: BackupContents) -> list[str]:
    return namespaces_of([*backup.of("persistentvolumeclaims"), *backup.of("secrets"), *backup.of("pods")])


def decide(situation: Situation) -> Scope:
    """Return the scope.

    Raises:
        UserError: The request names something that the backup lacks, or a volume cannot be created.
    """
    request, scope = situation.request, Scope()
    if not request.parts and MEMBER_CLAIMS[0] not in situation.attached:
        # The snapshot is loaded into the first member. The others start empty and copy its data.
        _add_volume(scope, situation, MEMBER_CLAIMS[0], None)
    if not request.is_into_other_region:
        _check_names(situation)
        _select_namespaces(scope, situation)
        _select_volumes(scope, situation)
        _attach_volumes(scope, situation)
        _select_secrets(scope, situation)
        _note_uncovered_volumes(scope, situation)

    for namespace in namespaces_of([*scope.claims, *scope.secrets]):
        if namespace not in situation.namespaces:
            scope.new_namespaces.append(namespace)
        elif is_terminating(situation.namespaces[namespace]):
            raise RestoreError(f"the namespace {namespace} is being deleted; run the command when it is gone")
    _check_feasible(scope, situation)
    return scope


def requested_parts(situation: Situation) -> list[str]:
    """Return the claims and namespaces that the user wants back, whether or not the backup has them."""
    request = situation.request
    if request.parts or request.is_into_other_region:
        return list(request.parts)
    namespaces = candidate_namespaces(request, situation.backup, situation.scheduled)
    return [*MEMBER_CLAIMS, *(each for each in namespaces if not _is_unaffected(situation, each))]


def candidate_namespaces(request: Request, backup: BackupContents, scheduled: Sequence[str]) -> list[str]:
    """A team's namespace can be newer than the backup."""
    teams = [each for each in scheduled if each != names.SYSTEM_NAMESPACE]
    return namespaces_of(request.parts or [names.NAMESPACE, *teams, *backed_up_namespaces(backup)])


def has_data(backup: BackupContents, claim: str) -> bool:
    record = _volume_records(backup).get(claim)
    return claim in MEMBER_CLAIMS or (record is not None and record.get("result") != "failed")


def _volume_records(backup: BackupContents) -> dict[str, Manifest]:
    return {f"{each.get('pvcNamespace')}/{each.get('pvcName')}": each for each in backup.volumes}


def _check_names(situation: Situation) -> None:
    claims = sorted(situation.backup.of("persistentvolumeclaims"))
    for name in (*situation.request.parts, *situation.request.skipped):
        kind, known = (
            ("PVC", claims) if "/" in name else ("namespace", backed_up_namespaces(situation.backup))
        )
        if name not in (*known, *situation.attached, *namespaces_of(situation.attached)):
            raise UserError(f"the backup has no {kind} {name}; it has: {join_truncated(known, 20) or 'none'}")


def _has_survived(situation: Situation, namespace: str) -> bool:
    """A recreated namespace has the name of the lost one, but another UID."""
    live, stored = situation.namespaces.get(namespace), situation.backup.of("namespaces").get(namespace)
    return live is not None and (stored is None or uid(live) == uid(stored))


def _is_unaffected(situation: Situation, namespace: str) -> bool:
    if situation.request.loss != "namespace" or namespace == names.NAMESPACE:
        return False
    return namespace in backed_up_namespaces(situation.backup) and _has_survived(situation, namespace)


def _select_namespaces(scope: Scope, situation: Situation) -> None:
    request = situation.request
    for namespace in backed_up_namespaces(situation.backup):
        if request.parts and namespace not in request.parts:
            continue
        if _is_unaffected(situation, namespace):
            scope.not_restored.append(f"namespace {namespace}: it was not lost")
        else:
            scope.namespaces.append(namespace)


def _select_volumes(scope: Scope, situation: Situation) -> None:
    request = situation.request
    records = _volume_records(situation.backup)
    for claim, stored in sorted(situation.backup.of("persistentvolumeclaims").items()):
        is_requested = claim in request.parts or namespace_of(claim) in scope.namespaces
        if not is_requested or claim in MEMBER_CLAIMS or claim in situation.attached:
            continue
        record = records.get(claim)
        if is_ephemeral(situation, claim):
            scope.not_restored.append(f"PVC {claim}: it is an ephemeral volume of a pod")
        elif request.keep_volumes:
            scope.not_restored.append(f"PVC {claim}: you passed --keep-volumes")
        elif claim in request.skipped:
            scope.not_restored.append(skipped_note(claim))
        elif record is None and text(stored, "status", "phase") == "Pending":
            scope.not_restored.append(f"PVC {claim}: it had no volume at the time of the backup")
        elif record is None:
            scope.failures.append(f"PVC {claim}: the backup has none of its data")
        elif record.get("result") == "failed":
            scope.failures.append(f"PVC {claim}: Velero failed to back up its data")
        else:
            _add_volume(scope, situation, claim, record)


def skipped_note(claim: str) -> str:
    return f"PVC {claim}: you passed --skip-volume"


def is_ephemeral(situation: Situation, claim: str) -> bool:
    live, stored = (
        situation.storage.claims.get(claim),
        situation.backup.of("persistentvolumeclaims").get(claim),
    )
    owners = [
        *mappings(live, "metadata", "ownerReferences"),
        *mappings(stored, "metadata", "ownerReferences"),
    ]
    return any(owner["kind"] == "Pod" for owner in owners)


def _attach_volumes(scope: Scope, situation: Situation) -> None:
    storage = situation.storage
    for volume in existing_volumes(situation.attached):
        claim = volume.claim
        volume.replaces = uid(storage.volume_of(claim))
        scope.volumes.append(volume)
        if disk := storage.volume_with_uid(volume.checked):
            current = _current_claim(situation, claim) or claim_for(disk)
            scope.claims[claim] = claim_manifest(current, keep_owners=claim in storage.claims)


def _current_claim(situation: Situation, claim: str) -> Manifest | None:
    """The PVC may have grown or changed its class since the backup, so its current definition applies."""
    return (
        situation.storage.claims.get(claim)
        or claim_from_template(claim, situation.workloads)
        or situation.backup.of("persistentvolumeclaims").get(claim)
    )


def _add_volume(scope: Scope, situation: Situation, claim: str, record: Manifest | None) -> None:
    stored = situation.backup.of("persistentvolumeclaims").get(claim)
    current = _current_claim(situation, claim)
    assert current is not None
    scope.claims[claim] = claim_manifest(current, keep_owners=claim in situation.storage.claims)

    spec = {key: current["spec"][key] for key in _STAGED_FIELDS if key in current["spec"]}
    spec["resources"] = {"requests": {"storage": _largest_size(current, stored)}}
    volume = Volume(claim=claim, method="empty", spec=spec, replaces=uid(situation.storage.volume_of(claim)))
    if record is not None:
        _set_source(volume, record)
    scope.volumes.append(volume)


def _largest_size(*claims: Manifest | None) -> str:
    """A PVC that was recreated from Git can request less than the capacity of its expanded volume."""
    sizes = [text(each, "spec", "resources", "requests", "storage") for each in claims]
    sizes += [text(each, "status", "capacity", "storage") for each in claims]
    return max(filter(None, sizes), key=lambda size: parse(size).nano)


def _set_source(volume: Volume, record: Manifest) -> None:
    upload = mapping(record, "pvbInfo") or mapping(record, "snapshotDataMovementInfo")
    if not upload or upload.get("dataMover", "velero") != "velero":
        volume.method, volume.size = "disk-snapshot", None
        return
    volume.size = upload.get("size", 0)
    volume.snapshot, volume.uploader = text(upload, "snapshotHandle"), text(upload, "uploaderType")
    if volume.snapshot:
        volume.method = "file-system" if "pvbInfo" in record else "data-mover"
    elif record.get("result") != "succeeded":
        # Velero stores no snapshot of an empty volume, but only a recorded success proves that it was empty.
        raise RestoreError(
            f"the backup records neither a snapshot nor a result for PVC {volume.claim}. Choose another "
            f"backup, or add --skip-volume {volume.claim}"
        )


def requested_bytes(claim_spec: Manifest) -> int:
    return parse(claim_spec["resources"]["requests"]["storage"]).units


def _select_secrets(scope: Scope, situation: Situation) -> None:
    """In a namespace that has survived, a missing Secret may have been revoked on purpose."""
    request = situation.request
    for name, secret in sorted(situation.backup.of("secrets").items()):
        namespace = namespace_of(name)
        if request.loss == "data" or namespace not in scope.namespaces:
            continue
        if name in situation.secrets and not _is_temporary(situation.secrets[name]):
            continue
        if not is_reissued(secret) and not (request.parts and _has_survived(situation, namespace)):
            scope.secrets.append(name)


def _is_temporary(secret: Manifest) -> bool:
    """Return whether the Secret is deleted with the interrupted restore that created it."""
    owners = mappings(secret, "metadata", "ownerReferences")
    return any(
        each["kind"] == "Namespace" and each["name"].startswith(names.RESTORE_NAMESPACE) for each in owners
    )


def is_reissued(manifest: Manifest) -> bool:
    """Return whether the operator or Kubernetes creates the object again, with other content."""
    return (
        text(manifest, "metadata", "labels", labels.MANAGED_BY_KEY) == names.OPERATOR
        or manifest.get("type") == "kubernetes.io/service-account-token"
    )


def _note_uncovered_volumes(scope: Scope, situation: Situation) -> None:
    for claim, live in sorted(situation.storage.claims.items()):
        if claim in situation.attached or is_ephemeral(situation, claim):
            continue
        is_covered = claim in situation.backup.of("persistentvolumeclaims") or claim in MEMBER_CLAIMS
        is_excluded = text(live, "metadata", "labels", "velero.io/exclude-from-backup") == "true"
        if namespace_of(claim) in scope.namespaces and not (is_covered or is_excluded):
            scope.not_restored.append(f"PVC {claim}: it is not in the backup, and keeps its current data")

    for record in situation.backup.volumes:
        upload = mapping(record, "pvbInfo")
        if record.get("pvcName") or upload.get("podNamespace") not in scope.namespaces:
            continue
        pod = f"{upload['podNamespace']}/{upload['podName']}"
        if not pod.startswith(f"{names.NAMESPACE}/{names.CONSENSUS_BACKUP}"):
            scope.not_restored.append(f"volume {upload['volumeName']} of pod {pod}: it has no PVC")


def _check_feasible(scope: Scope, situation: Situation) -> None:
    if len(scope.volumes) > MAX_VOLUMES:
        raise UserError(
            f"the restore has {len(scope.volumes)} volumes, and the limit is {MAX_VOLUMES}. Restore the "
            "region with --keep-volumes, and then the volumes with --namespace or --volume"
        )
    if not scope.volumes and not scope.secrets:
        reasons = "; ".join([*scope.failures, *scope.not_restored]) or "the backup has no volumes there"
        raise RestoreError(f"there is nothing to restore: {reasons}")

    # Volumes that an administrator created can have a class name without a StorageClass.
    available = set(situation.storage_classes)
    for candidate in situation.storage.volumes.values():
        if text(candidate, "status", "phase") == "Available":
            available.add(text(candidate, "spec", "storageClassName"))
    problems = []
    for volume in scope.volumes:
        name = volume.spec.get("storageClassName")
        if name is not None and name not in available and volume.method != "disk-snapshot":
            need = f"the StorageClass {name}" if name else "an empty PersistentVolume without a class"
            problems.append(f"PVC {volume.claim} needs {need}, which does not exist")
    if problems:
        raise RestoreError(
            f"{'; '.join(problems)}. No data was changed. Create it, or add --skip-volume NAMESPACE/NAME"
        )
