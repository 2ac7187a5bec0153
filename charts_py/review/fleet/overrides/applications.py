"""Leave out the fields of Applications that only implement an override. No I/O.

An override rewrites annotations of its own Application and of each held one, or the generators of an
ApplicationSet. A reviewer needs only the result: the commit that the region runs.
`docs/concepts/glossary.md` defines override and held, and `__init__.py` defines kept and transition.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping
from charts_py.contract.argocd import records
from charts_py.contract.manifest import Manifest
from charts_py.contract.repository import ARGOCD
from charts_py.fleet.merge import deep_merge
from charts_py.review.change import changes
from charts_py.review.fleet.overrides.commits import Transition
from charts_py.review.fleet.overrides.messages import kept_detail
from charts_py.review.model import Verdict

_HOLD_ANNOTATIONS: Final = frozenset({labels.HELD_BY, labels.HOOK})
"""Make a rollout skip a held Application."""

_OVERRIDE_ANNOTATIONS: Final = _HOLD_ANNOTATIONS | {
    labels.AFTER_LOST,
    labels.AFTER_RELEASE,
    labels.APPROVAL,
    labels.APPROVED,
    labels.AWAITED,
    labels.OVERRIDE,
    labels.REFRESH,
    labels.REGULAR_WAVE,
    labels.SOAK,
    labels.SYNC_WAVE,
    labels.WAVES,
}
"""Take an overridden Application out of the rollout order. Its override can also replace a hold."""


def without_mechanism(verdicts: Iterable[Verdict], transitions: Iterable[Transition]) -> Iterator[Verdict]:
    """Yield the verdicts, so that an override appears only as the `targetRevision` of its Application."""
    by_application = {}
    sets_with_edited_override = set()
    records_with_edited_override = set()
    for transition in transitions:
        environment, region, layer = transition.place
        by_application[names.region_application(environment, region, layer)] = transition
        if transition.edits_override:
            sets_with_edited_override.add(names.application_set(environment, layer))
            records_with_edited_override.add(names.rollout_application(environment, layer))

    for verdict in verdicts:
        name = verdict.object.name
        if _writes_to_argocd(verdict, "Application") and name in by_application:
            yield from _application_verdict(verdict, by_application[name])
        elif _writes_to_argocd(verdict, "ApplicationSet") and name in sets_with_edited_override:
            # The Applications that its generators produce have their own verdicts.
            if verdict.risks or not _changes_only_generators(verdict):
                yield verdict
        elif _writes_to_argocd(verdict, records.KIND) and name in records_with_edited_override:
            if verdict.risks or verdict.old is None:
                yield verdict
        else:
            yield verdict


def _writes_to_argocd(verdict: Verdict, kind: str) -> bool:
    """Return whether an Argo CD object of this kind is created or updated. A deletion is always reported."""
    return verdict.clusters[0] == ARGOCD and verdict.object.kind == kind and verdict.new is not None


def _changes_only_generators(verdict: Verdict) -> bool:
    return bool(verdict.changes) and all(change.is_under("spec.generators") for change in verdict.changes)


def _application_verdict(verdict: Verdict, transition: Transition) -> Iterator[Verdict]:
    """Yield the verdict without the mechanism's annotations, unless nothing else is left to report."""
    # While the override is unchanged, a new wave or soak comes from the user, so it must stay visible.
    hidden = _OVERRIDE_ANNOTATIONS if transition.edits_override else _HOLD_ANNOTATIONS
    if verdict.old is not None and verdict.new is not None:
        old, new = _without_annotations(verdict.old, hidden), _without_annotations(verdict.new, hidden)
        if transition.edits_override:
            old, new = _without_release(old), _without_release(new)
        verdict = replace(verdict, old=old, new=new, changes=changes(old, new))

    if transition.new_pin.held_by:
        # The rollout skips a held Application, so a change to the Application itself is kept too.
        verdict = replace(verdict, detail=kept_detail(transition), kept_by_override=True)

    is_created = verdict.old is None
    if is_created or verdict.changes or verdict.risks:
        yield verdict


def _without_annotations(application: Manifest, keys: frozenset[str]) -> Manifest:
    metadata = mapping(application, "metadata")
    annotations = {key: value for key, value in mapping(metadata, "annotations").items() if key not in keys}
    return {**application, "metadata": {**metadata, "annotations": annotations}}


def _without_release(application: Manifest) -> Manifest:
    """An overridden Application has no release, and waits for no other environment."""
    return deep_merge(
        application,
        {
            "metadata": {"labels": {labels.AFTER: None}},
            "spec": {"source": {"name": None, "directory": {"exclude": None}}},
        },
    )
