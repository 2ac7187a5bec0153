"""Build manifests with the metadata that all NovaCron objects share: name, standard labels and sync wave."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.labels import SYNC_OPTIONS, SYNC_WAVE, match_labels, standard
from charts_py.contract.manifest import Manifest
from charts_py.contract.waves import Wave

MAY_BE_MISSING: Final = {SYNC_OPTIONS: "SkipDryRunOnMissingResource=true"}
"""The annotation for an add-on's custom resource. Without its CRD, Argo CD still applies the rest."""

_EARLY, _LATE = min(Wave), max(Wave)

_EARLY_KINDS: Final = frozenset(
    {
        *("Namespace", "ResourceQuota", "LimitRange", "PriorityClass", "StorageClass", "ConfigMap"),
        *("ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding"),
        *("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding", "NetworkPolicy"),
        *("MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding"),
        *("AppProject", "OverridePolicy"),
    }
)
"""Kinds that must exist before pods start. They are healthy as soon as they exist, so their wave is short.
CRDs are not included: Argo CD takes ten seconds for a new CRD, and the operator can start during that time.
"""


def manifest(
    api_version: str,
    kind: str,
    name: str,
    *,
    component: str,
    app: str = names.PRODUCT,
    namespace: str | None = None,
    wave: Wave | None = None,
    version: str | None = None,
    labels: Mapping[str, str] | None = None,
    annotations: Mapping[str, str] | None = None,
    **body: Any,
) -> Manifest:
    """Return a manifest with the standard labels and a sync wave.

    `namespace` is None for cluster-scoped kinds, and `wave` defaults to the wave for the kind. `labels` and
    `annotations` are added to the standard ones. `body` contains the fields after `metadata`, in output
    order.
    """
    metadata: dict[str, Any] = {"name": name}
    if namespace is not None:
        metadata["namespace"] = namespace
    metadata["labels"] = {**standard(app, component=component, version=version), **(labels or {})}
    if wave is None:
        # Velero's namespace may not exist, and that must not block the other objects.
        is_early = kind in _EARLY_KINDS and namespace != names.VELERO_NAMESPACE
        wave = _EARLY if is_early else _LATE
    metadata["annotations"] = {SYNC_WAVE: str(int(wave)), **(annotations or {})}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **body}


def add_on(
    api_version: str, kind: str, name: str, *, annotations: Mapping[str, str] | None = None, **rest: Any
) -> Manifest:
    """Return a `manifest` of a kind that an add-on provides. A missing CRD does not block other objects."""
    return manifest(api_version, kind, name, annotations={**MAY_BE_MISSING, **(annotations or {})}, **rest)


def disruption_budget(
    app: str,
    *,
    component: str,
    namespace: str = names.NAMESPACE,
    unhealthy_eviction: str | None = "AlwaysAllow",
    **limit: int | str,
) -> Manifest:
    """Return a PodDisruptionBudget for the pods of `app`.

    `limit` is `minAvailable` or `maxUnavailable`. `unhealthy_eviction` is the `unhealthyPodEvictionPolicy`,
    or None to omit it.
    """
    spec: dict[str, Any] = {**limit}
    if unhealthy_eviction is not None:
        spec["unhealthyPodEvictionPolicy"] = unhealthy_eviction
    spec["selector"] = match_labels(app)
    return manifest(
        "policy/v1",
        "PodDisruptionBudget",
        app,
        namespace=namespace,
        app=app,
        component=component,
        spec=spec,
    )
