"""Predict what Argo CD and the API server do with a changed object."""

from __future__ import annotations

from collections.abc import Hashable
from typing import Final, NamedTuple

from charts_py.contract.accessors import value_at
from charts_py.contract.argocd import objects as argo
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.argocd.exclusions import exclusion
from charts_py.contract.manifest import Manifest, qualified_kind
from charts_py.contract.workload_kinds import ROLLED_OUT
from charts_py.resources.argocd.projects import Grants
from charts_py.resources.consensus.update_strategy import is_updated_by_operator
from charts_py.review.change import Change
from charts_py.review.model import (
    APPLICATION,
    CONTROLLER_RESTART,
    CRD,
    POSTGRESQL,
    PROJECT,
    REDIS,
    Effect,
    ObjectReview,
)
from charts_py.review.restart import describe_restart
from charts_py.review.server_defaults import alters_stored_object
from charts_py.review.updates import ignored_update, refusal
lazy from charts_py.review.database_tuning import describe_tuning

_PRUNE_CONSEQUENCES: Final = {
    CRD: "every object of its kind is deleted with it",
    "Namespace": "everything in it is deleted with it",
    "PersistentVolumeClaim": "its data is deleted unless the reclaim policy is Retain",
    "StatefulSet.apps": "its PVCs remain unless its retention policy deletes them",
    POSTGRESQL: "its PVCs are deleted with it",
}

_OPERATOR_RESTARTS: Final = {
    POSTGRESQL: ("spec.imageName", "spec.resources", "spec.env", "spec.affinity"),
    "Pooler.postgresql.cnpg.io": ("spec.template",),
    REDIS: ("spec.kubernetesConfig.image", "spec.kubernetesConfig.resources", "spec.sidecars", "spec.env"),
    "OpenTelemetryCollector.opentelemetry.io": ("spec.image", "spec.config", "spec.resources", "spec.env"),
    "OverridePolicy.policy.karmada.io": ("spec.overrideRules",),
}
"""Fields of custom resources that their controller copies into a pod template."""


class Prediction(NamedTuple):
    effect: Effect
    detail: str
    controller_restarts: bool = False


class EffectPredictor:
    """Predicts effects, once for all regions that get the same change."""

    def __init__(self) -> None:
        self._effects: dict[Hashable, Prediction] = {}

    def predict(self, review: ObjectReview) -> Prediction:
        if review.is_a(*ROLLED_OUT):  # Only their effect depends on other objects, such as an autoscaler.
            return predict_effect(review)
        key = review.content_key
        if key not in self._effects:
            self._effects[key] = predict_effect(review)
        return self._effects[key]


def predict_effect(review: ObjectReview) -> Prediction:
    """Return the effect on the object in its cluster, and a description of the details."""
    effect, detail, controller_restarts = _effect_of_sync(review)
    if review.taken_over_from:
        lost_options = argo.option_values(review.old).keys() - argo.option_values(review.new).keys()
        if effect is Effect.PATCHED and lost_options:
            detail = "; ".join(
                filter(None, (f"it loses the sync options {', '.join(sorted(lost_options))}", detail))
            )
        elif effect is Effect.PATCHED and all(map(_only_instructs_argocd, review.changes)):
            effect, detail = Effect.TAKEN_OVER, "only Argo CD's annotations change" if review.changes else ""
        detail = "; ".join(filter(None, (f"it comes from the Application {review.taken_over_from}", detail)))
    note = review.sync_note
    if note is None or effect in (Effect.LEFT, Effect.NOT_APPLIED):
        return Prediction(effect, detail, controller_restarts)
    if note.skips:
        return Prediction(Effect.NOT_APPLIED, note.clause)
    if effect is Effect.REFUSED:
        return Prediction(effect, detail)
    return Prediction(effect, "; ".join(filter(None, (detail, note.clause))), controller_restarts)


def _only_instructs_argocd(change: Change) -> bool:
    if change.steps[:2] != ("metadata", "annotations"):
        return False
    keys = change.steps[2:3] or (*(change.old or ()), *(change.new or ()))
    return all(str(key).startswith("argocd.argoproj.io/") for key in keys)


def _effect_of_sync(review: ObjectReview) -> Prediction:
    if review.applied_manually:
        return _manual_effect(review)
    if reason := _reason_to_skip(review):
        return Prediction(Effect.NOT_APPLIED, reason)

    if review.old is None:
        detail = f"the region moves from cluster {review.other_cluster}" if review.other_cluster else ""
        return Prediction(Effect.CREATED, detail)
    if review.new is None:
        return _removal_effect(review)
    if reason := _reason_to_recreate(review.old, review.new):
        return Prediction(Effect.RECREATED, reason)
    return _update_effect(review)


