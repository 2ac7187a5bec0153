"""Collect what the validation of a change must know about one cluster of a repository."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from functools import cache, partial

from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.settings import schema_version
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement, PlacedManifest
from charts_py.contract.external import ExternalObject
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId
from charts_py.contract.waivers import find_waiver, utc_today
from charts_py.resources.argocd.applications import CREATE_NAMESPACE
from charts_py.review.breakage.context import ValidationContext


def validation_context(
    placement: ClusterPlacement,
    cluster: str,
    objects: Sequence[PlacedManifest],
    *,
    unread_namespaces: Collection[str],
    over_limit_namespaces: Collection[str],
    is_whole_change_known: bool,
) -> ValidationContext:
    """`objects` are the known objects of the cluster after the change."""
    revision = placement.revisions[-1]
    settings = revision.contents.settings
    paths = {placed.identity: placed.path for placed in objects}

    def is_accepted(finding: Finding) -> bool:
        names = str(finding.object), paths.get(finding.object, "")
        return find_waiver(settings.waivers, finding.rule, *names, today=utc_today()) is not None

    unsynced = set()
    if revision.applications:
        unsynced = {placed.identity for placed in objects if not (placed.application or placed.generated)}

    encrypted_namespaces = set()
    for placed in objects:
        if placed.target is not None and revision.reader.output(placed.target).unread:
            encrypted_namespaces.add(placed.identity.namespace)

    namespaces = sorted(_existing_namespaces(placement, cluster))
    return ValidationContext(
        external=[ExternalObject.create("Namespace", name, "Argo CD", needed=False) for name in namespaces],
        schema_version=schema_version(settings.kubernetes_of(cluster)),
        is_accepted=is_accepted,
        unread_namespaces=unread_namespaces,
        over_limit_namespaces=over_limit_namespaces,
        encrypted_namespaces=encrypted_namespaces,
        was_in_use=cache(partial(_is_named, placement.revisions[0])),
        unsynced=unsynced,
        is_whole_change_known=is_whole_change_known,
    )


def _is_named(revision: RepositoryRevision, target: ObjectId) -> bool:
    # A namespace often shares its name with a database or an image, so only some keys count.
    key = rb"""(?:amespace\w*|\bname)["']?""" if target.kind == "Namespace" else b""
    name = re.escape(target.name.encode(errors="replace"))
    pattern = re.compile(rb"""%b: ["']?%b["']?\r?$""" % (key, name), re.MULTILINE)
    deployed = (revision.claimed | revision.loose_paths()) & revision.paths
    return any(pattern.search(revision.contents.content(path)) for path in deployed)


def _existing_namespaces(placement: ClusterPlacement, cluster: str) -> set[str]:
    """Return the namespaces that Applications used before the change, and those that Argo CD creates."""
    before, after = placement.revisions
    creating = [
        application for application in after.applications if CREATE_NAMESPACE in application.sync_options
    ]

    names = {definition.identity.namespace for definition in after.definitions}
    for application in (*before.applications, *creating):
        if placement.cluster_of(application) == cluster:
            names.add(application.namespace)
    return names - {""}
