"""Predict which updates the API server refuses, from the validation of each kind in Kubernetes 1.37.

`tests/e2e/update_cases.py` lists the updates with which `make e2e-review` checks these predictions.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

from charts_py.contract import labels, names
from charts_py.contract.accessors import mappings, number, sequence, string_set, text, value_at
from charts_py.contract.argocd import objects as argo
from charts_py.contract.backup_coverage.declared import EXCLUDES_ANNOTATION
from charts_py.contract.manifest import qualified_kind
from charts_py.contract.schema.quantity import is_smaller
from charts_py.contract.workload_kinds import LONG_RUNNING, ROLLED_OUT, ROLLOUT
from charts_py.review.change import Change
from charts_py.review.model import CRD, ObjectReview
from charts_py.review.server_defaults import alters_stored_object

_SELECTOR: Final = ("spec.selector",)
IMMUTABLE: Final[dict[str, tuple[str, ...]]] = {
    **dict.fromkeys(LONG_RUNNING, _SELECTOR),
    "CSIDriver.storage.k8s.io": ("spec.attachRequired", "spec.volumeLifecycleModes"),
    "CSIStorageCapacity.storage.k8s.io": ("nodeTopology", "storageClassName"),
    "ClusterRoleBinding.rbac.authorization.k8s.io": ("roleRef",),
    "ClusterTrustBundle.certificates.k8s.io": ("spec.signerName",),
    "ConfigMap": ("binaryData", "data", "immutable"),
    "ControllerRevision.apps": ("data",),
    CRD: ("spec.group", "spec.names.kind", "spec.names.plural", "spec.scope"),
    "EndpointSlice.discovery.k8s.io": ("addressType",),
    "IPAddress.networking.k8s.io": ("spec.parentRef",),
    "IngressClass.networking.k8s.io": ("spec.controller",),
    "Job.batch": (
        "spec.backoffLimitPerIndex",
        "spec.completionMode",
        "spec.completions",
        "spec.managedBy",
        "spec.podFailurePolicy",
        "spec.selector",
        "spec.successPolicy",
        "spec.template",
    ),
    "Node": ("spec.podCIDR", "spec.podCIDRs", "spec.providerID"),
    "NovaCronRegion.novacron.io": ("spec.region",),
    "PersistentVolume": ("spec",),
    "PersistentVolumeClaim": ("spec",),
    "Pod": ("spec",),
    "PriorityClass.scheduling.k8s.io": ("preemptionPolicy", "value"),
    "ResourceClaim.resource.k8s.io": ("spec",),
    "ResourceClaimTemplate.resource.k8s.io": ("spec",),
    "ResourceQuota": ("spec.scopes",),
    "ResourceSlice.resource.k8s.io": ("spec.driver", "spec.nodeName", "spec.pool.name"),
    "RoleBinding.rbac.authorization.k8s.io": ("roleRef",),
    "RuntimeClass.node.k8s.io": ("handler",),
    "Secret": ("data", "immutable", "stringData", "type"),
    "Service": ("spec.clusterIP", "spec.clusterIPs", "spec.healthCheckNodePort", "spec.loadBalancerClass"),
    "ServiceCIDR.networking.k8s.io": ("spec.cidrs",),
    "StatefulSet.apps": (
        *_SELECTOR,
        "spec.podManagementPolicy",
        "spec.serviceName",
        "spec.volumeClaimTemplates",
    ),
    "StorageClass.storage.k8s.io": ("parameters", "provisioner", "reclaimPolicy", "volumeBindingMode"),
    "StorageVersionMigration.storagemigration.k8s.io": ("spec",),
    "VolumeAttachment.storage.k8s.io": ("spec",),
    "VolumeAttributesClass.storage.k8s.io": ("driverName", "parameters"),
}
"""The fields that an update may not change, except as `_EXCEPTIONS` allows."""

_STORAGE_SIZE: Final = "spec.resources.requests.storage"
_STRATEGY_FIELDS: Final = {"Deployment.apps": "spec.strategy", "StatefulSet.apps": "spec.updateStrategy"}
_MUTABLE_IN_VOLUME: Final = (
    "spec.accessModes",
    "spec.capacity",
    "spec.claimRef",
    "spec.mountOptions",
    "spec.persistentVolumeReclaimPolicy",
    "spec.storageClassName",
)
_ADDABLE_TO_VOLUME: Final = ("spec.csi.controllerExpandSecretRef", "spec.nodeAffinity")
_MUTABLE_WHILE_SUSPENDED: Final = re.compile(
    r"spec\.template\.(metadata|spec\.(affinity\.nodeAffinity|nodeSelector|schedulingGates|tolerations"
    r"|(initC|c)ontainers\[[^]]*\]\.resources))\b.*"
)
_ASSIGNED_BY_CLUSTER: Final = frozenset(
    {
        "spec.clusterIP",
        "spec.clusterIPs",
        "spec.healthCheckNodePort",
        "spec.storageClassName",
        "spec.volumeName",
    }
)
"""The cluster fills in these fields, so adding one is refused unless the value happens to be the same."""


class _Refusal(NamedTuple):
    cause: str
    remedy: str


def refusal(review: ObjectReview) -> str:
    """Return why the API server refuses the update and what to do, or nothing if it accepts the update."""
    refused = _immutable_fields(review) or next(_conflicts(review), None)
    if refused is None:
        return ""
    # With server-side diff, the refusal already fails the comparison, so no sync starts.
    blocked = "the later sync waves" if review.client_side_apply else "all other changes"
    return f"{refused.cause}, which can block {blocked} of the Application; {refused.remedy}"


def ignored_update(review: ObjectReview) -> str:
    """Describe a change that the API server accepts but does not store."""
    if review.is_a("Service") and _stays_headless(review):
        return f"it stays headless until you delete it: {_delete_command(review)}"
    if review.is_a("CertificateSigningRequest.certificates.k8s.io") and any(review.changed("spec")):
        return "the API server ignores changes to its spec"
    return ""


def _immutable_fields(review: ObjectReview) -> _Refusal | None:
    kind = qualified_kind(review.object)
    is_allowed = _EXCEPTIONS.get(kind)
    refused = [
        change
        for change in review.changed(*IMMUTABLE.get(kind, ()))
        if alters_stored_object(review, change) and not (is_allowed and is_allowed(review, change))
    ]
    if not refused:
        return None
    paths = ", ".join(change.path for change in refused)
    if review.is_a("PersistentVolumeClaim") and paths == _STORAGE_SIZE:
        return _Refusal(f"{paths} cannot shrink", "keep the old value")
    cause = f"{paths} {'is' if len(refused) == 1 else 'are'} immutable"
    is_assigned = all(map(_may_be_assigned, refused))
    remedy = "omit it unless the cluster already has this value" if is_assigned else "keep the old value"
    if review.is_a(CRD, "Node", "PersistentVolume", "PersistentVolumeClaim"):
        return _Refusal(cause, remedy)  # deleting these would delete data or pods
    if "Replace=true" in argo.sync_options(review.new):
        return _Refusal(
            cause, f"{remedy}, or add Force=true: Replace=true alone does not recreate the object"
        )
    if paths == "spec.loadBalancerClass":
        remedy += " to keep the load balancer and its address"
    if all(map(_excludes_template_from_backups, refused)):
        remedy = (
            f"label the existing PVCs with kubectl instead of using {labels.NO_BACKUP} in the template or "
            f"{EXCLUDES_ANNOTATION}, for which synth adds that label"
        )
    if review.is_a("Job.batch"):
        remedy += ", make the Job an Argo CD hook"
    return _Refusal(cause, f"{remedy}, or delete the object first: {_delete_command(review)}")


def _excludes_template_from_backups(change: Change) -> bool:
    is_in_template = change.op == "add" and change.path.startswith("spec.volumeClaimTemplates")
    return is_in_template and (change.new == {labels.NO_BACKUP: "true"} or labels.NO_BACKUP in change.path)


def _may_be_assigned(change: Change) -> bool:
    return change.op == "add" and change.path in _ASSIGNED_BY_CLUSTER and change.new not in ("None", ["None"])


def _delete_command(review: ObjectReview) -> str:
    identity = review.object
    command = ["kubectl", "delete", qualified_kind(identity).lower(), identity.name]
    if identity.namespace:
        command += ["-n", identity.namespace]
    if review.is_a(*ROLLED_OUT):
        command.append("--cascade=orphan")
    # One change can reach several clusters. A variable could still hold another cluster's name.
    return shlex.join([*command, "--timeout=5m", "--context", "CONTEXT"])


def _conflicts(review: ObjectReview) -> Iterator[_Refusal]:
    """Yield the conflicts between the new object and what the API server has added to the stored one."""
    field = _STRATEGY_FIELDS.get(qualified_kind(review.object))
    if field and _keeps_rolling_update(review, field):
        yield _Refusal(
            f"the new type conflicts with the {field}.rollingUpdate that the API server has added",
            f"set {field}.rollingUpdate explicitly in an earlier commit, so that Argo CD can remove it",
        )
    if review.is_a("Service") and _stays_headless(review) and _service_types(review)[1] != "ClusterIP":
        remedy = f"delete the object first: {_delete_command(review)}"
        yield _Refusal("a headless Service cannot get an address", remedy)
    if review.is_a(CRD):
        remaining = [text(version, "name") for version in mappings(review.new, "spec", "versions")]
        for version in mappings(review.old, "spec", "versions"):
            if version.get("storage") and text(version, "name") not in remaining:
                yield _Refusal(
                    f"the stored version {text(version, 'name')} cannot be removed",
                    "keep it until you have migrated its objects and removed it from status.storedVersions",
                )


def _keeps_rolling_update(review: ObjectReview, field: str) -> bool:
    """Return whether the default `rollingUpdate` outlives its strategy, because no manifest ever set it."""
    old, new = review.old_and_new(field)
    if text(new, "type") in ("", "RollingUpdate") or text(old, "type") not in ("", "RollingUpdate"):
        return False
    if value_at(old, "rollingUpdate") or "Replace=true" in argo.sync_options(review.new):
        return False
    if review.is_a("StatefulSet.apps"):
        return not text(old, "type")  # With an explicit type, the API server adds no default.
    return not review.client_side_apply  # Client-side apply replaces a Deployment's whole strategy.


def _service_types(review: ObjectReview) -> tuple[str, str]:
    old, new = review.old_and_new("spec.type")
    return old or "ClusterIP", new or "ClusterIP"


def _stays_headless(review: ObjectReview) -> bool:
    return (
        review.old_and_new("spec.clusterIP") == ("None", None) and _service_types(review)[1] != "ExternalName"
    )


def _service_allows(review: ObjectReview, change: Change) -> bool:
    types = _service_types(review)
    if change.path == "spec.loadBalancerClass":
        return types != ("LoadBalancer", "LoadBalancer")
    if change.op == "remove" or "ExternalName" in types:
        return True  # The API server keeps a value that the manifest omits.
    if change.path == "spec.healthCheckNodePort":
        return review.old_and_new("spec.externalTrafficPolicy") != ("Local", "Local") or types[0] != types[1]
    # A second address can come and go, and `clusterIPs` may repeat `clusterIP`.
    old, new = (
        text(side, "spec", "clusterIP") or next(iter(sequence(side, "spec", "clusterIPs")), "")
        for side in (review.old, review.new)
    )
    return old == new


def _data_allows(review: ObjectReview, change: Change) -> bool:
    return change.path != "type" and value_at(review.old, "immutable") is not True


def _job_allows(review: ObjectReview, change: Change) -> bool:
    if change.path != "spec.completions":
        is_suspended = value_at(review.old, "spec", "suspend") is True
        return is_suspended and _MUTABLE_WHILE_SUSPENDED.fullmatch(change.path) is not None
    old_parallelism, new_parallelism = review.old_and_new("spec.parallelism")
    if text(review.new, "spec", "completionMode") == "Indexed":
        return bool(change.new == (1 if new_parallelism is None else new_parallelism))
    # A Job that was created without `parallelism` has the default of 1.
    return change.op == "add" and change.new == 1 and old_parallelism is None


def _pod_allows(review: ObjectReview, change: Change) -> bool:
    if change.path == "spec.activeDeadlineSeconds":
        old, new = (number(side, "spec", "activeDeadlineSeconds") for side in (review.old, review.new))
        return new is not None and (old is None or new < old)
    if change.is_under("spec.tolerations"):
        before, after = (
            [{**each, "tolerationSeconds": 0} for each in mappings(side, "spec", "tolerations")]
            for side in (review.old, review.new)
        )
        return all(toleration in after for toleration in before)
    if change.is_under("spec.schedulingGates"):
        return change.op == "remove"
    return re.fullmatch(r"spec\.(initC|c)ontainers\[[^]]*\]\.image", change.path) is not None


def _volume_allows(_: ObjectReview, change: Change) -> bool:
    if change.path == "spec.volumeAttributesClassName":
        return change.op != "remove"
    return change.is_under(*_MUTABLE_IN_VOLUME) or (change.op == "add" and change.path in _ADDABLE_TO_VOLUME)


def _claim_allows(_: ObjectReview, change: Change) -> bool:
    """Assume that the claim is bound, and that its StorageClass allows expansion."""
    if change.path == _STORAGE_SIZE:
        return change.op != "remove" and not is_smaller(change.new, change.old)
    return change.path == "spec.volumeAttributesClassName" and change.op != "remove"


def _stateful_set_allows(review: ObjectReview, change: Change) -> bool:
    if not change.path.endswith(_STORAGE_SIZE):
        # The API server overwrites these two fields, whatever it receives.
        return (
            re.fullmatch(r"spec\.volumeClaimTemplates\[[^]]*\]\.(kind|apiVersion)", change.path) is not None
        )
    # This admission policy keeps the old size in the StatefulSet. The operator then expands the PVCs.
    return any(
        review.object.name in string_set(rule, "resourceNames")
        for policy in review.region_objects.of_kind("MutatingAdmissionPolicy")
        if value_at(policy, "metadata", "name") == names.CONSENSUS_VOLUMES_POLICY
        for rule in sequence(policy, "spec", "matchConstraints", "resourceRules")
    )


def _rollout_allows(review: ObjectReview, _: Change) -> bool:
    """The selector is optional with `workloadRef`, and the CRD compares it only if both versions have one."""
    return None in review.old_and_new("spec.selector")


def _quota_allows(review: ObjectReview, _: Change) -> bool:
    return string_set(review.old, "spec", "scopes") == string_set(review.new, "spec", "scopes")


def _cidr_allows(review: ObjectReview, _: Change) -> bool:
    return sequence(review.new, "spec", "cidrs")[:1] == sequence(review.old, "spec", "cidrs")


_EXCEPTIONS: Final[dict[str, Callable[[ObjectReview, Change], bool]]] = {
    "ConfigMap": _data_allows,
    "Job.batch": _job_allows,
    "Node": lambda _, change: change.op == "add",
    "PersistentVolume": _volume_allows,
    "PersistentVolumeClaim": _claim_allows,
    "Pod": _pod_allows,
    "ResourceQuota": _quota_allows,
    ROLLOUT: _rollout_allows,
    "Secret": _data_allows,
    "Service": _service_allows,
    "ServiceCIDR.networking.k8s.io": _cidr_allows,
    "StatefulSet.apps": _stateful_set_allows,
}
"""For each kind, whether the API server accepts a change to one of its `IMMUTABLE` fields."""
