"""Derive what the settings of its Application mean for each paired object. No I/O."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Any

from charts_py.contract.argocd import pruning
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.finding import Cause, Finding
from charts_py.contract.manifest import Manifest
from charts_py.contract.risks import RiskRule
from charts_py.inputs.positions import KeyPath
from charts_py.review.change import Change, changes
from charts_py.review.ignored_differences import sync_note
from charts_py.review.model import ORPHANED, Effect, ObjectReview, Removal
from charts_py.review.pairing import ClusterObject, Pair
from charts_py.review.rotations import ROTATION_RISK, rotated_fields, with_previous_values
from charts_py.review.rules.applications import EMPTIED_RISK, delete_hook_risks


@dataclass(frozen=True, kw_only=True)
class Fate:
    """What a change does to an Application that loses an object."""

    application: ArgoApplication | None = None
    """Its last version. An unknown Application is assumed to prune automatically."""
    is_deleted: bool = False
    is_emptied: bool = False
    """Whether it has no objects left, other than hooks."""
    is_pruned_manually: bool = False
    """Whether its manual syncs are known to prune."""
    obstacle: str = ""
    """Why it cannot prune the object, as a clause."""
    keeps_copy: bool = False
    """Whether a copy of a moved object keeps it from pruning that object."""
    removal: Removal | None = None
    """The outcome for the object, if the object's own options do not matter."""

    def of(self, manifest: Manifest) -> Removal:
        """Return what happens to the object."""
        application = self.application
        if self.removal is not None:
            return self.removal
        if application is not None and self.is_deleted:
            if not application.cascades:
                return ORPHANED
            return _removal(pruning.after_deletion(manifest, application), "Delete")

        outcome = pruning.after_removal(manifest, application, is_pruned_manually=self.is_pruned_manually)
        if outcome.deleted and self.obstacle:
            return Removal(Effect.LEFT, self.obstacle)
        if outcome.deleted and self.is_emptied and application and _refuses_to_prune_all(application):
            name = application.description
            return Removal(
                Effect.LEFT, f"{name} has no objects left, and it does not prune them all without allowEmpty"
            )
        return _removal(outcome, "Prune")


def _refuses_to_prune_all(application: ArgoApplication) -> bool:
    return application.is_automated and not application.automates("allowEmpty")


def _removal(outcome: pruning.Outcome, option: str) -> Removal:
    confirmation = (
        f"in each cluster that has synced its {option}=confirm option, Argo CD waits until you run "
        "argocd app confirm-deletion, and syncs no later commit until then"
    )
    effect = Effect.PRUNED if outcome.deleted else Effect.LEFT
    return Removal(effect, outcome.reason, confirmation if outcome.needs_confirmation else "")


@dataclass(frozen=True, kw_only=True)
class ChangedObject[AnyObject: ClusterObject]:
    """The review of a pair, with what its verdict needs from the sources."""

    pair: Pair[AnyObject]
    review: ObjectReview
    fingerprint: str
    """Equal for two objects if their changes, or their added or removed manifests, are equal."""
    causes: tuple[Cause | str, ...] = ()
    disproved: RiskRule | None = None
    """A risk that the object suggests, and that its sources rule out."""

    def with_facts(self, *risks: Finding, **facts: Any) -> ChangedObject[AnyObject]:
        """Add risks, and set fields of the review."""
        review = replace(self.review, known_risks=(*self.review.known_risks, *risks), **facts)
        return replace(self, review=review)


def review_pairs[AnyObject: ClusterObject](
    pairs: Iterable[Pair[AnyObject]], fate_of: Callable[[AnyObject, AnyObject | None], Fate]
) -> Iterator[ChangedObject[AnyObject]]:
    """Yield a review for each pair. `fate_of` gets both versions of an object that leaves its Application."""
    versions = _Versions()
    for pair in pairs:
        latest = pair.latest
        regenerated = _regenerated_fields(pair.new, latest.application)
        rotated = regenerated and regenerated & _regenerated_fields(pair.old, latest.application)
        old = with_previous_values(pair.old.manifest, rotated) if pair.old else None
        old, new, differences, fingerprint = versions.compare(old, pair.new.manifest if pair.new else None)

        # Later syncs replace even a value that this change introduces.
        is_rotated_later = regenerated and latest.identity.kind == "Secret" and not latest.built_in
        review = ObjectReview(
            cluster=latest.cluster,
            argocd_cluster=latest.cluster,
            object=latest.identity,
            old=old,
            new=new,
            changes=differences,
            application=latest.owner,
            client_side_apply=latest.is_applied_client_side,
            built_in=latest.built_in,
            rotated_fields=rotated,
            known_risks=(ROTATION_RISK,) if is_rotated_later else (),
        )

        application = latest.application
        if pair.old is not None and pair.new is None:
            fate = fate_of(pair.old, None)
            review = _removed(review, pair.old, fate)
            application = None if fate.is_deleted else fate.application
        elif pair.old is not None and pair.changes_owner:
            review = _handed_over(review, pair.old, latest, fate_of(pair.old, pair.new))

        if application is not None and (note := sync_note(review, application)):
            review = replace(review, sync_note=note)
        yield ChangedObject(pair=pair, review=review, fingerprint=fingerprint)


def _regenerated_fields(
    side: ClusterObject | None, application: ArgoApplication | None
) -> frozenset[KeyPath]:
    if side is None or not side.random_fields:
        return frozenset()
    return rotated_fields(side.manifest, side.random_fields, application)


def _removed(review: ObjectReview, old: ClusterObject, fate: Fate) -> ObjectReview:
    removal = fate.of(old.manifest)
    risks = delete_hook_risks([old.manifest]) if fate.is_deleted else ()
    if fate.is_emptied and removal.effect is Effect.PRUNED:
        risks = (EMPTIED_RISK,)
    return replace(review, removal=removal, known_risks=risks)


def _handed_over(review: ObjectReview, old: ClusterObject, new: ClusterObject, fate: Fate) -> ObjectReview:
    if fate.keeps_copy:
        return replace(review, new_application=review.application)
    if fate.of(old.manifest).effect is Effect.PRUNED:
        return replace(review, layers=_owner_names(old, new))
    return review


def _owner_names(old: ClusterObject, new: ClusterObject) -> tuple[str, str]:
    """Name two Applications, with their namespaces if they have the same name."""
    if old.owner == new.owner and old.application and new.application:
        return "/".join(old.application.identity), "/".join(new.application.identity)
    return old.owner, new.owner


_Comparison = tuple[Manifest | None, Manifest | None, tuple[Change, ...], str]


class _Versions:
    """Compares the versions of objects, once for all files that share their parsed objects."""

    def __init__(self) -> None:
        self._results: dict[tuple[int, int], _Comparison] = {}
        """A result keeps its objects alive, so that no other object gets their `id`."""

    def compare(self, old: Manifest | None, new: Manifest | None) -> _Comparison:
        key = id(old), id(new)
        if key not in self._results:
            is_update = old is not None and new is not None
            differences = changes(old, new) if is_update else ()
            self._results[key] = old, new, differences, repr(differences if is_update else (old, new))
        return self._results[key]
