"""Read the major version and the archive of a CloudNativePG Cluster."""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from charts_py.contract import names
from charts_py.contract.accessors import integer, mapping, mappings, text
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.third_party import postgresql_major_version
from charts_py.review.model import POSTGRESQL, ObjectReview


class MajorChange(NamedTuple):
    old: int
    new: int

    @property
    def is_downgrade(self) -> bool:
        return self.new < self.old


class Archive(NamedTuple):
    store: str
    directory: str


def major_change(review: ObjectReview) -> MajorChange | None:
    if not review.is_a(POSTGRESQL):
        return None
    old, new = major_version(review.old), major_version(review.new)
    return MajorChange(old, new) if old and new and old != new else None


def major_version(cluster: Manifest | None) -> int | None:
    from_catalog = integer(cluster, "spec", "imageCatalogRef", "major", default=0)
    return from_catalog or postgresql_major_version(text(cluster, "spec", "imageName"))


def archive_of(cluster: Manifest | None) -> Archive | None:
    """Return where Barman Cloud writes, either as a plugin or as a part of CloudNativePG."""
    name = text(cluster, "metadata", "name")
    for plugin in mappings(cluster, "spec", "plugins"):
        store = text(plugin, "parameters", "barmanObjectName")
        if store and plugin.get("enabled") is not False:
            return Archive(store, text(plugin, "parameters", "serverName") or name)

    if settings := mapping(cluster, "spec", "backup", "barmanObjectStore"):
        return Archive(text(settings, "destinationPath"), text(settings, "serverName") or name)
    return None


def is_rebuilt(review: ObjectReview) -> bool:
    """Return whether `postgresql.rebuilds` changes, so that a new Cluster is going to replace this one."""
    old, new = archive_of(review.old), archive_of(review.new)
    if not review.built_in or old is None or new is None:
        return False
    marker = names.POSTGRESQL_VERSION_MARKER
    return old.directory.partition(marker)[0] != new.directory.partition(marker)[0]


def is_moved_archive(review: ObjectReview) -> bool:
    """Return whether a removed ObjectStore is NovaCron's archive, which now has its other name."""
    own = {names.POSTGRESQL_ARCHIVE, names.POSTGRESQL_CROSS_REGION}
    if not (review.built_in and review.is_a("ObjectStore.barmancloud.cnpg.io") and review.object.name in own):
        return False
    others = {replace(review.object, name=name) for name in own - {review.object.name}}
    return not others.isdisjoint(map(ObjectId.of, review.region_objects.of_kind(review.object.kind)))


def is_renamed_schedule(review: ObjectReview) -> bool:
    """Return whether another ScheduledBackup does what a removed one did, as after a major upgrade."""
    if not review.is_a("ScheduledBackup.postgresql.cnpg.io"):
        return False
    for other in review.region_objects.of_kind(review.object.kind):
        identity = ObjectId.of(other)
        is_neighbor = identity != review.object and identity.namespace == review.object.namespace
        if is_neighbor and mapping(other, "spec") == mapping(review.old, "spec"):
            return True
    return False
