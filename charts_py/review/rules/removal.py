"""Risks of deleting an object, including a deletion that is followed by a new object of the same name."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, mappings, string_set, text, value_at
from charts_py.contract.argocd import objects as argo
from charts_py.contract.deletion_protection import holds_data
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.risks import RiskRule
from charts_py.contract.workload_kinds import (
    AUTOSCALER_KINDS,
    LONG_RUNNING,
    ROLLOUT,
    autoscaler_kind,
    scale_target,
    template_owner,
)
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import CRD, REDIS, Effect, ObjectReview
from charts_py.review.postgresql import is_moved_archive, is_renamed_schedule
from charts_py.review.restart import autoscalers_of, remaining_workload, rollout_of
from charts_py.review.rule_registry import on_apply, on_prune
from charts_py.review.rules.backups import is_for_recovery
from charts_py.review.rules.claims import ends_with_route, protects_no_host

_KEEP_DATA_ADVICE: Final = (
    "back up the data first, or set the sync option Prune=false on it and on its Namespace, and let every "
    "cluster sync that before you remove it"
)
_DATA: Final = Finding(RiskRule.DATA_DELETED, "its volumes are deleted with it", _KEEP_DATA_ADVICE)
_BACKUPS: Final = Finding(
    RiskRule.BACKUPS_END,
    "it no longer creates or stores backups",
    "make sure that another object covers the same data",
)
_WORKLOAD: Final = Finding(
    RiskRule.WORKLOAD_REMOVED, "its pods stop", "make sure that nothing depends on them"
)
_ROUTE: Final = Finding(
    RiskRule.ROUTE_REMOVED, "clients that use it lose their route", "move the clients first"
)
_AUTOSCALER: Final = Finding(
    RiskRule.AUTOSCALER_REMOVED,
    "the workload keeps its current number of pods, and starts with one pod in a new cluster",
    "make sure that another autoscaler takes over, or set spec.replicas to the current number of pods",
)
_ADMISSION: Final = Finding(
    RiskRule.ADMISSION_WEAKENED,
    "the API server accepts the requests that it rejected",
    "keep it unless another policy replaces it",
)
_MONITORING: Final = Finding(
    RiskRule.MONITORING_REMOVED,
    "the alerts that depend on it no longer fire",
    "make sure that you do not need them",
)
_ROLE_KEPT: Final = Finding(
    RiskRule.ACCESS_LEFT,
    "PostgreSQL keeps the role, and its password stays valid",
    "run DROP ROLE, or ALTER ROLE with NOLOGIN, unless you also delete the database cluster",
    severity=Severity.WARNING,
)
_DISABLED_ROLE: Final = Finding(
    RiskRule.RECORD_DROPPED,
    "a region that has not yet disabled the role keeps its login and its password",
    "make sure that every region has synced",
    severity=Severity.WARNING,
)
KINDS_WITH_PODS: Final = (
    *(*LONG_RUNNING, REDIS, "CronJob.batch", "Pod", "Pooler.postgresql.cnpg.io"),
    *("OpenTelemetryCollector.opentelemetry.io", "VirtualMachine.kubevirt.io"),
)
_REDIS_GROUP: Final = "redis.redis.opstreelabs.in"

_DATA_LOSS_BY_KIND: Final[Mapping[str, Finding]] = {
    "VolumeSnapshot.snapshot.storage.k8s.io": replace(_DATA, problem="the snapshot is deleted"),
    "Database.postgresql.cnpg.io": replace(
        _DATA, problem="PostgreSQL drops the database with all of its tables"
    ),
    CRD: Finding(
        RiskRule.KIND_REMOVED,
        "every object of its kind is deleted",
        "keep the CRD until its objects are unused",
    ),
}
"""The kinds whose deletion destroys data other than volumes."""

_RISK_BY_KIND: Final[Mapping[str, Finding]] = {
    "NodePool.karpenter.sh": Finding(
        RiskRule.NODES_REMOVED,
        "Karpenter drains and terminates all of its nodes",
        "make sure that another node pool can run their pods",
    ),
    "PodDisruptionBudget.policy": Finding(
        RiskRule.BUDGET_REMOVED,
        "a node drain can evict all of its pods at once",
        "keep the PodDisruptionBudget",
    ),
    **dict.fromkeys(
        (
            *("BackupStorageLocation.velero.io", "Schedule.velero.io", "VolumeSnapshotLocation.velero.io"),
            *("ScheduledBackup.postgresql.cnpg.io", "ObjectStore.barmancloud.cnpg.io"),
            "VolumeSnapshotClass.snapshot.storage.k8s.io",
        ),
        _BACKUPS,
    ),
    **dict.fromkeys(KINDS_WITH_PODS, _WORKLOAD),
    **dict.fromkeys(
        (
            *("Service", "Ingress.networking.k8s.io", "DNSEndpoint.externaldns.k8s.io"),
            *(f"{kind}.networking.istio.io" for kind in ("Gateway", "ServiceEntry", "VirtualService")),
            *(f"{kind}.gateway.networking.k8s.io" for kind in ("Gateway", "HTTPRoute")),
        ),
        _ROUTE,
    ),
    **dict.fromkeys(
        (
            f"Validating{kind}.admissionregistration.k8s.io"
            for kind in ("AdmissionPolicy", "AdmissionPolicyBinding", "WebhookConfiguration")
        ),
        _ADMISSION,
    ),
    **dict.fromkeys(
        (f"{kind}.monitoring.coreos.com" for kind in ("PodMonitor", "PrometheusRule", "ServiceMonitor")),
        _MONITORING,
    ),
}


def _guards_no_issuer(review: ObjectReview, cluster: ClusterChange) -> bool:
    """Return whether this is the issuer's policy, in a region whose certificates no longer have an issuer."""
    members = ObjectId(
        group="cert-manager.io",
        kind="Certificate",
        namespace=names.NAMESPACE,
        name=names.tls_secret(names.CONSENSUS),
    )
    is_policy = review.built_in and review.object.name == names.ISSUER_POLICY
    return is_policy and members in map(ObjectId.of, cluster.deleted("Certificate.cert-manager.io"))


