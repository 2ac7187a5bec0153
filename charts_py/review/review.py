"""Turn changed files into verdicts. The same change in several clusters is one verdict."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Final, NamedTuple, Protocol

from charts_py.contract import names
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import GENERATED, folder_of_part
from charts_py.review.change import Change, changes
from charts_py.review.destinations import Landing, Place, by_hand, own_argocd
from charts_py.review.documents import is_manifest_file, objects
from charts_py.review.effect import effect
from charts_py.review.git_tree import ChangedFile
from charts_py.review.model import Effect, OtherFile, Reviewed, Verdict
from charts_py.review.redact import redacted
from charts_py.review.risks import risks
from charts_py.review.unified_diff import text_diff

_OWN: Final = "own"
"""The component that holds the manifests from `fleet/manifests/`."""


class Beside(Protocol):
    """The generated manifests after the change, including those that do not change."""

    def of_kind(self, cluster: str, kind: str) -> Sequence[Manifest]:
        """The objects of a kind in a region."""

    def copies(self, path: str) -> Iterable[str]:
        """The files in other regions of the environment that have the same name and content."""


def verdicts(files: Iterable[ChangedFile], beside: Beside, landing: Landing | None = None) -> list[Verdict]:
    """What happens to each object, the worst first.

    Args:
        files: Every changed file, and every file of each layer that moves to another cluster.
        beside: The other objects of the regions.
        landing: The cluster of each layer before and after the change.

    Raises:
        UserError: A manifest file contains something other than manifests.
    """
    groups: dict[tuple[object, ...], list[Verdict]] = {}
    for review, path, content in _reviewed(files, beside, landing or Landing()):
        what, words = effect(review)
        verdict = Verdict(
            clusters=(review.cluster,),
            places=(review.place,),
            files=(path,),
            object=review.object,
            effect=what,
            words=words,
            changes=review.changes,
            risks=risks(review),
            moves=bool(review.other_place or review.taken_from),
            built_in=review.built_in,
            old=review.old,
            new=review.new,
        )
        groups.setdefault((review.object, what, words, content, verdict.risks, verdict.moves), []).append(
            verdict
        )
    return ordered(
        replace(
            group[0],
            clusters=tuple(each.clusters[0] for each in group),
            places=tuple(each.places[0] for each in group),
            files=tuple(each.files[0] for each in group),
        )
        for group in groups.values()
    )


def other_files(files: Iterable[ChangedFile], found: Iterable[Verdict]) -> list[OtherFile]:
    """The changed files that no verdict covers: Jsonnet programs, indexes, and changes of formatting."""
    covered = {path for verdict in found for path in verdict.files}
    others = []
    for file in files:
        if file.path.endswith(".jsonnet"):
            texts = ({"text": (side or b"").decode(errors="replace")} for side in (file.old, file.new))
            old, new = (str((side or {})["text"]) for side in redacted(*texts))
            others.append(OtherFile(path=file.path, diff=text_diff(old, new)))
        elif file.path not in covered:
            others.append(OtherFile(path=file.path))
    return others


def ordered(verdicts: Iterable[Verdict]) -> list[Verdict]:
    """The worst first. A refused object fails the whole sync, so it comes before everything else."""
    effects = list(Effect)
    return sorted(
        verdicts,
        key=lambda each: (
            each.effect is not Effect.REFUSED,
            -each.severity,
            effects.index(each.effect),
            each.built_in,
            str(each.object),
        ),
    )


@dataclass(frozen=True, kw_only=True)
class _Held:
    """An object in a file of one side."""

    path: str
    manifest: Manifest


class _Pair(NamedTuple):
    """Both versions of an object without secrets."""

    old: Manifest | None
    new: Manifest | None
    changes: tuple[Change, ...]
    content: str
    """Equal for two pairs if their changes, or their added or removed objects, are equal."""


_Spot = tuple[Place | str, ObjectId]
"""An object in its cluster. The objects of the hub are identified by their file instead of a cluster."""


def _reviewed(
    files: Iterable[ChangedFile], beside: Beside, landing: Landing
) -> Iterator[tuple[Reviewed, str, str]]:
    """Each changed object with its file and its `_Pair.content`."""
    files = [file for file in files if is_manifest_file(file.path)]
    old, new = _sides(files, landing)
    lived = {folder_of_part(held.path) for held in old.values()}
    edited = {file.path for file in files if file.old != file.new}
    pairs: dict[tuple[int, int], _Pair] = {}  # equal files share their parsed objects
    for spot in dict.fromkeys((*new, *old)):
        before, after = old.get(spot), new.get(spot)
        sides = [None if side is None else side.manifest for side in (before, after)]
        key = id(sides[0]), id(sides[1])
        pair = pairs[key] = pairs.get(key) or _pair(*sides)
        path = (new if after else old)[spot].path
        review = replace(
            _review(spot, before, after, landing, lived),
            old=pair.old,
            new=pair.new,
            changes=pair.changes,
            beside=partial(beside.of_kind, _cluster(path)),
            established=partial(_is_established, beside, path, edited),
        )
        if not review.updated or review.changes or review.layers or (review.taken_from and review.holds_data):
            yield review, path, pair.content


def _sides(files: Iterable[ChangedFile], landing: Landing) -> tuple[dict[_Spot, _Held], dict[_Spot, _Held]]:
    old: dict[_Spot, _Held] = {}
    new: dict[_Spot, _Held] = {}
    for file in files:
        after = objects(file.new)
        if after is None:
            raise UserError(
                f"{file.path}: not a valid manifest file, possibly because of a merge conflict; "
                "run novacron synth to regenerate it, or delete it if NovaCron did not generate it"
            )
        before = objects(file.old) or {}  # an unreadable file never reached a cluster
        folder = folder_of_part(file.path) or own_argocd(file.path)
        for side, held, place in (
            (old, before, landing.old(folder) if folder else file.path),
            (new, after, landing.new(folder) if folder else file.path),
        ):
            if place is not None:
                side |= {(place, one): _Held(path=file.path, manifest=each) for one, each in held.items()}
    return old, new


def _pair(old: Manifest | None, new: Manifest | None) -> _Pair:
    old, new = redacted(old, new)
    if old is None or new is None:
        return _Pair(old, new, (), repr((old, new)))
    found = changes(old, new)
    return _Pair(old, new, found, repr(found))


def _is_established(beside: Beside, path: str, edited: Collection[str]) -> bool:
    return any(copy not in edited for copy in beside.copies(path))


def _review(
    spot: _Spot, old: _Held | None, new: _Held | None, landing: Landing, lived: Collection[str | None]
) -> Reviewed:
    """Where an object is before and after the change. lived: the layers that had objects before."""
    place, one = spot
    held = new or old
    assert held is not None
    folder = folder_of_part(held.path)
    other, taken, layers = None, "", None
    if folder is not None and (new is None or old is None) and folder in lived and landing.moves(folder):
        other = landing.new(folder) if new is None else landing.old(folder)
    before = folder_of_part(old.path) if old is not None else None
    if new is not None and before is not None and folder is not None and before != folder:
        # If the old layer is now synced to another cluster, its region continues there without this object.
        if landing.new(before) not in (None, place):
            taken = _cluster(before)
        elif _layer(before) != _layer(folder):
            layers = _layer(before), _layer(folder)
    return Reviewed(
        cluster=_cluster(held.path),
        object=one,
        old=None,
        new=None,
        undelivered=new is None and folder is not None and landing.new(folder) != place,
        by_hand=by_hand(held.path),
        unseen=new is None and folder is not None and not landing.after.sees(folder, one),
        built_in=folder is None or (_layer(folder) in names.PARTS and not is_own(held.path)),
        place=place.cluster if folder is not None and isinstance(place, Place) else "",
        other_place=other.cluster if other is not None else "",
        taken_from=taken,
        layers=layers,
    )


def is_own(path: str) -> bool:
    """Whether a generated file holds an object from `fleet/manifests/`."""
    return folder_of_part(path) is not None and path.split("/")[4] == _OWN


def _layer(folder: str) -> str:
    return folder.rpartition("/")[2]


def _cluster(path: str) -> str:
    top, *below = path.split("/")
    return "/".join(below[:2]) if top == GENERATED else top
