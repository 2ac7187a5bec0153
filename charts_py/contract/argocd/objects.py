"""Read the annotations that change how Argo CD syncs an object."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from charts_py.contract import labels
from charts_py.contract.accessors import mapping, text, value_at

_Object = Mapping[str, Any] | None

PHASES: Final = ("PreSync", "Sync", "PostSync", "SyncFail")
"""The phases of a sync, in their order."""
_HELM_PHASES: Final = {
    "pre-install": "PreSync",
    "pre-upgrade": "PreSync",
    "post-install": "PostSync",
    "post-upgrade": "PostSync",
}
_SKIP: Final = "Skip"


def annotation_values(manifest: _Object, name: str) -> set[str]:
    """Return the comma-separated values of an annotation."""
    value = value_at(manifest, "metadata", "annotations", name)
    return {each.strip() for each in value.split(",")} if isinstance(value, str) else set()


def sync_options(manifest: _Object) -> set[str]:
    return annotation_values(manifest, labels.SYNC_OPTIONS)


def parse_options(options: Iterable[str]) -> dict[str, str]:
    """Return the values of `NAME=VALUE` options, in order. Argo CD uses the first value of each name."""
    values: dict[str, str] = {}
    for option in options:
        name, _, value = option.strip().partition("=")
        if name:
            values.setdefault(name, value)
    return values


def option_values(manifest: _Object) -> dict[str, str]:
    options = text(manifest, "metadata", "annotations", labels.SYNC_OPTIONS)
    return parse_options(options.split(",")) if options else {}


def is_skipped(manifest: _Object) -> bool:
    """Return whether the object has the hook type `Skip`, so that Argo CD neither applies nor prunes it."""
    return annotation_values(manifest, labels.HOOK) & {*PHASES, _SKIP} == {_SKIP}


def is_hook(manifest: _Object) -> bool:
    """Return whether Argo CD treats the object as a hook, which it never compares or prunes."""
    annotations = mapping(manifest, "metadata", "annotations")
    if labels.HOOK in annotations:
        return not is_skipped(manifest)
    return labels.HELM_HOOK in annotations and text(annotations, labels.HELM_HOOK) != "crd-install"


def sync_phases(manifest: _Object) -> list[str]:
    """Return the phases in which a sync applies the object, in order. A test or delete hook has none."""
    if is_skipped(manifest):
        return []
    if not is_hook(manifest):
        return ["Sync"]
    phases = annotation_values(manifest, labels.HOOK).intersection(PHASES)
    helm_phases = {_HELM_PHASES.get(hook) for hook in annotation_values(manifest, labels.HELM_HOOK)}
    return [phase for phase in PHASES if phase in (phases or helm_phases)]


def is_late_hook(manifest: _Object) -> bool:
    """Return whether the object is a hook that can run after the other objects have been applied."""
    return is_hook(manifest) and not {"Sync", "PostSync"}.isdisjoint(sync_phases(manifest))


def sync_wave(manifest: _Object) -> int:
    """Return the object's wave within its phase. Argo CD falls back to Helm's hook weight."""
    for name in (labels.SYNC_WAVE, "helm.sh/hook-weight"):
        value = text(manifest, "metadata", "annotations", name)
        if re.fullmatch(r"[-+]?[0-9]{1,18}", value):
            return int(value)
    return 0


def is_delete_hook(manifest: _Object) -> bool:
    """Return whether Argo CD runs the object when its Application is deleted, even without cascading."""
    return bool(
        annotation_values(manifest, labels.HOOK) & {"PreDelete", "PostDelete"}
        or annotation_values(manifest, labels.HELM_HOOK) & {"pre-delete", "post-delete"}
    )


def is_recreated(live: _Object, desired: _Object) -> bool:
    """Return whether a sync deletes the live object and creates it again.

    Argo CD reads `Force` and `Replace` from both versions, and never recreates a CRD or Namespace for them.
    `Replace=true` alone runs `kubectl replace`, which cannot change immutable fields either.
    """
    if is_hook(desired):
        return bool(sync_phases(desired))
    if is_skipped(desired) or is_crd(desired) or value_at(desired, "kind") == "Namespace":
        return False
    return {"Replace=true", "Force=true"} <= sync_options(live) | sync_options(desired)


def is_never_pruned(manifest: _Object) -> bool:
    """Return whether the object stays in the cluster when it is removed from Git."""
    return option_values(manifest).get("Prune") == "false" or is_hook(manifest)


def needs_confirmation(manifest: _Object) -> bool:
    """Return whether Argo CD waits for a confirmation before it prunes the object."""
    return option_values(manifest).get("Prune") == "confirm"


def is_crd(manifest: _Object) -> bool:
    return text(manifest, "kind") == "CustomResourceDefinition"


def is_untracked(manifest: _Object) -> bool:
    """Return whether Argo CD does not recognize the object as its own. It adds no tracking to a CRD."""
    return is_crd(manifest) and not annotation_values(manifest, labels.TRACKING_ID)


def is_emptied(manifest: _Object) -> bool:
    """Return whether an Application's source excludes all files, so that it prunes all of its objects."""
    return text(manifest, "spec", "source", "directory", "exclude") == "*"
