"""Describe how the patches of a generated Application delay or skip the change to an object."""

from __future__ import annotations

from typing import Final

from charts_py.contract.accessors import mappings, text, texts
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.review.model import ObjectReview, SyncNote
from charts_py.validation.argocd_project import entry_matches

_MANUAL: Final = SyncNote("its Application has manual sync, so this waits for argocd app sync --prune")
_MAY_BE_IGNORED: Final = SyncNote("its Application has ignoreDifferences for it, which may skip this change")
_DELAYED: Final = SyncNote(
    "its Application ignores these fields, so only a sync for another change applies them"
)
_SKIPPED: Final = SyncNote(
    "its Application ignores these fields and has RespectIgnoreDifferences", skips=True
)


def sync_note(review: ObjectReview, application: ArgoApplication) -> SyncNote | None:
    """Return the note for an object that the Application syncs, or None if it syncs the change at once."""
    rules = [
        rule
        for rule in mappings(application.manifest, "spec", "ignoreDifferences")
        if entry_matches(rule, review.object) and text(rule, "namespace") in ("", review.object.namespace)
    ]
    changed = [f"{change.pointer}/" for change in review.changes] if review.updated else []
    ignored = tuple(f"{pointer}/" for rule in rules for pointer in texts(rule, "jsonPointers"))
    is_ignored = bool(changed) and all(pointer.startswith(ignored) for pointer in changed)
    respects_rules = application.option_values.get("RespectIgnoreDifferences") == "true"
    if is_ignored and respects_rules:
        return _SKIPPED
    if not application.is_automated:
        return _MANUAL
    if is_ignored:
        return _DELAYED
    # Only Argo CD can evaluate jq expressions and field managers.
    is_unknown = any(rule.keys() & {"jqPathExpressions", "managedFieldsManagers"} for rule in rules)
    is_partly_skipped = respects_rules and any(pointer.startswith(ignored) for pointer in changed)
    return _MAY_BE_IGNORED if changed and not review.built_in and (is_unknown or is_partly_skipped) else None
