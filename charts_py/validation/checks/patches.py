"""Report patch keys in the fleet file that match no object, or more objects than their author may expect."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Final

from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId, qualified_kind
from charts_py.contract.settings.additions import ANY_NAMESPACE, PATCHES, patch_keys
from charts_py.validation.checks.rule import Rule, RuleSeverity

UNMATCHED: Final = "patch-without-object"
PATCH_AMBIGUOUS: Final = "patch-matches-several"
RULES: Final = (
    Rule(UNMATCHED, RuleSeverity.ERROR, "Every patch in the fleet file matches an object."),
    Rule(
        PATCH_AMBIGUOUS,
        RuleSeverity.ADVICE,
        "Every patch matches only one object, unless its key has the form Kind/*/name.",
    ),
)


def patch_findings(
    cluster: str, patches: Collection[str], objects: Collection[ObjectId]
) -> Iterator[Finding]:
    """Yield a finding for each unmatched or ambiguous patch key.

    `objects` must contain all objects of the region, including those that a patch deletes.
    """
    matches: dict[str, list[ObjectId]] = {key: [] for key in patches}
    for target in sorted(set(objects)) if patches else ():
        for key in patch_keys(patches, target):
            matches[key].append(target)
    for key, targets in sorted(matches.items()):
        kind, _, name = key.partition("/")
        item = ObjectId(group="", kind=kind, namespace="", name=name)
        if not targets:
            yield Finding(
                UNMATCHED, _unmatched_message(kind, objects), cluster=cluster, object=item, field=PATCHES
            )
        elif len(targets) > 1 and not name.startswith(f"{ANY_NAMESPACE}/"):
            yield Finding(
                PATCH_AMBIGUOUS, _ambiguous_message(targets), cluster=cluster, object=item, field=PATCHES
            )


def _unmatched_message(kind: str, objects: Collection[ObjectId]) -> str:
    kind = kind.partition(".")[0]
    if kind in ("Application", "AppProject"):
        return "the region has no such object. To patch a generated one, use argocd.layers."
    same_kind = sorted({_patch_key(each, kind) for each in objects if each.kind == kind})
    hint = f"Objects of that kind: {', '.join(same_kind)}" if same_kind else "It has no object of that kind"
    return (
        f"the region has no object that matches this patch. {hint}. A patch key has the form Kind/name or "
        "Kind/namespace/name."
    )


def _ambiguous_message(targets: list[ObjectId]) -> str:
    first = targets[0]
    kind = first.kind if len({each.group for each in targets}) == 1 else qualified_kind(first)
    return (
        f"the patch changes {len(targets)} objects: {', '.join(map(str, targets))}. To patch one of them, "
        f"use a key such as {_patch_key(first, kind)}. To patch all of them, use "
        f"{first.kind}/{ANY_NAMESPACE}/{first.name}."
    )


def _patch_key(target: ObjectId, kind: str) -> str:
    return "/".join(filter(None, (kind, target.namespace, target.name)))
