"""Show that a sync replaces the values that a chart generates at random. No I/O.

Both renderings have the same mark for such a value. With another mark in the old object, the replacement is
an ordinary change, so its restarts and risks are predicted like any others.
"""

from __future__ import annotations

from collections.abc import Iterable
from copy import copy
from typing import TYPE_CHECKING, Any, Final

from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.argocd.objects import is_hook, sync_phases
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.inputs.positions import KeyPath
from charts_py.renderers.random_marks import PREVIOUS, RANDOM
from charts_py.review.ignored_differences import covers, matching_rules
from charts_py.review.model import ObjectReview

if TYPE_CHECKING:
    from charts_py.renderers.objects import RandomField

ROTATION_RISK: Final = Finding(
    RiskRule.RANDOM_VALUE_ROTATED,
    "syncs replace values that the chart regenerates each time Argo CD renders it",
    "give them fixed values, or list them in ignoreDifferences with RespectIgnoreDifferences=true",
)


def rotated_fields(
    manifest: Manifest, random_fields: Iterable[RandomField], application: ArgoApplication | None
) -> frozenset[KeyPath]:
    """Return the fields of an object that a sync replaces, given the random fields of its source."""
    identity = ObjectId.of(manifest)
    if RANDOM in identity.name or not sync_phases(manifest):
        return frozenset()
    if is_hook(manifest) and identity.kind not in ("ConfigMap", "Secret"):
        return frozenset()  # It runs again in every sync anyway.

    rules = []
    if application is not None and application.option_values.get("RespectIgnoreDifferences") == "true":
        rules = matching_rules(application, identity)

    rotated = set()
    for field in random_fields:
        if (field.kind, field.name) != (identity.kind, identity.name):
            continue
        is_kept = not is_hook(manifest) and any(covers(rule, field.steps) for rule in rules)
        if not is_kept and _marked(manifest, field.steps) != manifest:
            rotated.add(field.steps)
    return frozenset(rotated)


def with_previous_values(old: Manifest, fields: Iterable[KeyPath]) -> Manifest:
    for steps in fields:
        old = _marked(old, steps)
    return old


def merely_rotated_fields(review: ObjectReview) -> frozenset[KeyPath]:
    """Leave out a text that has a real change beside a random word."""
    changes = [change for change in review.changes if change.steps in review.rotated_fields]
    return frozenset(change.steps for change in changes if change.old == _marked(change.new, ()))


def _marked(value: Any, steps: KeyPath) -> Any:
    if not steps:
        return value.replace(RANDOM, PREVIOUS) if isinstance(value, str) else value
    try:
        child = value[steps[0]]
    except LookupError, TypeError:
        return value  # The field belongs to an object of the same name in another namespace.
    result = copy(value)
    result[steps[0]] = _marked(child, steps[1:])
    return result
