"""Decide whether Argo CD deletes an object that leaves Git, or whose Application is deleted.

Argo CD reads the options of the live object, so pass the version of the object from before the change.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from charts_py.contract.argocd import objects
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.manifest import Manifest

UNTRACKED: Final = "Argo CD does not track this CRD, so it does not prune it; delete it manually"


class Outcome(NamedTuple):
    deleted: bool
    reason: str = ""
    """Why, as a clause without a final period. It is empty for an ordinary prune."""
    needs_confirmation: bool = False


def after_removal(
    manifest: Manifest, application: ArgoApplication | None = None, *, is_pruned_manually: bool = False
) -> Outcome:
    """Return what a sync does with an object that the Application's sources no longer contain.

    An unknown Application is assumed to prune automatically, and to track CRDs. `is_pruned_manually` means
    that a manual sync of this Application is known to prune.
    """
    if objects.is_hook(manifest):
        return Outcome(False, "Argo CD no longer runs this hook, and it does not prune hooks")
    if application is not None and objects.is_untracked(manifest):
        return Outcome(False, UNTRACKED)
    option = _option("Prune", manifest, application)
    if option == "false":
        return Outcome(
            False, "it has Prune=false, but a cluster that has not synced that option yet prunes it"
        )
    if application is not None and not (application.automates("prune") or is_pruned_manually):
        name = application.description
        return Outcome(
            False, f"{name} does not prune automatically, so it remains until you sync with pruning"
        )
    return Outcome(True, needs_confirmation=option == "confirm")


def after_deletion(manifest: Manifest, application: ArgoApplication) -> Outcome:
    """Return what the deletion of an Application does with one of its objects."""
    name = application.description
    if not application.cascades:
        return Outcome(False, f"{name} is deleted without the resources finalizer")
    option = _option("Delete", manifest, application)
    if option == "false":
        return Outcome(False, f"{name} is deleted, but the object has Delete=false")
    if "keep" in objects.annotation_values(manifest, "helm.sh/resource-policy"):
        return Outcome(False, f"{name} is deleted, but the object has helm.sh/resource-policy: keep")
    if objects.is_crd(manifest):
        return Outcome(False, f"{name} is deleted, but Argo CD does not delete CRDs with an Application")
    return Outcome(True, f"it is deleted with {name}", needs_confirmation=option == "confirm")


def _option(name: str, manifest: Manifest, application: ArgoApplication | None) -> str:
    """Return the value of a sync option. The object's annotation overrides the Application."""
    defaults = application.option_values if application is not None else {}
    return objects.option_values(manifest).get(name, defaults.get(name, ""))
