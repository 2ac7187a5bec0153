"""Rules for the PVCs that the manifests already show to be missing from Velero's backups."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, string_map, text, walk
from charts_py.contract.backup_coverage.declared import (
    EXCLUDES_ANNOTATION,
    DeclaredClaim,
    Exclusion,
    declared_claims,
)
from charts_py.contract.backup_coverage.namespace_patterns import to_name
from charts_py.contract.backup_coverage.records import has_exclusion_label
from charts_py.contract.finding import Finding
from charts_py.contract.labels import NO_BACKUP, RECOVERING
from charts_py.resources.backup import volume_policy
from charts_py.resources.backup.consensus import VELERO_VOLUMES_ANNOTATION
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rule import RuleSeverity, rule, violation
from charts_py.validation.checks.rules.backup import backup_specs, includes_namespace, includes_pvc

_DEFAULT_CLASS: Final = "storageclass.kubernetes.io/is-default-class"
_LOCAL_PATH: Final = "rancher.io/local-path"
_OPT_OUT: Final = f'label the PVC {NO_BACKUP}: "true"'


@rule("backup-skips-volume", RuleSeverity.DEFAULT_ERROR)
def backup_skips_volume(view: ClusterView) -> Iterator[Finding]:
    """In a region with `backup.enabled`, an active Schedule selects every PVC, and Velero can read it."""
    for claim in view.derived(_unlabeled_claims):
        if claim.manifest is None or claim.is_excluded:
            continue
        if problem := _schedule_problem(view, claim) or _storage_problem(view, claim):
            yield violation(claim.owner, claim.field, f"{problem} If the volume needs no backup, {_OPT_OUT}.")


@rule("backup-exclusion-ignored", RuleSeverity.DEFAULT_ERROR)
def backup_exclusion_ignored(view: ClusterView) -> Iterator[Finding]:
    """If a pod excludes a PVC from backups, the fleet creates that PVC, and its other pods agree."""
    for claim in view.derived(_unlabeled_claims):
        if claim.exclusion is Exclusion.NONE or _schedule_problem(view, claim):
            continue
        owner = next(each.owner for each in claim.mounts if each.is_listed_in(EXCLUDES_ANNOTATION))
        excludes = f"{owner} lists the PVC {claim.name} in {EXCLUDES_ANNOTATION}"
        if claim.manifest is None:
            problem = f"{excludes}, but the fleet does not create that PVC, so Velero would upload it"
            yield violation(owner, "", problem, f"in the cluster, {_OPT_OUT}, and then remove the annotation")
        elif claim.exclusion is Exclusion.DISPUTED:
            problem = f"{excludes}, but another workload mounts it without that annotation"
            fix = f'to exclude it, {_OPT_OUT}. To back it up, set that label to "false"'
            yield violation(claim.owner, claim.field, problem, fix)


@rule("backup-lists-excluded-namespace", RuleSeverity.ERROR)
def backup_lists_excluded_namespace(view: ClusterView) -> Iterator[Finding]:
    """No Schedule asks for a Namespace that has Velero's exclusion label."""
    for identity, schedule in view.of_kinds("Schedule.velero.io"):
        for field, entry in walk(schedule, "spec.template.includedNamespaces[]", ""):
            # Only in NovaCron's Schedules does a pattern stand for a name that the user has listed.
            name = to_name(text(entry)) if identity.name in names.BACKUP_SCHEDULES else text(entry)
            if has_exclusion_label(view.get("Namespace", "", name)):
                problem = f"the Namespace {name} is listed for backups, but has the label {NO_BACKUP}"
                yield violation(identity, field, problem, "remove the label, or the entry from the list")


def _unlabeled_claims(view: ClusterView) -> list[DeclaredClaim]:
    if not any(identity.name in names.BACKUP_SCHEDULES for identity, _, _ in backup_specs(view)):
        return []

    claims = []
    for claim in declared_claims(manifest for _, manifest in view.objects):
        # The etcd snapshot covers the members' volumes.
        is_member = (claim.owner.namespace, claim.owner.name) == (names.NAMESPACE, names.CONSENSUS)
        is_in_excluded_namespace = has_exclusion_label(view.get("Namespace", "", claim.owner.namespace))
        if not (is_member or is_in_excluded_namespace or claim.exclusion is Exclusion.BY_LABEL):
            claims.append(claim)
    return claims


def _active_templates(view: ClusterView) -> Iterator[Mapping[str, Any]]:
    for _, schedule in view.of_kinds("Schedule.velero.io"):
        spec = mapping(schedule, "spec")
        if not spec.get("paused") or RECOVERING in mapping(schedule, "metadata", "annotations"):
            yield mapping(spec, "template")


def _schedule_problem(view: ClusterView, claim: DeclaredClaim) -> str | None:
    namespace = claim.owner.namespace
    templates = [each for each in _active_templates(view) if includes_namespace(each, namespace)]
    if not templates:
        return f"no active Schedule includes {namespace}. Check the patches of the Schedules."

    # Velero also backs up the PVCs of every pod that it selects.
    label_sets = [claim.labels, *(string_map(mount.template, "metadata", "labels") for mount in claim.mounts)]
    if any(includes_pvc(template, labels) for template in templates for labels in label_sets):
        return None
    return (
        f"every Schedule for {namespace} omits this volume through its label selector or its resource "
        "filter. Change the PVC's labels or the Schedule."
    )


def _storage_problem(view: ClusterView, claim: DeclaredClaim) -> str | None:
    source = _volume_source(view, claim)
    if "hostPath" in source:
        return (
            "Velero cannot read this hostPath volume. Use a PersistentVolume of the type local instead; "
            "see docs/guides/backups.md#hostpath-volumes."
        )

    if not claim.mounts or not all(mount.is_of_job for mount in claim.mounts):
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


def _volume_source(view: ClusterView, claim: DeclaredClaim) -> Mapping[str, Any]:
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


def _provisioned_source(view: ClusterView, claim: DeclaredClaim) -> Mapping[str, Any]:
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
