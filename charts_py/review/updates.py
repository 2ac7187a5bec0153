"""Predict which updates the API server refuses."""

from __future__ import annotations

import re
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import sequence, string_set, value_at
from charts_py.contract.argocd import objects as argo
from charts_py.review.change import Change
from charts_py.review.model import WORKLOADS, ObjectReview, kind_of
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


def refusal(review: ObjectReview) -> str:
    """Return why the API server refuses the update and what to do, or nothing if it accepts the update."""
    paths = _immutable_changes(review)
    return _refusal_detail(review, paths) if paths else ""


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
