"""Read the annotations that change how Argo CD syncs an object."""

from __future__ import annotations

from charts_py.contract import labels
from charts_py.contract.accessors import text, value_at
from charts_py.contract.data_holders import with_annotation
from charts_py.contract.manifest import Manifest


def annotation_values(manifest: Manifest | None, name: str) -> set[str]:
    """Return the comma-separated values of an annotation."""
    value = value_at(manifest, "metadata", "annotations", name)
    return {each.strip() for each in value.split(",")} if isinstance(value, str) else set()


def sync_options(manifest: Manifest | None) -> set[str]:
    return annotation_values(manifest, "argocd.argoproj.io/sync-options")


def is_hook(manifest: Manifest | None) -> bool:
    """Return whether Argo CD runs the object as a hook. It also runs Helm hooks, except `crd-install`."""
    if hooks := annotation_values(manifest, "argocd.argoproj.io/hook"):
        return hooks != {"Skip"}
    return bool(annotation_values(manifest, "helm.sh/hook") - {"crd-install"})


def is_recreated(manifest: Manifest | None) -> bool:
    """Return whether a sync deletes the object and creates it again.

    `Replace=true` alone runs `kubectl replace`, which cannot change immutable fields either.
    """
    return is_hook(manifest) or {"Replace=true", "Force=true"} <= sync_options(manifest)


def is_never_pruned(manifest: Manifest | None) -> bool:
    """Return whether the object stays in the cluster when it is removed from Git."""
    return "Prune=false" in sync_options(manifest) or is_hook(manifest)


def needs_confirmation(manifest: Manifest | None) -> bool:
    """Return whether Argo CD waits for a confirmation before it prunes the object."""
    return "Prune=confirm" in sync_options(manifest)


def is_untracked(manifest: Manifest | None) -> bool:
    """Return whether Argo CD does not recognize the object as its own. It adds no tracking to a CRD."""
    is_crd = value_at(manifest, "kind") == "CustomResourceDefinition"
    return is_crd and not annotation_values(manifest, labels.TRACKING_ID)


def is_emptied(manifest: Manifest | None) -> bool:
    """Return whether an Application's source excludes all files, so that it prunes all of its objects."""
    return text(manifest, "spec", "source", "directory", "exclude") == "*"


def without_application_name(manifest: Manifest) -> Manifest:
    """Replace the Application in a CRD's tracking annotation, so that all regions have the same change."""
    tracking_id = text(manifest, "metadata", "annotations", labels.TRACKING_ID)
    if not tracking_id or manifest.get("kind") != "CustomResourceDefinition":
        return manifest
    return with_annotation(manifest, labels.TRACKING_ID, f"APPLICATION:{tracking_id.partition(':')[2]}")
