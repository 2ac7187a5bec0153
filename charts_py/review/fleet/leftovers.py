"""Find the live objects that NovaCron's Applications have synced and that Git no longer has. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

from charts_py.contract import labels, names
from charts_py.contract.accessors import text, value_at
from charts_py.contract.argocd import objects as argo
from charts_py.contract.manifest import ObjectId
from charts_py.resources.argocd.deployed import Deployed


@dataclass(frozen=True, kw_only=True, order=True)
class Leftover:
    """A live object that an Application tracks although it is not in the generated manifests."""

    object: ObjectId
    application: str
    prunable: bool
    """Whether Argo CD prunes it during the next sync, after a confirmation if the object needs one."""
    reason: str


def find_leftover(
    identity: ObjectId,
    metadata: Mapping[str, Any],
    *,
    environment: str,
    generated: Collection[ObjectId],
    deployed: Deployed,
) -> Leftover | None:
    """Return the leftover that a live object is, or None if it is in Git or is not NovaCron's.

    Args:
        identity: The live object.
        metadata: Its metadata.
        environment: The environment of the cluster.
        generated: The objects that Git has for the cluster.
        deployed: The generated Applications and AppProjects.
    """
    name = _tracking_application(identity, metadata)
    manifest = {"metadata": dict(metadata)}
    creates_applications = name.endswith(("-rollout", "-charts")) and identity.kind == "Application"
    if not name.startswith(f"{names.PRODUCT}-{environment}-") or creates_applications:
        return None
    if identity in generated or argo.is_hook(manifest):
        return None

    def leftover(reason: str, *, prunable: bool = False) -> Leftover:
        return Leftover(object=identity, application=name, prunable=prunable, reason=reason)

    if name in deployed.add_ons:
        is_removed = deployed.add_ons[name].is_emptied
        return leftover("Argo CD prunes it after a confirmation", prunable=True) if is_removed else None
    application = next((entry for entry in deployed.applications.values() if entry.name == name), None)
    if application is None:
        return leftover("its Application is no longer in Git")
    if argo.is_never_pruned(manifest):
        return leftover("it has Prune=false")
    if not deployed.can_prune(application, identity):
        return leftover("its AppProject does not allow it; Argo CD prunes it if a later commit does")
    confirmation = "after a confirmation" if argo.needs_confirmation(manifest) else "during the next sync"
    return leftover(f"Argo CD prunes it {confirmation}", prunable=True)


def _tracking_application(identity: ObjectId, metadata: Mapping[str, Any]) -> str:
    """Return the Application that tracks an object, or "". An annotation that was copied is ignored."""
    application, _, target = text(metadata, "annotations", labels.TRACKING_ID).partition(":")
    kind, _, location = target.partition(":")
    namespace, _, name = location.partition("/")
    is_own_annotation = (kind, name) == (f"{identity.group}/{identity.kind}", identity.name)
    if (
        not is_own_annotation
        or identity.namespace not in ("", namespace)
        or value_at(metadata, "ownerReferences")
    ):
        return ""
    return application