@on_prune
def needed_object_deleted(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if ends_with_route(review, cluster):
        return
    risk = _stopped_workload(review) or _RISK_BY_KIND.get(qualified_kind(review.object))
    is_spent_policy = risk is _ADMISSION and (
        is_for_recovery(review, review.old)
        or protects_no_host(review, cluster)
        or _guards_no_issuer(review, cluster)
    )
    if risk and not is_spent_policy and not is_renamed_schedule(review) and not is_moved_archive(review):
        yield risk
    if (
        review.is_a("DatabaseRole.postgresql.cnpg.io")
        and value_at(review.old, "spec", "databaseRoleReclaimPolicy") != "delete"
    ):
        if value_at(review.old, "spec", "login"):
            yield _ROLE_KEPT
        elif value_at(review.old, "spec", "disablePassword"):
            yield _DISABLED_ROLE
    if (
        review.is_a("PeerAuthentication.security.istio.io")
        and value_at(review.old, "spec", "mtls", "mode") == "STRICT"
    ):
        consequence = "its workloads accept plaintext connections unless a wider policy is STRICT"
        yield Finding(RiskRule.MTLS_OPTIONAL, consequence, "keep the PeerAuthentication")


@on_prune
def autoscaler_deleted(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if not review.is_a(*AUTOSCALER_KINDS):
        return
    is_target_deleted = cluster.effect(scale_target(review.object, review.old)) is Effect.PRUNED
    if not is_target_deleted and not _target_stays_scaled(review):
        yield _AUTOSCALER


def _target_stays_scaled(autoscaler: ObjectReview) -> bool:
    """Return whether the workload of a removed autoscaler has `spec.replicas` or another autoscaler."""
    target = scale_target(autoscaler.object, autoscaler.old)
    replicas = value_at(remaining_workload(autoscaler, target), "spec", "replicas")
    others = set(map(ObjectId.of, autoscalers_of(autoscaler, target))) - {autoscaler.object}
    return replicas is not None or bool(others)


def _stopped_workload(review: ObjectReview) -> Finding | None:
    """Return the risk that a removed Rollout leaves the workload of its `workloadRef` without pods."""
    target = template_owner(review.object, review.old)
    if not review.is_a(ROLLOUT) or target == review.object:
        return None
    workload = remaining_workload(review, target)
    if workload is None or rollout_of(review, target):
        return None

    replicas = value_at(workload, "spec", "replicas")
    was_scaled_down = text(review.old, "spec", "workloadRef", "scaleDown") in ("onsuccess", "progressively")
    is_stopped = was_scaled_down if replicas is None else replicas == 0
    is_started = any(autoscaler_kind(each).starts_stopped_target for each in autoscalers_of(review, target))
    if not is_stopped or is_started:
        return None
    return Finding(
        RiskRule.SCALED_TO_ZERO,
        f"its pods stop, and {target} stays at zero pods, where an HPA does not scale it",
        f"first set workloadRef.scaleDown to never and scale {target.name} up in every cluster, "
        "and then waive this risk",
    )


@on_prune
def data_deleted(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if volume := _retained_volume(review, cluster):
        yield Finding(
            RiskRule.VOLUME_REPLACED,
            f"the PersistentVolume {volume} retains the data, but no new claim binds to it automatically",
            "to use the data again, clear the volume's claimRef and name the volume in the new claim",
            severity=Severity.WARNING,
        )
    elif (loss := _data_loss(review)) and not _ends_federation(review, cluster):
        yield loss


def _ends_federation(review: ObjectReview, cluster: ClusterChange) -> bool:
    """Return whether NovaCron's Namespace in Karmada, which has no volumes, is pruned with its policy."""
    component = text(review.old, "metadata", "labels", "app.kubernetes.io/component")
    is_in_karmada = review.built_in and review.is_a("Namespace") and component == names.FEDERATION
    return is_in_karmada and any(cluster.deleted("PropagationPolicy.policy.karmada.io"))


def _retained_volume(review: ObjectReview, cluster: ClusterChange) -> str:
    """Return the name of a PVC's volume if it has the reclaim policy Retain before and after the change."""
    name = text(review.old, "spec", "volumeName")
    if not name or not review.is_a("PersistentVolumeClaim"):
        return ""

    versions = [
        volume for volume in cluster.remaining("PersistentVolume") if ObjectId.of(volume).name == name
    ]
    for changed in cluster.changed("PersistentVolume"):
        if changed.object.name == name:
            if changed.old is None:
                return ""  # Argo CD can prune the claim before it applies the policy.
            versions.append(changed.old)

    policies = {text(volume, "spec", "persistentVolumeReclaimPolicy") for volume in versions}
    return name if policies == {"Retain"} else ""


@on_apply
def node_architecture_changed(review: ObjectReview) -> Iterator[Finding]:
    if not review.is_a("NodePool.karpenter.sh"):
        return

    old, new = _architectures(review.old), _architectures(review.new)
    if new and old - new:
        yield Finding(
            RiskRule.NODES_REMOVED,
            f"Karpenter replaces its {' and '.join(sorted(old - new))} nodes",
            f"make sure that every image on those nodes also runs on {' and '.join(sorted(new))}",
        )


def _architectures(pool: Manifest | None) -> set[str]:
    for requirement in mappings(pool, "spec", "template", "spec", "requirements"):
        if requirement.get("key") == labels.ARCHITECTURE and requirement.get("operator") == "In":
            return string_set(requirement, "values")
    return set()


@on_apply
def add_on_emptied(review: ObjectReview) -> Iterator[Finding]:
    if review.updated and argo.is_emptied(review.new) and not argo.is_emptied(review.old):
        consequence = (
            "the add-on's pods stop, and any PVC of its chart is deleted, when you confirm the deletion"
        )
        yield Finding(RiskRule.WORKLOAD_REMOVED, consequence, "make sure that nothing else uses the add-on")


@on_prune
def namespace_deleted_with_contents(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if not review.is_a("Namespace") or _ends_federation(review, cluster):
        return
    remaining = map(ObjectId.of, cluster.all_remaining())
    contents = sorted(str(identity) for identity in remaining if identity.namespace == review.object.name)
    if contents:
        consequence = f"objects that are still in Git are deleted with it: {join_truncated(contents, 5)}"
        yield Finding(RiskRule.DATA_DELETED, consequence, "keep the Namespace")


def is_wiped_by_sync(manifest: Manifest | None) -> bool:
    """Return whether every sync of its Application deletes the object's data, even if it is unchanged."""
    return manifest is not None and argo.is_recreated(None, manifest) and holds_data(manifest)


@on_apply
def recreation_deletes_data(review: ObjectReview) -> Iterator[Finding]:
    if review.updated and argo.is_recreated(review.old, review.new) and _data_loss(review):
        consequence = "Argo CD deletes and recreates it, so its volumes are deleted"
        fix = "remove the hook annotation or Force=true, from Git and with kubectl from the live object"
        yield Finding(RiskRule.DATA_DELETED, consequence, fix)
    elif is_wiped_by_sync(review.new):
        consequence = "every later sync of its Application deletes and recreates it, with its data"
        yield Finding(RiskRule.VOLUMES_DELETED_LATER, consequence, "remove the hook annotation or Force=true")


@on_apply
def object_moves_to_other_application(review: ObjectReview) -> Iterator[Finding]:
    if review.layers:
        old, new = review.layers
        yield Finding(
            RiskRule.APPLICATION_CHANGED,
            f"it moves from the {old} Application to the {new} Application, "
            f"and {old} prunes it if it syncs first",
            "set the sync option Prune=false, and let every cluster sync that before you move the object",
            severity=Severity.DANGER if _data_loss(review) else Severity.WARNING,
        )
    elif review.new_application and review.changes:
        yield Finding(
            RiskRule.APPLICATION_CHANGED,
            f"it changes while it moves to the Application of {review.new_application}, and its previous "
            "Application reverts the change until Argo CD has polled this commit for it",
            "merge the move first, and change the object after both Applications have synced",
            severity=Severity.WARNING,
        )


def _data_loss(review: ObjectReview) -> Finding | None:
    """Return the risk of deleting the old object, if it holds data."""
    if review.old is None or not holds_data(review.old):
        return None
    if review.object.group != _REDIS_GROUP:
        return _DATA_LOSS_BY_KIND.get(qualified_kind(review.object), _DATA)
    storage = mapping(review.old, "spec", "storage")
    if storage.get("keepAfterDelete") and storage.get("volumeClaimTemplate"):
        return None
    return replace(_DATA, problem="all of its keys are deleted with it")
