"""The kinds that Argo CD neither applies nor prunes, with the `argocd-cm` of its standard installation."""

from __future__ import annotations

from typing import Final

from charts_py.contract.manifest import ObjectId

_ALWAYS_EXCLUDED_GROUPS: Final = ("events.k8s.io", "metrics.k8s.io")
_ALWAYS_EXCLUDED: Final = (("", "Event"), ("coordination.k8s.io", "Lease"))
_EXCLUDED_BY_DEFAULT: Final = {
    "": ("Endpoints",),
    "discovery.k8s.io": ("EndpointSlice",),
    "certificates.k8s.io": ("CertificateSigningRequest",),
    "cert-manager.io": ("CertificateRequest",),
    "cilium.io": ("CiliumEndpoint", "CiliumEndpointSlice", "CiliumIdentity"),
    "kyverno.io": ("UpdateRequest",),
    "wgpolicyk8s.io": ("ClusterPolicyReport", "PolicyReport"),
}
"""The standard `resource.exclusions`, without the access reviews and temporary reports that Git never has."""


def exclusion(identity: ObjectId) -> tuple[str, str] | None:
    """Return why Argo CD ignores an object and what to do about it, or None if Argo CD syncs its kind."""
    if identity.group in _ALWAYS_EXCLUDED_GROUPS or (identity.group, identity.kind) in _ALWAYS_EXCLUDED:
        return f"Argo CD always ignores the kind {identity.kind}", "apply the object with kubectl"
    if identity.kind in _EXCLUDED_BY_DEFAULT.get(identity.group, ()):
        return (
            f"Argo CD's standard installation ignores the kind {identity.kind}",
            "remove the kind from resource.exclusions in argocd-cm, or apply the object with kubectl",
        )
    return None
