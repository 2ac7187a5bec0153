"""What Argo CD and the API server do with a changed object."""

from __future__ import annotations

import re
from typing import Final

from charts_py.contract import names
from charts_py.review import argo
from charts_py.review.change import Change
from charts_py.review.fields import at, items, texts
from charts_py.review.model import POSTGRESQL, REDIS, WORKLOADS, Effect, Reviewed, kind_of
from charts_py.review.restart import restart
from charts_py.review.server_defaults import is_stored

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

_SIZE: Final = "spec.resources.requests.storage"
_EXCEPTIONS: Final = {
    "PersistentVolumeClaim": rf"{_SIZE}|spec\.volumeAttributesClassName",
    "Pod": r"spec\.((initC|c)ontainers\[[^]]*\]\.image|activeDeadlineSeconds|tolerations.*)",
    # The API server overwrites these two fields, whatever it receives.
    "StatefulSet.apps": r"spec\.volumeClaimTemplates\[[^]]*\]\.(kind|apiVersion)",
}
"""Paths below the immutable fields that an update may change."""

_PRUNED: Final = {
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

_UNSEEN: Final = (
    "its AppProject no longer allows it, so Argo CD may be unable to prune it; "
    "delete it manually if it remains"
)


def effect(review: Reviewed) -> tuple[Effect, str]:
    """The effect on the object in its cluster, and the details."""
    if review.by_hand:
        return _by_hand(review)
    if review.old is None:
        return (
            Effect.CREATED,
            f"the region moves from cluster {review.other_place}" if review.other_place else "",
        )
    if review.new is None:
        return _removed(review)
    if argo.is_hook(review.new):
        return Effect.RECREATED, "Argo CD runs this hook again during the next sync"
    if argo.is_recreated(review.new):
        return Effect.RECREATED, "Argo CD deletes it and creates it again, because of Force=true,Replace=true"
    if refused := _refused(review):
        return Effect.REFUSED, _refusal(review, refused)
    if review.is_a(*WORKLOADS) and any(is_stored(review, each) for each in review.changed("spec.template")):
        if at(review.new, "spec.updateStrategy.type") == "OnDelete":
            return Effect.PATCHED, "pods keep the old template until you delete them"
        return Effect.RESTARTED, restart(review)
    return Effect.PATCHED, _patched(review)


def _by_hand(review: Reviewed) -> tuple[Effect, str]:
    if review.new is None:
        return Effect.LEFT, "it was applied manually and remains until you delete it"
    if review.old is None:
        return Effect.CREATED, "after you apply it with kubectl"
    return Effect.PATCHED, "after you apply it again with kubectl"


def _removed(review: Reviewed) -> tuple[Effect, str]:
    if review.undelivered:
        moved = f"the region moves to cluster {review.other_place}; " if review.other_place else ""
        return Effect.LEFT, f"{moved}Argo CD no longer syncs it"
    if argo.is_hook(review.old):
        return Effect.LEFT, "Argo CD no longer runs this hook, and it does not prune hooks"
    if argo.is_never_pruned(review.old):
        return Effect.LEFT, "it is removed from Git but has Prune=false"
    if review.unseen:
        return Effect.LEFT, _UNSEEN
    if review.is_a("Application.argoproj.io") and not at(review.old, "metadata.finalizers"):
        return Effect.PRUNED, "the resources that it deployed remain"
    confirm = "Argo CD waits for you to confirm" if "Prune=confirm" in argo.sync_options(review.old) else ""
    return Effect.PRUNED, "; ".join(filter(None, (_PRUNED.get(kind_of(review.object)), confirm)))


def _patched(review: Reviewed) -> str:
    if review.changes and all(change.is_same_quantity for change in review.changes):
        return "only the notation of a quantity changes"
    if review.is_a("Application.argoproj.io") and any(review.changed("spec.destination")):
        return "the resources that it deployed to the old destination remain there"
    if any(review.changed(*_OPERATOR_RESTARTS.get(kind_of(review.object), ()))):
        return "its controller then restarts the pods"
    return ""


def _refusal(review: Reviewed, paths: list[str]) -> str:
    words = f"{', '.join(paths)} {'is' if len(paths) == 1 else 'are'} immutable; keep the old value"
    if review.is_a(_CRD, "PersistentVolumeClaim"):
        return words  # deleting these would delete data
    if "Replace=true" in argo.sync_options(review.new):
        return f"{words}, or add Force=true: Replace=true alone does not recreate the object"
    one = review.object
    namespace = f" -n {one.namespace}" if one.namespace else ""
    orphan = " --cascade=orphan" if review.is_a(*WORKLOADS) else ""
    command = f"kubectl delete {kind_of(one).lower()} {one.name}{namespace}{orphan}"
    return f"{words}, or delete the object first: {command}"


def _refused(review: Reviewed) -> list[str]:
    immutable = review.changed(*_IMMUTABLE.get(kind_of(review.object), ()))
    found = [
        change.path for change in immutable if is_stored(review, change) and not _is_allowed(review, change)
    ]
    if review.is_a("ConfigMap", "Secret") and at(review.old, "immutable") is True:
        found += [change.path for change in review.changed("data", "stringData", "binaryData", "immutable")]
    return found


def _is_allowed(review: Reviewed, change: Change) -> bool:
    if review.is_a("Service"):
        # The API server keeps the address that it assigned, so only a headless Service conflicts with it.
        return change.op == "remove" or (change.op == "add" and change.new != "None")
    if review.is_a("StatefulSet.apps") and change.path.endswith(_SIZE):
        return _may_grow(review)
    exceptions = _EXCEPTIONS.get(kind_of(review.object))
    return exceptions is not None and re.fullmatch(exceptions, change.path) is not None


def _may_grow(review: Reviewed) -> bool:
    """An admission policy keeps the old size in the StatefulSet, and the operator expands the PVCs."""
    return any(
        review.object.name in texts(rule, "resourceNames")
        for policy in review.beside("MutatingAdmissionPolicy")
        if at(policy, "metadata.name") == names.CONSENSUS_VOLUMES_POLICY
        for rule in items(policy, "spec.matchConstraints.resourceRules")
    )
