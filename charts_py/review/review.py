"""Turn changed objects into verdicts: the effect and risks of the change to each object.

The same change in several clusters is one verdict.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest
from charts_py.inputs.redactor import CleanValues, Redactor
from charts_py.review.change import Change, changes
from charts_py.review.effect import EffectPredictor
from charts_py.review.model import Effect, ManifestLookup, ObjectReview, Removal, Verdict
from charts_py.review.risks import RiskFinder
from charts_py.review.rotations import merely_rotated_fields


def judge_objects(
    reviews: Iterable[tuple[ObjectReview, str, str]], lookup: ManifestLookup | None = None
) -> list[Verdict]:
    """Return the sorted verdicts for objects, each given with its file and its `VersionPair.fingerprint`."""
    risk_finder = RiskFinder(lookup)
    predictor = EffectPredictor()
    predictions = [_Prediction(*entry, *predictor.predict(entry[0])) for entry in reviews]
    predictions = list(_with_deleted_namespaces(predictions, predictor))
    for prediction in predictions:
        risk_finder.add(prediction.review, prediction.effect)
    groups: dict[tuple[tuple[Finding, ...], object], list[_Prediction]] = {}
    for prediction in predictions:
        review, _, fingerprint, effect, detail = prediction
        risks = risk_finder.risks(review, effect)
        key = risks, (review.object, effect, detail, fingerprint, review.moves)
        groups.setdefault(key, []).append(prediction)
    clean: CleanValues = {}
    return sort_verdicts(_verdict(group, risks, Redactor(clean)) for (risks, _), group in groups.items())


class _Prediction(NamedTuple):
    review: ObjectReview
    path: str
    fingerprint: str
    effect: Effect
    detail: str


def _with_deleted_namespaces(
    predictions: Sequence[_Prediction], predictor: EffectPredictor
) -> Iterator[_Prediction]:
    """Correct the effect on each object that would stay in its cluster, if its Namespace is pruned."""
    deleted = {
        (review.cluster_key, review.object.name)
        for review, _, _, effect, _ in predictions
        if effect is Effect.PRUNED and review.is_a("Namespace")
    }
    for prediction in predictions:
        review, path, fingerprint, effect, _ = prediction
        namespace = review.object.namespace
        if effect is Effect.LEFT and (review.cluster_key, namespace) in deleted:
            removal = Removal(Effect.PRUNED, f"it is deleted with the Namespace {namespace}")
            review = replace(review, removal=removal, no_longer_synced=False)
            prediction = _Prediction(review, path, fingerprint, *predictor.predict(review))
        yield prediction


def _verdict(group: Sequence[_Prediction], risks: tuple[Finding, ...], redactor: Redactor) -> Verdict:
    """Return the verdict without secrets. Rules see the real objects, and reports see only verdicts."""
    first = group[0].review
    old, new = redactor.redact(first.old), redactor.redact(first.new)
    has_secrets = old is not first.old or new is not first.new
    hide = redactor.redact_message
    return Verdict(
        clusters=tuple(prediction.review.cluster for prediction in group),
        argocd_clusters=tuple(prediction.review.argocd_cluster for prediction in group),
        files=tuple(prediction.path for prediction in group),
        object=first.object,
        effect=group[0].effect,
        detail=hide(group[0].detail),
        changes=changes(old, new) if has_secrets and first.changes else first.changes,
        risks=tuple(replace(risk, problem=hide(risk.problem), fix=hide(risk.fix)) for risk in risks),
        moves=first.moves,
        built_in=first.built_in,
        no_longer_synced=first.no_longer_synced,
        rotated_fields=merely_rotated_fields(first),
        old=old,
        new=new,
    )


def sort_verdicts(verdicts: Iterable[Verdict]) -> list[Verdict]:
    """Sort verdicts, the most severe first.

    A refused object fails the whole sync, so it comes before all others.
    """
    effects, severities = list(Effect), list(Severity)
    return sorted(
        verdicts,
        key=lambda each: (
            each.effect is not Effect.REFUSED,
            -severities.index(each.severity),
            effects.index(each.effect),
            each.built_in,
            str(each.object),
        ),
    )


class VersionPair(NamedTuple):
    """Both versions of an object. They can contain secrets."""

    old: Manifest | None
    new: Manifest | None
    changes: tuple[Change, ...]
    fingerprint: str
    """Equal for two pairs if their changes, or their added or removed objects, are equal."""


class VersionPairs:
    """Compares the versions of objects, once for all files that share their parsed objects."""

    def __init__(self) -> None:
        self._pairs: dict[tuple[int, int], VersionPair] = {}
        """A pair keeps its objects alive, so that no other object gets their `id`."""

    def compare(self, old: Manifest | None, new: Manifest | None) -> VersionPair:
        key = id(old), id(new)
        if key not in self._pairs:
            is_update = old is not None and new is not None
            differences = changes(old, new) if is_update else ()
            self._pairs[key] = VersionPair(
                old, new, differences, repr(differences if is_update else (old, new))
            )
        return self._pairs[key]
