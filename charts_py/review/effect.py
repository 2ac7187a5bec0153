"""Predict what Argo CD and the API server do with a changed object."""

from __future__ import annotations

import re
from collections.abc import Hashable
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import sequence, string_set, value_at
from charts_py.contract.argocd import objects as argo
from charts_py.resources.argocd.projects import Grants
from charts_py.review.change import Change
from charts_py.review.model import (
    CONTROLLER_RESTART,
    POSTGRESQL,
    REDIS,
    WORKLOADS,
    Effect,
    ObjectReview,
    kind_of,
)
from charts_py.review.restart import describe_restart
from charts_py.review.server_defaults import alters_stored_object

_SELECTOR: Final = ("spec.selector",)
_CRD: Final = "CustomResourceDefinition.apiextensions.k8s.io"
_IMMUTABLE: Final[dict[str, tuple[str, ...]]] = {
    "ClusterRoleBinding.rbac.authorization.k8s.io": ("roleRef",),
    _CRD: ("spec.group", "spec.names.kind", "spec.names.plural", "spec.scope"),
    "DaemonSet.apps": _SELECTOR,
    "Deployment.apps": _SELECTOR,
    "IngressClass.networking.k8s.io": ("spec.controller",),
    "Job.batch": ("spec.completionMode", "spec.selector", "spec.template"),
    "NovaCronRegion.novacron.io": ("spec.region",),
    "PersistentVolumeClaim": ("spec",),
    "Pod": ("spec",),
    "PriorityClass.scheduling.k8s.io": ("preemptionPolicy", "value"),
    "ReplicaSet.apps": _SELECTOR,
    "ResourceQuota": ("spec.scopes",),
    "RoleBinding.rbac.authorization.k8s.io": ("roleRef",),
    "Secret": ("type",),
    "Service": ("spec.clusterIP",),
    "StatefulSet.apps": (
        *_SELECTOR,
        "spec.podManagementPolicy",
        "spec.serviceName",
        "spec.volumeClaimTemplates",
    ),
    "StorageClass.storage.k8s.io": ("parameters", "provisioner", "reclaimPolicy", "volumeBindingMode"),
}
"""The fields that no update may change, from the validation of each kind in Kubernetes 1.37."""

_STORAGE_SIZE: Final = "spec.resources.requests.storage"
_MUTABLE_PATHS: Final = {
    "PersistentVolumeClaim": rf"{_STORAGE_SIZE}|spec\.volumeAttributesClassName",
    "Pod": r"spec\.((initC|c)ontainers\[[^]]*\]\.image|activeDeadlineSeconds|tolerations.*)",
    # The API server overwrites these two fields, whatever it receives.
    "StatefulSet.apps": r"spec\.volumeClaimTemplates\[[^]]*\]\.(kind|apiVersion)",
}
"""Paths below the immutable fields that an update may change."""

_PRUNE_CONSEQUENCES: Final = {
    _CRD: "every object of its kind is deleted with it",
    "Namespace": "everything in it is deleted with it",
    "PersistentVolumeClaim": "its data is deleted unless the reclaim policy is Retain",
    "StatefulSet.apps": "its PVCs remain unless its retention policy deletes them",
    POSTGRESQL: "its PVCs are deleted with it",
}

_OPERATOR_RESTARTS: Final = {
    POSTGRESQL: ("spec.imageName", "spec.resources", "spec.env", "spec.affinity"),
    "Pooler.postgresql.cnpg.io": ("spec.template",),
    REDIS: ("spec.kubernetesConfig.image", "spec.kubernetesConfig.resources", "spec.sidecars", "spec.env"),
    "OpenTelemetryCollector.opentelemetry.io": ("spec.image", "spec.config", "spec.resources", "spec.env"),
    "OverridePolicy.policy.karmada.io": ("spec.overrideRules",),
}
"""Fields of custom resources that their controller copies into a pod template."""

_UNPRUNABLE_DETAIL: Final = (
    "its AppProject no longer allows it, so Argo CD cannot prune it; delete it manually"
)
_UNTRACKED_DETAIL: Final = "Argo CD does not track this CRD, so it does not prune it; delete it manually"
_CONFIRMATION_DETAIL: Final = (
    "Argo CD waits until you run argocd app confirm-deletion, and syncs no later commit until then"
)


class EffectPredictor:
    """Predicts effects, once for all regions that get the same change."""

    def __init__(self) -> None:
        self._effects: dict[Hashable, tuple[Effect, str]] = {}

    def predict(self, review: ObjectReview) -> tuple[Effect, str]:
        if review.is_a(*WORKLOADS):  # Only their effect depends on other objects, such as an autoscaler.
            return predict_effect(review)
        key = review.content_key
        if key not in self._effects:
            self._effects[key] = predict_effect(review)
        return self._effects[key]


def predict_effect(review: ObjectReview) -> tuple[Effect, str]:
    """Return the effect on the object in its cluster, and a description of the details."""
    if review.applied_manually:
        return _manual_effect(review)
    if review.old is None:
        return (
            Effect.CREATED,
            f"the region moves from cluster {review.other_cluster}" if review.other_cluster else "",
        )
    if review.new is None:
        return _removal_effect(review)
    if argo.is_hook(review.new):
        return Effect.RECREATED, "Argo CD runs this hook again during the next sync"
    if argo.is_recreated(review.new):
        return Effect.RECREATED, "Argo CD deletes it and creates it again, because of Force=true,Replace=true"
    if refused := _immutable_changes(review):
        return Effect.REFUSED, _refusal_detail(review, refused)
    if review.is_a(*WORKLOADS) and any(
        alters_stored_object(review, each) for each in review.changed("spec.template")
    ):
        if value_at(review.new, "spec", "updateStrategy", "type") == "OnDelete":
            return Effect.PATCHED, "pods keep the old template until you delete them"
        return Effect.RESTARTED, describe_restart(review)
    return Effect.PATCHED, _patch_detail(review)


