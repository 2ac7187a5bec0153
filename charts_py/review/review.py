"""Turn changed objects into verdicts: the effect and risks of the change to each object.

The same change in several clusters is one verdict.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from charts_py.contract.finding import Finding, Severity, unique_causes
from charts_py.inputs.redactor import CleanValues, Redactor
from charts_py.review.change import changes
from charts_py.review.effect import EffectPredictor
from charts_py.review.model import Effect, ManifestLookup, ObjectReview, Removal, Verdict
from charts_py.review.pairing import ClusterObject
from charts_py.review.risks import RiskFinder
from charts_py.review.rotations import merely_rotated_fields
from charts_py.review.sync import ChangedObject


def is_reported(changed: ChangedObject[ClusterObject]) -> bool:
    """Return False for an object that only its file's formatting or path distinguishes from the old one."""
    review = changed.review
    if not review.updated or review.changes or review.known_risks:
        return True
    if review.taken_over_from or review.layers or review.new_application:
        return True
    return bool(review.previous_region) and review.has_volumes


def judge_objects(
    objects: Iterable[ChangedObject[ClusterObject]], lookup: ManifestLookup | None = None
) -> list[Verdict]:
    """Return the sorted verdicts. Only a fleet repository has a `lookup`."""
    risk_finder = RiskFinder(lookup)
    predictor = EffectPredictor()
    predictions = [_Prediction(each.review, each, *predictor.predict(each.review)) for each in objects]
    predictions = list(_with_deleted_namespaces(predictions, predictor))
    for prediction in predictions:
        risk_finder.add(prediction.review, prediction.effect)

    groups: dict[tuple[tuple[Finding, ...], object], list[_Prediction]] = {}
    for prediction in predictions:
        review, changed, effect, detail, _ = prediction
        risks = tuple(risk for risk in risk_finder.risks(review, effect) if risk.rule != changed.disproved)
        key = risks, (review.object, effect, detail, changed.fingerprint, review.moves)
        groups.setdefault(key, []).append(prediction)
    clean: CleanValues = {}
    return sort_verdicts(_verdict(group, risks, Redactor(clean)) for (risks, _), group in groups.items())


class _Prediction(NamedTuple):
    review: ObjectReview
    source: ChangedObject[ClusterObject]
    effect: Effect
    detail: str
    controller_restarts: bool


def _with_deleted_namespaces(
    predictions: Sequence[_Prediction], predictor: EffectPredictor
) -> Iterator[_Prediction]:
    """Correct the effect on each object that would stay in its cluster, if its Namespace is pruned."""
    deleted = {
        (review.cluster_key, review.object.name)
        for review, _, effect, *_ in predictions
        if effect is Effect.PRUNED and review.is_a("Namespace")
    }
    for prediction in predictions:
        review, source, effect, *_ = prediction
        namespace = review.object.namespace
        if effect is Effect.LEFT and (review.cluster_key, namespace) in deleted:
            removal = Removal(Effect.PRUNED, f"it is deleted with the Namespace {namespace}")
            review = replace(review, removal=removal)
            prediction = _Prediction(review, source, *predictor.predict(review))
        yield prediction


def _verdict(group: Sequence[_Prediction], risks: tuple[Finding, ...], redactor: Redactor) -> Verdict:
    """Return the verdict without secrets. Rules see the real objects, and reports see only verdicts."""
    first = group[0].review
    old, new = redactor.redact(first.old), redactor.redact(first.new)
    has_secrets = old is not first.old or new is not first.new
    hide = redactor.redact_message
    causes = unique_causes(cause for prediction in group for cause in prediction.source.causes)
    # Several files can define one object.
    group = list({(each.review.cluster, each.source.pair.latest.key): each for each in group}.values())
    return Verdict(
        clusters=tuple(prediction.review.cluster for prediction in group),
        argocd_clusters=tuple(prediction.review.argocd_cluster for prediction in group),
        files=tuple(prediction.source.pair.latest.path for prediction in group),
        owners={each.review.cluster: each.source.pair.latest.owner for each in group},
        object=first.object,
        effect=group[0].effect,
        detail=hide(group[0].detail),
        controller_restarts=group[0].controller_restarts,
        changes=changes(old, new) if has_secrets and first.changes else first.changes,
        risks=tuple(replace(risk, problem=hide(risk.problem), fix=hide(risk.fix)) for risk in risks),
        causes=causes,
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