def _reason_to_recreate(old: Manifest, new: Manifest) -> str:
    """Return why Argo CD deletes the object and creates it again, or "" if it updates the object."""
    if argo.is_hook(new):
        return "Argo CD runs this hook again during the next sync"
    if not argo.is_recreated(old, new):
        return ""

    reason = "Argo CD deletes and recreates it because of Force=true,Replace=true"
    if not argo.is_recreated(None, new):
        reason += ", which it also reads from the live object"
    return reason


def _update_effect(review: ObjectReview) -> Prediction:
    changes_owner = review.layers or review.new_application or review.taken_over_from or review.moves
    if not review.changes and not changes_owner:
        return Prediction(Effect.UNCHANGED, "")
    if reason := refusal(review):
        return Prediction(Effect.REFUSED, reason)

    if not _changes_pod_template(review):
        detail = ignored_update(review) or _patch_detail(review)
        return Prediction(Effect.PATCHED, detail) if detail else _effect_on_controller(review)
    if value_at(review.new, "spec", "updateStrategy", "type") == "OnDelete" and not is_updated_by_operator(
        review.new
    ):
        return Prediction(Effect.PATCHED, "pods keep the old template until you delete them")
    return Prediction(Effect.RESTARTED, describe_restart(review))


def _changes_pod_template(review: ObjectReview) -> bool:
    if not review.is_a(*ROLLED_OUT):
        return False
    return any(alters_stored_object(review, change) for change in review.changed("spec.template"))


def _reason_to_skip(review: ObjectReview) -> str:
    """Return why no sync applies or prunes the object, or "" if a sync does."""
    manifest = review.new or review.old
    if excluded := exclusion(review.object):
        return excluded[0]
    if argo.sync_phases(manifest):
        return ""
    if argo.is_delete_hook(manifest):
        return "Argo CD runs this hook only when its Application is deleted"
    if argo.is_hook(manifest):
        return "Argo CD never runs hooks of this type"
    return "it has the hook type Skip" if review.new is not None else ""


def _manual_effect(review: ObjectReview) -> Prediction:
    if review.new is None:
        return Prediction(Effect.LEFT, "it was applied manually and remains until you delete it")
    step = "after you apply it with kubectl" if review.is_optional else "after you run `novacron connect`"
    return Prediction(Effect.CREATED if review.old is None else Effect.PATCHED, step)


def _removal_effect(review: ObjectReview) -> Prediction:
    removal = review.removal
    assert removal is not None
    if removal.effect is not Effect.PRUNED:
        moved = f"the region moves to cluster {review.other_cluster}; " if review.other_cluster else ""
        return Prediction(removal.effect, moved + removal.detail)

    consequence = _PRUNE_CONSEQUENCES.get(qualified_kind(review.object))
    if review.is_a(APPLICATION) and not ArgoApplication(manifest=review.old or {}).cascades:
        consequence = "the resources that it deployed remain"
    return Prediction(
        Effect.PRUNED, "; ".join(filter(None, (removal.detail, consequence, removal.confirmation)))
    )


def _patch_detail(review: ObjectReview) -> str:
    if review.new_application and not review.changes:
        return f"the Application of {review.new_application} takes it over"
    if argo.is_emptied(review.new) and not argo.is_emptied(review.old):
        return (
            "Argo CD prunes the add-on's objects, except its CRDs, when you run argocd app confirm-deletion"
        )
    if review.is_a(PROJECT) and review.built_in and _allows_more(review):
        return "Argo CD also prunes any leftover object that the project now allows; see novacron leftovers"
    if review.changes and all(change.is_same_quantity for change in review.changes):
        return "only the notation of a quantity changes"
    if review.is_a(APPLICATION) and any(review.changed("spec.destination.name", "spec.destination.server")):
        return "the resources that it deployed to the old cluster remain there"
    if argo.is_never_pruned(review.new) and not argo.is_never_pruned(review.old):
        return "Prune=false protects it only after every cluster has synced this change"
    return ""


def _effect_on_controller(review: ObjectReview) -> Prediction:
    if any(review.changed(*_OPERATOR_RESTARTS.get(qualified_kind(review.object), ()))):
        return Prediction(Effect.PATCHED, CONTROLLER_RESTART, controller_restarts=True)
    if not review.is_a(POSTGRESQL, REDIS):
        return Prediction(Effect.PATCHED, "")

    return Prediction(Effect.PATCHED, *describe_tuning(review))


def _allows_more(review: ObjectReview) -> bool:
    old, new = Grants.of_project(review.old), Grants.of_project(review.new)
    return not old.include(new)
