"""Facts about Kubernetes kinds that their JSON Schemas do not state, such as which are cluster-scoped."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

_KUBERNETES: Final = {
    "": "ComponentStatus Namespace Node PersistentVolume",
    "admissionregistration.k8s.io": "MutatingAdmissionPolicy MutatingAdmissionPolicyBinding "
    "MutatingWebhookConfiguration ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding "
    "ValidatingWebhookConfiguration",
    "apiextensions.k8s.io": "CustomResourceDefinition",
    "apiregistration.k8s.io": "APIService",
    "apps": "",
    "autoscaling": "",
    "batch": "",
    "certificates.k8s.io": "CertificateSigningRequest ClusterTrustBundle",
    "coordination.k8s.io": "",
    "discovery.k8s.io": "",
    "events.k8s.io": "",
    "flowcontrol.apiserver.k8s.io": "FlowSchema PriorityLevelConfiguration",
    "internal.apiserver.k8s.io": "StorageVersion",
    "lifecycle.k8s.io": "",
    "networking.k8s.io": "IPAddress IngressClass ServiceCIDR",
    "node.k8s.io": "RuntimeClass",
    "policy": "",
    "rbac.authorization.k8s.io": "ClusterRole ClusterRoleBinding",
    "resource.k8s.io": "DeviceClass DeviceTaintRule ResourcePoolStatusRequest ResourceSlice",
    "scheduling.k8s.io": "PriorityClass",
    "storage.k8s.io": "CSIDriver CSINode StorageClass VolumeAttachment VolumeAttributesClass",
    "storagemigration.k8s.io": "StorageVersionMigration",
}
"""The API groups in which Kubernetes itself stores objects, each with its cluster-scoped kinds."""

_BUNDLED: Final = {
    "cert-manager.io": "ClusterIssuer",
    "external-secrets.io": "ClusterSecretStore",
    "karpenter.sh": "NodePool",
    "snapshot.storage.k8s.io": "VolumeSnapshotClass",
}
"""The cluster-scoped kinds among the custom resources whose schemas NovaCron provides."""

CLUSTER_SCOPED: Final = frozenset(
    (group, kind) for group, kinds in (_KUBERNETES | _BUNDLED).items() for kind in kinds.split()
)
"""The known kinds, as (group, kind). For other custom resources, only the CRD states the scope."""


def is_built_in(group: str) -> bool:
    """Return whether Kubernetes serves the API group without a CRD."""
    return group in _KUBERNETES


def is_sops_encrypted(manifest: Mapping[str, Any]) -> bool:
    """Return whether SOPS encrypted the document. SOPS stores its metadata under the top-level key `sops`."""
    metadata = manifest.get("sops")
    return isinstance(metadata, Mapping) and "mac" in metadata


def is_sops_ciphertext(value: object) -> bool:
    return isinstance(value, str) and value.startswith("ENC[AES256_GCM,data:") and value.endswith("]")
