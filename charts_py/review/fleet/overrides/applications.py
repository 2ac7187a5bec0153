"""Leave out the fields of Applications that only implement an override. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping
from charts_py.contract.manifest import Manifest
from charts_py.contract.repository import ARGOCD
from charts_py.review.change import changes
from charts_py.review.fleet.overrides.commits import Transition
from charts_py.review.fleet.overrides.messages import kept_detail
from charts_py.review.model import Verdict

_HOLD_ANNOTATIONS: Final = frozenset({labels.HELD_BY, labels.HOOK})
_OVERRIDE_ANNOTATIONS: Final = _HOLD_ANNOTATIONS | {
    labels.AWAITED,
    labels.OVERRIDE,
    labels.REFRESH,
    labels.REGULAR_WAVE,
    labels.SOAK,
    labels.SYNC_WAVE,
    labels.WAVES,
}


def without_mechanism(verdicts: Iterable[Verdict], transitions: Iterable[Transition]) -> Iterator[Verdict]:
    """Yield the verdicts, so that an override appears only as the `targetRevision` of its Application."""
    by_application = {}
    overridden_sets = set()
    for transition in transitions:
        environment, region, layer = transition.place
        by_application[names.region_application(environment, region, layer)] = transition
        if transition.edits_override:
            overridden_sets.add(names.application_set(environment, layer))

    for verdict in verdicts:
        kind, name = verdict.object.kind, verdict.object.name
        if verdict.clusters[0] != ARGOCD or verdict.new is None:
            yield verdict
        elif kind == "Application" and name in by_application:
            simplified = _simplified(verdict, by_application[name])
            if simplified.old is None or simplified.changes or simplified.risks:
                yield simplified
        elif kind == "ApplicationSet" and name in overridden_sets and verdict.changes:
            # The Applications that its generators produce have their own verdicts.
            if verdict.risks or not all(change.is_under("spec.generators") for change in verdict.changes):
                yield verdict
        else:
            yield verdict


def _simplified(verdict: Verdict, transition: Transition) -> Verdict:
    hidden = _OVERRIDE_ANNOTATIONS if transition.edits_override else _HOLD_ANNOTATIONS
    if verdict.old is not None and verdict.new is not None:
        old, new = _without_annotations(verdict.old, hidden), _without_annotations(verdict.new, hidden)
        verdict = replace(verdict, old=old, new=new, changes=changes(old, new))
    if transition.new_pin.held_by:
        return replace(verdict, detail=kept_detail(transition), kept_by_override=True)
    return verdict


def _without_annotations(application: Manifest, keys: frozenset[str]) -> Manifest:
    metadata = mapping(application, "metadata")
    annotations = {key: value for key, value in mapping(metadata, "annotations").items() if key not in keys}
    return {**application, "metadata": {**metadata, "annotations": annotations}}
