"""The head that every object shares: identity, labels, sync wave."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.labels import SYNC_WAVE, match_labels, standard
from charts_py.contract.manifest import Manifest
from charts_py.contract.waves import Wave

MAY_BE_MISSING: Final = {"argocd.argoproj.io/sync-options": "SkipDryRunOnMissingResource=true"}
"""Annotations of an add-on's object: where the cluster doesn't know its kind, Argo CD applies the others."""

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
"""Kinds that pods must find in place. They are well as soon as they are there, so that no sync waits long:
Argo CD takes ten seconds for new definitions, and the operator starts meanwhile."""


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
    """An object of ours. `body` is everything after metadata, in the order it should be read.

    namespace: None for cluster-scoped kinds. wave: None for that of the kind. labels and annotations: in
    addition to the standard ones.
    """
    metadata: dict[str, Any] = {"name": name}
    if namespace is not None:
        metadata["namespace"] = namespace
    metadata["labels"] = {**standard(app, component=component, version=version), **(labels or {})}
    if wave is None:
        # Velero's namespace may be missing, and then nothing else may wait for it.
        is_early = kind in _EARLY_KINDS and namespace != names.VELERO_NAMESPACE
        wave = _EARLY if is_early else _LATE
    metadata["annotations"] = {SYNC_WAVE: str(int(wave)), **(annotations or {})}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **body}


def add_on(
    api_version: str, kind: str, name: str, *, annotations: Mapping[str, str] | None = None, **rest: Any
) -> Manifest:
    """The same of a kind that a cluster may lack, because an add-on brings it: nothing else waits for it."""
    return manifest(api_version, kind, name, annotations={**MAY_BE_MISSING, **(annotations or {})}, **rest)


def disruption_budget(
    app: str,
    *,
    component: str,
    namespace: str = names.NAMESPACE,
    unhealthy_eviction: str | None = "AlwaysAllow",
    **limit: int | str,
) -> Manifest:
    """How many pods of `app` a drain may take: `limit` is `minAvailable` or `maxUnavailable`. broken: when it
    may take those that aren't ready."""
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
