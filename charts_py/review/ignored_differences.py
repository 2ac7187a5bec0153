"""Decide whether the `ignoreDifferences` or the manual sync of an Application hold a change back. No I/O."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from charts_py.contract.accessors import mappings, text, texts, value_at
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.argocd.objects import is_hook
from charts_py.contract.manifest import ObjectId
from charts_py.inputs.positions import KeyPath
from charts_py.review.model import ObjectReview, SyncNote
from charts_py.validation.argocd_project import entry_matches

_JQ_STEP: Final = re.compile(r'(?:\.(\w+)|\."([^"]+)"|\.?\["([^"]+)"\]|\.?\[(\d*)\])\??')
_EVERY_ENTRY: Final = ""

_MAY_BE_IGNORED: Final = SyncNote("its Application has ignoreDifferences for it, which may skip this change")
_DELAYED: Final = SyncNote(
    "its Application ignores these fields, so only a sync for another change applies them"
)
_SKIPPED: Final = SyncNote(
    "its Application ignores these fields and has RespectIgnoreDifferences", skips=True
)


def sync_note(review: ObjectReview, application: ArgoApplication) -> SyncNote | None:
    """Return the note for an object that the Application syncs, or None if it syncs the change at once."""
    # Argo CD does not compare hooks, and creates them from Git.
    rules = matching_rules(application, review.object) if review.changes and not is_hook(review.new) else []
    ignored = [any(covers(rule, change.steps) for rule in rules) for change in review.changes]
    ignores_all = bool(rules) and all(ignored)
    respects_rules = application.option_values.get("RespectIgnoreDifferences") == "true"

    if ignores_all and respects_rules:
        return _SKIPPED
    if not application.is_automated:
        prunes = value_at(application.manifest, "spec", "syncPolicy", "automated", "prune") is True
        command = "argocd app sync --prune" if prunes else "argocd app sync"
        return SyncNote(f"its Application has manual sync, so this waits for {command}")
    if ignores_all:
        return _DELAYED

    may_be_skipped = any(map(_needs_argocd, rules)) or (any(ignored) and respects_rules)
    return _MAY_BE_IGNORED if may_be_skipped and not review.built_in else None


def matching_rules(application: ArgoApplication, identity: ObjectId) -> list[Mapping[str, Any]]:
    return [
        rule
        for rule in mappings(application.manifest, "spec", "ignoreDifferences")
        if entry_matches(rule, identity) and text(rule, "namespace") in ("", identity.namespace)
    ]


def covers(rule: Mapping[str, Any], field: KeyPath) -> bool:
    """Return whether a rule is known to ignore a field. Only Argo CD can evaluate managers and jq filters."""
    for pointer in texts(rule, "jsonPointers"):
        steps = [step.replace("~1", "/").replace("~0", "~") for step in pointer.split("/")[1:]]
        if all(steps) and _is_prefix(steps, field):
            return True

    for expression in texts(rule, "jqPathExpressions"):
        steps = ["".join(alternatives) for alternatives in _JQ_STEP.findall(expression)]
        if _is_plain_path(expression) and _is_prefix(steps, field):
            return True
    return False


def _needs_argocd(rule: Mapping[str, Any]) -> bool:
    return "managedFieldsManagers" in rule or not all(map(_is_plain_path, texts(rule, "jqPathExpressions")))


def _is_plain_path(expression: str) -> bool:
    return not _JQ_STEP.sub("", expression).strip()


def _is_prefix(steps: Sequence[str], field: KeyPath) -> bool:
    if not 0 < len(steps) <= len(field):
        return False
    return all(step in (_EVERY_ENTRY, str(key)) for step, key in zip(steps, field, strict=False))
