"""Rules for the PVCs that the manifests already show to be missing from Velero's backups."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import entries, mapping, mappings, string_map, text
from charts_py.contract.labels import NO_BACKUP, RECOVERING
from charts_py.contract.manifest import ObjectId
from charts_py.resources.backup import volume_policy
from charts_py.resources.backup.consensus import VELERO_VOLUMES_ANNOTATION
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.pods import PodTemplate
from charts_py.validation.checks.rule import Problem, RuleSeverity, rule
from charts_py.validation.checks.rules.backup import backup_specs, includes_namespace, includes_pvc

_EXCLUDES_ANNOTATION: Final = f"{VELERO_VOLUMES_ANNOTATION}-excludes"
_DEFAULT_CLASS: Final = "storageclass.kubernetes.io/is-default-class"
_LOCAL_PATH: Final = "rancher.io/local-path"
_SCHEDULES: Final = (names.HOURLY_BACKUP, names.DAILY_BACKUP, names.CROSS_REGION_BACKUP)
_OPT_OUT: Final = f'label the PVC {NO_BACKUP}: "true"'


@dataclass(frozen=True)
class _Mount:
    pod: PodTemplate
    volume: str

    def is_listed_in(self, annotation: str) -> bool:
        return self.volume in self.pod.annotations.get(annotation, "").split(",")


@dataclass(frozen=True, kw_only=True)
class _Claim:
    """A PVC, or a StatefulSet's template for PVCs."""

    owner: ObjectId
    field: str
    manifest: Mapping[str, Any]
    labels: Mapping[str, str]
    mounts: Sequence[_Mount]


@rule("volume-not-backed-up", RuleSeverity.ADVICE)
def volume_not_backed_up(view: ClusterView) -> Iterator[Problem]:
    """In a region with `backup.enabled`, a backup includes the namespace of every PVC."""
    for claim in view.derived(_claims_to_back_up):
        if _lacks_namespace(view, claim):
            message = (
                "no backup includes this volume, so it is lost with the cluster. "
                f"Add {claim.owner.namespace} to backup.namespaces, or {_OPT_OUT}."
            )
            yield claim.owner, claim.field, message


@rule("backup-skips-volume", RuleSeverity.ADVICE)
def backup_skips_volume(view: ClusterView) -> Iterator[Problem]:
    """In a region with `backup.enabled`, an active Schedule selects every PVC, and Velero can read it."""
    for claim in view.derived(_claims_to_back_up):
        if _lacks_namespace(view, claim):
            continue
        if problem := _schedule_problem(view, claim) or _storage_problem(view, claim):
            yield claim.owner, claim.field, f"{problem} If the volume needs no backup, {_OPT_OUT}."


@rule("backup-exclusion-ignored", RuleSeverity.ADVICE)
def backup_exclusion_ignored(view: ClusterView) -> Iterator[Problem]:
    """No pod excludes a PVC from backups with an annotation, which the volume policy overrides."""
    for claim in view.derived(_claims_to_back_up):
        for mount in claim.mounts:
            if mount.is_listed_in(_EXCLUDES_ANNOTATION) and not _schedule_problem(view, claim):
                message = (
                    f"{mount.pod.owner} lists this volume in {_EXCLUDES_ANNOTATION}, but that does not keep "
                    f"a PVC out of NovaCron's backups. Remove the annotation, or {_OPT_OUT}."
                )
                yield claim.owner, claim.field, message


def _claims_to_back_up(view: ClusterView) -> list[_Claim]:
    if not any(identity.name in _SCHEDULES for identity, _, _ in backup_specs(view)):
        return []
    claims = [*_plain_claims(view), *_claim_templates(view)]
    return [claim for claim in claims if claim.labels.get(NO_BACKUP) != "true"]


def _plain_claims(view: ClusterView) -> Iterator[_Claim]:
    for owner, manifest in view.of_kinds("PersistentVolumeClaim"):
        mounts = [
            _Mount(pod, text(volume, "name"))
            for pod in view.pods_in(owner.namespace)
            for volume in mappings(pod.spec, "volumes")
            if text(volume, "persistentVolumeClaim", "claimName") == owner.name
        ]
        labels = string_map(manifest, "metadata", "labels")
        yield _Claim(owner=owner, field="metadata", manifest=manifest, labels=labels, mounts=mounts)


def _claim_templates(view: ClusterView) -> Iterator[_Claim]:
    for owner, manifest in view.of_kinds("StatefulSet.apps"):
        # The etcd snapshot covers the members' volumes.
        if (owner.namespace, owner.name) == (names.NAMESPACE, names.CONSENSUS):
            continue
        pod = view.template_of(owner)
        selector_labels = string_map(manifest, "spec", "selector", "matchLabels")
        for field, template in entries(manifest, "spec.volumeClaimTemplates[]"):
            yield _Claim(
                owner=owner,
                field=f"{field}.metadata",
                manifest=template,
                labels=string_map(template, "metadata", "labels") | selector_labels,
                mounts=[_Mount(pod, text(template, "metadata", "name"))] if pod else [],
            )


