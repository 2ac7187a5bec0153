"""What an API server writes down of who did what: the file for its option `--audit-policy-file`.

It is no object of the cluster, and no region's settings are in it: the API server reads it before there is
anything else. The first rule that matches a request decides.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names

_SENSITIVE_RESOURCES: Final = [
    {"group": "", "resources": ["secrets", "configmaps", "serviceaccounts/token"]},
    {"group": "authentication.k8s.io", "resources": ["tokenreviews"]},
]
"""Their bodies hold passwords, and an audit log is read by more people."""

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
_READS: Final = ["get", "list", "watch"]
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
        # What was asked is in the entry of the answer, too.
        "omitStages": ["RequestReceived"],
        "omitManagedFields": True,
        "rules": [
            {
                "level": "None",
                "nonResourceURLs": ["/healthz*", "/livez*", "/readyz*", "/version", "/metrics"],
            },
            # Every few seconds from each node and each leader.
            {"level": "None", "resources": [{"group": "coordination.k8s.io", "resources": ["leases"]}]},
            {
                "level": "None",
                "resources": [
                    {"group": "", "resources": ["events"]},
                    {"group": "events.k8s.io", "resources": ["events"]},
                ],
            },
            # Controllers and kubelets read the same all day.
            {"level": "None", "users": _CONTROL_PLANE, "verbs": _READS},
            {"level": "None", "userGroups": ["system:nodes"], "verbs": _READS},
            {"level": "Metadata", "resources": _SENSITIVE_RESOURCES},
            # The command is in the address that was asked for.
            {
                "level": "Metadata",
                "resources": [
                    {"group": "", "resources": ["pods/exec", "pods/attach", "pods/portforward", "pods/proxy"]}
                ],
            },
            # Who may do what, and what is refused: with the whole text, to see what it was before.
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
            # What programs change is worth a line, and what they read is not.
            {"level": "Metadata", "users": _CONTROL_PLANE},
            *(
                {"level": level, "userGroups": ["system:nodes", "system:serviceaccounts"], **verbs}
                for level, verbs in (("None", {"verbs": _READS}), ("Metadata", {}))
            ),
            # What is left are people.
            {"level": "Request", "verbs": _WRITES, "namespaces": _PLATFORM_NAMESPACES},
            {"level": "Metadata"},
        ],
    }
