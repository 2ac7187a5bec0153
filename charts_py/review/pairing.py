"""Pair the objects of two revisions. No I/O."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.argocd.objects import option_values
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.review.change import strictly_equal

if TYPE_CHECKING:
    from charts_py.renderers.objects import RandomField


@dataclass(frozen=True, kw_only=True)
class ClusterObject:
    """One definition of an object in one cluster and revision."""

    cluster: str
    manifest: Manifest
    """With the namespace that it has in the cluster."""
    path: str
    """Its file, or the template, kustomization or Application that it is rendered from."""
    application: ArgoApplication | None = None
    """The Application that syncs it, if the repository defines one."""
    owner: str = ""
    """What messages call that Application."""
    random_fields: Sequence[RandomField] = ()
    """The fields that its source generates at random."""
    built_in: bool = False
    """Whether one of NovaCron's own components generates it."""

    @cached_property
    def identity(self) -> ObjectId:
        return ObjectId.of(self.manifest)

    @property
    def key(self) -> Hashable:
        """Equal for all definitions of one live object."""
        return self.cluster, self.identity

    @property
    def owner_key(self) -> Hashable:
        """Equal for the objects that one Application syncs, in both revisions."""
        return self.owner

    @property
    def is_synced(self) -> bool:
        """False if the repository shows that Argo CD does not apply this definition."""
        return True

    @property
    def is_applied_client_side(self) -> bool:
        """Whether Argo CD uses client-side apply, with which the API server drops unknown fields."""
        if self.application is None:
            return False
        options = self.application.option_values | option_values(self.manifest)
        return options.get("ServerSideApply") != "true"


@dataclass(frozen=True)
class Pair[Object: ClusterObject]:
    """An object before and after the change. `old` or `new` is None if it is added or removed."""

    old: Object | None
    new: Object | None
    changes_owner: bool = False
    """Whether it stays in its cluster, and its old Application no longer has it."""

    @property
    def latest(self) -> Object:
        latest = self.new or self.old
        assert latest is not None
        return latest


def pair_objects[AnyObject: ClusterObject](
    old: Iterable[AnyObject], new: Iterable[AnyObject]
) -> Iterator[Pair[AnyObject]]:
    """Yield the pairs of the objects that a change can affect."""
    old_by_key, new_by_key = group_by(old, lambda each: each.key), group_by(new, lambda each: each.key)
    for key in new_by_key | old_by_key:
        definitions = new_by_key.get(key, [])
        for before, after in _pair_definitions(old_by_key.get(key, []), definitions):
            if before is None or after is None:
                yield Pair(before, after)
            elif before.application is not None and not any(each.is_synced for each in definitions):
                yield Pair(before, None)  # It moves to a file that no Application syncs.
            elif not _is_untouched(before, after):
                is_kept = any(each.owner_key == before.owner_key for each in definitions)
                yield Pair(before, after, changes_owner=bool(before.owner and after.owner) and not is_kept)


def _is_untouched(old: ClusterObject, new: ClusterObject) -> bool:
    return _same_origin(old, new) and not new.random_fields and strictly_equal(old.manifest, new.manifest)


def _same_origin(old: ClusterObject, new: ClusterObject) -> bool:
    return old.path == new.path and old.owner_key == new.owner_key


def _pair_definitions[AnyObject: ClusterObject](
    old: Sequence[AnyObject], new: Sequence[AnyObject]
) -> Iterator[tuple[AnyObject | None, AnyObject | None]]:
    """Pair the definitions of one object, by file where possible. There is usually one in each revision.

    While any definition remains, the object is not removed. A surplus definition is compared with the last
    one of the other revision, which is the one that Argo CD applies.
    """
    unpaired_old, unpaired_new = list(old), []
    for definition in new:
        same_file = [each for each in unpaired_old if _same_origin(each, definition)]
        if same_file:
            unpaired_old.remove(same_file[0])
            yield same_file[0], definition
        else:
            unpaired_new.append(definition)
    for definition in unpaired_new:
        previous = unpaired_old.pop(0) if unpaired_old else None
        yield previous or (old[-1] if old else None), definition
    for definition in unpaired_old:
        yield definition, new[-1] if new else None