def _lacks_namespace(view: ClusterView, claim: _Claim) -> bool:
    """Fleets may have made `volume-not-backed-up` an error, so further cases belong in another rule."""
    backups = list(backup_specs(view))
    has_hourly = any(identity.name == names.HOURLY_BACKUP for identity, _, _ in backups)
    return has_hourly and not any(includes_namespace(spec, claim.owner.namespace) for _, _, spec in backups)


def _active_templates(view: ClusterView) -> Iterator[Mapping[str, Any]]:
    for _, schedule in view.of_kinds("Schedule.velero.io"):
        spec = mapping(schedule, "spec")
        if not spec.get("paused") or RECOVERING in mapping(schedule, "metadata", "annotations"):
            yield mapping(spec, "template")


def _schedule_problem(view: ClusterView, claim: _Claim) -> str | None:
    namespace = claim.owner.namespace
    templates = [each for each in _active_templates(view) if includes_namespace(each, namespace)]
    if not templates:
        return (
            f"no active Schedule includes {namespace}. Add it to backup.namespaces, or resume its Schedule."
        )

    # Velero also backs up the PVCs of every pod that it selects.
    label_sets = [claim.labels, *(mount.pod.labels for mount in claim.mounts)]
    if any(includes_pvc(template, labels) for template in templates for labels in label_sets):
        return None
    return (
        f"every Schedule for {namespace} omits this volume through its label selector or its resource "
        "filter. Change the PVC's labels or the Schedule."
    )


def _storage_problem(view: ClusterView, claim: _Claim) -> str | None:
    source = _volume_source(view, claim)
    if "hostPath" in source:
        return (
            "Velero cannot read this hostPath volume. Use a PersistentVolume of the type local instead; "
            "see docs/guides/backups.md#hostpath-volumes."
        )

    if not claim.mounts or any(mount.pod.owner.kind not in ("Job", "CronJob") for mount in claim.mounts):
        return None
    problem = "only Jobs mount this volume, but its file system backup needs a running pod."
    if volume_policy.lacks_snapshots(source):
        return f"{problem} Also mount it in a Deployment, or use storage that has CSI snapshots."

    is_annotated = any(mount.is_listed_in(VELERO_VOLUMES_ANNOTATION) for mount in claim.mounts)
    classes = view.of_kinds("VolumeSnapshotClass.snapshot.storage.k8s.io")
    if is_annotated and not any(volume_policy.is_chosen(each) for _, each in classes):
        return (
            f"{problem} If its driver has snapshots, remove the annotation {VELERO_VOLUMES_ANNOTATION}. "
            "Otherwise, also mount it in an annotated Deployment."
        )
    return None


def _volume_source(view: ClusterView, claim: _Claim) -> Mapping[str, Any]:
    """Return as much of the spec of the claim's PersistentVolume as the manifests determine."""
    spec = mapping(claim.manifest, "spec")
    if volume_name := text(spec, "volumeName"):
        return mapping(view.get("PersistentVolume", "", volume_name), "spec")

    unreserved = []
    for _, volume in view.of_kinds("PersistentVolume"):
        reserved = mapping(volume, "spec", "claimRef")
        if (reserved.get("namespace"), reserved.get("name")) == (claim.owner.namespace, claim.owner.name):
            return mapping(volume, "spec")
        if not reserved and text(volume, "spec", "storageClassName") == spec.get("storageClassName"):
            unreserved.append(mapping(volume, "spec"))
    if unreserved:
        # The claim may bind any of them.
        return next((each for each in unreserved if "hostPath" not in each), unreserved[0])
    return _provisioned_source(view, claim)


def _provisioned_source(view: ClusterView, claim: _Claim) -> Mapping[str, Any]:
    class_name = mapping(claim.manifest, "spec").get("storageClassName")
    for identity, storage_class in view.of_kinds("StorageClass.storage.k8s.io"):
        annotations = string_map(storage_class, "metadata", "annotations")
        is_default = class_name is None and annotations.get(_DEFAULT_CLASS) == "true"
        if identity.name != class_name and not is_default:
            continue
        provisioner = text(storage_class, "provisioner")
        if provisioner != _LOCAL_PATH:
            return {"csi": {"driver": provisioner}}
        requested = text(claim.manifest, "metadata", "annotations", "volumeType")
        return {requested or annotations.get("defaultVolumeType", "hostPath"): {}}
    return {}