def _manual_effect(review: ObjectReview) -> tuple[Effect, str]:
    if review.new is None:
        return Effect.LEFT, "it was applied manually and remains until you delete it"
    if review.old is None:
        return Effect.CREATED, "after you apply it with kubectl"
    return Effect.PATCHED, "after you apply it again with kubectl"


def _removal_effect(review: ObjectReview) -> tuple[Effect, str]:
    if review.removal is not None:
        is_pruned = review.removal.effect is Effect.PRUNED
        consequence = _PRUNE_CONSEQUENCES.get(kind_of(review.object)) if is_pruned else None
        return review.removal.effect, "; ".join(filter(None, (review.removal.detail, consequence)))
    if review.no_longer_synced:
        moved = f"the region moves to cluster {review.other_cluster}; " if review.other_cluster else ""
        return Effect.LEFT, f"{moved}Argo CD no longer syncs it"
    if argo.is_hook(review.old):
        return Effect.LEFT, "Argo CD no longer runs this hook, and it does not prune hooks"
    if argo.is_never_pruned(review.old):
        return Effect.LEFT, "it is removed from Git but has Prune=false"
    if review.unprunable:
        return Effect.LEFT, _UNTRACKED_DETAIL if argo.is_untracked(review.old) else _UNPRUNABLE_DETAIL
    if review.is_a("Application.argoproj.io") and not value_at(review.old, "metadata", "finalizers"):
        return Effect.PRUNED, "the resources that it deployed remain"
    confirm = _CONFIRMATION_DETAIL if argo.needs_confirmation(review.old) else ""
    return Effect.PRUNED, "; ".join(filter(None, (_PRUNE_CONSEQUENCES.get(kind_of(review.object)), confirm)))


def _patch_detail(review: ObjectReview) -> str:
    if review.new_application and not review.changes:
        return f"the Application of {review.new_application} takes it over"
    if argo.is_emptied(review.new) and not argo.is_emptied(review.old):
        return (
            "Argo CD prunes the add-on's objects, except its CRDs, when you run argocd app confirm-deletion"
        )
    if review.is_a("AppProject.argoproj.io") and _allows_more(review):
        return "Argo CD also prunes any leftover object that the project now allows; see novacron leftovers"
    if review.changes and all(change.is_same_quantity for change in review.changes):
        return "only the notation of a quantity changes"
    if review.is_a("Application.argoproj.io") and any(review.changed("spec.destination")):
        return "the resources that it deployed to the old destination remain there"
    if any(review.changed(*_OPERATOR_RESTARTS.get(kind_of(review.object), ()))):
        return CONTROLLER_RESTART
    return ""


def _allows_more(review: ObjectReview) -> bool:
    old, new = (Grants.of_project(spec or {}) for spec in review.old_and_new("spec"))
    return old & new != new


def _refusal_detail(review: ObjectReview, paths: list[str]) -> str:
    detail = f"{', '.join(paths)} {'is' if len(paths) == 1 else 'are'} immutable; keep the old value"
    if review.is_a(_CRD, "PersistentVolumeClaim"):
        return detail  # deleting these would delete data
    if "Replace=true" in argo.sync_options(review.new):
        return f"{detail}, or add Force=true: Replace=true alone does not recreate the object"
    identity = review.object
    namespace = f" -n {identity.namespace}" if identity.namespace else ""
    orphan = " --cascade=orphan" if review.is_a(*WORKLOADS) else ""
    command = f"kubectl delete {kind_of(identity).lower()} {identity.name}{namespace}{orphan}"
    return f"{detail}, or delete the object first: {command}"


def _immutable_changes(review: ObjectReview) -> list[str]:
    immutable = review.changed(*_IMMUTABLE.get(kind_of(review.object), ()))
    paths = [
        change.path
        for change in immutable
        if alters_stored_object(review, change) and not _is_allowed(review, change)
    ]
    if review.is_a("ConfigMap", "Secret") and value_at(review.old, "immutable") is True:
        paths += [change.path for change in review.changed("data", "stringData", "binaryData", "immutable")]
    return paths


def _is_allowed(review: ObjectReview, change: Change) -> bool:
    if review.is_a("Service"):
        # The API server keeps the address that it assigned, so only a headless Service conflicts with it.
        return change.op == "remove" or (change.op == "add" and change.new != "None")
    if review.is_a("StatefulSet.apps") and change.path.endswith(_STORAGE_SIZE):
        return _may_grow(review)
    exceptions = _MUTABLE_PATHS.get(kind_of(review.object))
    return exceptions is not None and re.fullmatch(exceptions, change.path) is not None


def _may_grow(review: ObjectReview) -> bool:
    """Return whether the StatefulSet's volume size may change.

    It may if an admission policy keeps the old size in the StatefulSet. The operator then expands the PVCs.
    """
    return any(
        review.object.name in string_set(rule, "resourceNames")
        for policy in review.region_objects.of_kind("MutatingAdmissionPolicy")
        if value_at(policy, "metadata", "name") == names.CONSENSUS_VOLUMES_POLICY
        for rule in sequence(policy, "spec", "matchConstraints", "resourceRules")
    )
