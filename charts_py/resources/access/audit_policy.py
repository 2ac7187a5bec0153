"""Generate the Kubernetes audit policy, for the API server's `--audit-policy-file` option.

The policy is a file, not a cluster object. It does not depend on a region's settings, because the API server
reads it before anything else exists. The first rule that matches a request applies.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from charts_py.resources.rbac import READ

_SENSITIVE_RESOURCES: Final = [
    {"group": "", "resources": ["secrets", "configmaps", "serviceaccounts/token"]},
    {"group": "authentication.k8s.io", "resources": ["tokenreviews"]},
]
"""Resources whose bodies contain credentials. The audit log has more readers than these objects have."""

_PLATFORM_NAMESPACES: Final = [
    names.NAMESPACE,
    names.SYSTEM_NAMESPACE,
    names.DRILL_NAMESPACE,
    names.RESTORE_NAMESPACE,
    names.MONITORING_NAMESPACE,
    names.VELERO_NAMESPACE,
    names.ARGOCD_NAMESPACE,
]
_WRITES: Final = ["create", "update", "patch", "delete", "deletecollection"]
_PROGRAMS: Final = ["system:nodes", "system:serviceaccounts"]
_CONTROL_PLANE: Final = [
    "system:apiserver",
    "system:kube-controller-manager",
    "system:kube-proxy",
    "system:kube-scheduler",
]


def policy() -> dict[str, Any]:
    return {
        "apiVersion": "audit.k8s.io/v1",
        "kind": "Policy",
        # The entry for the response also contains the request.
        "omitStages": ["RequestReceived"],
        "omitManagedFields": True,
        "rules": [
            {
                "level": "None",
                "nonResourceURLs": ["/healthz*", "/livez*", "/readyz*", "/version", "/metrics"],
            },
            # Every node and every leader renews a Lease every few seconds.
            {"level": "None", "resources": [{"group": "coordination.k8s.io", "resources": ["leases"]}]},
            {
                "level": "None",
                "resources": [
                    {"group": "", "resources": ["events"]},
                    {"group": "events.k8s.io", "resources": ["events"]},
                ],
            },
            # Controllers and kubelets repeat the same reads all day.
            {"level": "None", "users": _CONTROL_PLANE, "verbs": list(READ)},
            {"level": "None", "userGroups": ["system:nodes"], "verbs": list(READ)},
            {"level": "Metadata", "resources": _SENSITIVE_RESOURCES},
            # The command is part of the request URL.
            {
                "level": "Metadata",
                "resources": [
                    {"group": "", "resources": ["pods/exec", "pods/attach", "pods/portforward", "pods/proxy"]}
                ],
            },
            # Log the full bodies of changes to permissions and policies, so that earlier states can be
            # reconstructed.
            {
                "level": "RequestResponse",
                "verbs": _WRITES,
                "resources": [
                    {"group": "rbac.authorization.k8s.io"},
                    {"group": "admissionregistration.k8s.io"},
                    {"group": "networking.k8s.io", "resources": ["networkpolicies"]},
                    {"group": names.API_GROUP},
                    {"group": "velero.io", "resources": ["restores", "backupstoragelocations"]},
                ],
            },
            # Log the metadata of writes by programs, but not their reads.
            {"level": "Metadata", "users": _CONTROL_PLANE},
            {"level": "None", "userGroups": _PROGRAMS, "verbs": list(READ)},
            {"level": "Metadata", "userGroups": _PROGRAMS},
            # The remaining requests come from human users.
            {"level": "Request", "verbs": _WRITES, "namespaces": _PLATFORM_NAMESPACES},
            {"level": "Metadata"},
        ],
    }
