"""State what a report assumes and which files it skips. A diff has only the notes that concern its change."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import chain
from typing import Final, NamedTuple

from charts_py.application_sets.generators import MAIN_BRANCHES
from charts_py.application_sets.placeholders import has_placeholder
from charts_py.argocd_repository import settings
from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.settings import RootChart
from charts_py.argocd_repository.step3_applications.applications import Definition
from charts_py.argocd_repository.step3_applications.expansion import cluster_generators
from charts_py.argocd_repository.step4_sources.targets import Target
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement, PlacedManifest
from charts_py.argocd_repository.step5_objects.selection import Selection
from charts_py.contract.accessors import text
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.version_order import version_numbers
from charts_py.fleet.manifest_file import SUFFIXES
from charts_py.review.model import ChangedFile

MAX_NAMES: Final = 10


class _Listing(NamedTuple):
    """A note that is printed only if it has names."""

    introduction: str
    names: Collection[str]


def change_notes(
    selection: Selection, changed: Sequence[PlacedManifest], files: Sequence[ChangedFile], *, full: bool
) -> Iterator[str]:
    """Yield the notes of a diff."""
    limit = None if full else MAX_NAMES
    after = selection.revisions[-1]
    affected = selection.affected[after]
    if clusters := _assumed_clusters(changed, limit):
        yield (
            "Where no Application in this repository syncs a changed file, the report assumes that it "
            f"belongs to {clusters} and that removed objects are pruned. To choose the clusters, pass "
            "--cluster."
        )
    if affected or any(file.is_unsynced_manifest for file in files):
        yield from _guessed_repository(after)

    definitions = {target.application.definition for target in affected if target.application}
    listings = [
        _pinned_applications(after, changed),
        _substitute_schemas(after, changed),
        _placeholder_sets(affected),
        _random_fields(after, affected),
        _root_charts(after, affected),
        _sets_of_clusters(after, definitions),
        *_file_listings(files),
    ]
    yield from _sentences(listings, limit)


def validation_notes(
    placement: ClusterPlacement, objects: Sequence[PlacedManifest], unsynced: Collection[str], *, full: bool
) -> Iterator[str]:
    limit = None if full else MAX_NAMES
    revision = placement.revisions[-1]
    if clusters := _assumed_clusters(objects, limit):
        yield (
            f"Files that no Application in this repository syncs are assumed to belong to {clusters}. "
            "To choose the clusters, pass --cluster."
        )
    yield from _guessed_repository(revision)

    unreadable_sets = {f"{each.identity.name} ({error})" for each, error in revision.unreadable_sets.items()}
    listings = [
        _Listing("Skipped files that no Application syncs", {*unsynced, *placement.unsynced_paths(revision)}),
        _root_charts(revision, revision.targets),
        _unrendered_definitions(revision),
        _Listing("Could not expand these ApplicationSets", unreadable_sets),
        _sets_of_clusters(revision, revision.expanded.sets),
        _wrong_suffixes(revision.contents.below(placement.directory)),
    ]
    yield from _sentences(listings, limit)


def guessed_installations(revision: RepositoryRevision, targets: Iterable[Target]) -> set[RootChart]:
    """Return the installations of root charts among the targets that the settings file does not list."""
    installations = {target.installation for target in targets if target.installation is not None}
    return installations.difference(revision.contents.settings.root_charts)


def _file_listings(files: Sequence[ChangedFile]) -> Iterator[_Listing]:
    yield _Listing(
        "The output of these edited templates does not change for the known values and capabilities",
        [file.path for file in files if file.has_same_output],
    )
    yield _Listing(
        "No Application in this repository syncs these changed files",
        [file.path for file in files if file.is_unsynced_manifest],
    )
    yield _Listing(
        f"{settings.FILE} excludes these changed files",
        [file.path for file in files if file.is_excluded_by_settings],
    )
    yield _wrong_suffixes(file.path for file in files)


def _pinned_applications(revision: RepositoryRevision, changed: Sequence[PlacedManifest]) -> _Listing:
    names = set()
    for application in {placed.application for placed in changed if placed.application is not None}:
        for source in filter(revision.is_local, application.sources):
            target_revision = text(source, "targetRevision")
            if target_revision not in MAIN_BRANCHES and not has_placeholder(target_revision):
                names.add(f"{application.name} ({target_revision})")
    return _Listing("The change is assumed to reach the targetRevision of these Applications", names)


def _substitute_schemas(revision: RepositoryRevision, changed: Sequence[PlacedManifest]) -> _Listing:
    names = set()
    for cluster in {placed.cluster for placed in changed}:
        listed = revision.contents.settings.kubernetes_of(cluster)
        used = settings.schema_version(listed)
        if listed and version_numbers(listed)[:2] != version_numbers(used):
            names.add(f"{cluster} ({used} instead of {listed})")
    return _Listing("These clusters are validated with the schemas of another Kubernetes version", names)


def _placeholder_sets(targets: Iterable[Target]) -> _Listing:
    applications = chain.from_iterable(target.lineage for target in targets)
    return _Listing(
        "Only Argo CD can run the generators of these ApplicationSets, so they have placeholder parameters",
        {application.owner.name for application in applications if application.has_placeholders},
    )


def _random_fields(revision: RepositoryRevision, targets: Iterable[Target]) -> _Listing:
    names: set[str] = set()
    for target in targets:
        names.update(f"{field.kind} {field.name}" for field in revision.reader.output(target).random_fields)
    return _Listing("The random values in these objects are not compared", names)


def _root_charts(revision: RepositoryRevision, targets: Iterable[Target]) -> _Listing:
    names = set()
    for installation in guessed_installations(revision, targets):
        values = ", ".join(installation.value_files + installation.values) or "default values"
        names.add(f"{installation.path} ({values})")
    return _Listing("No Application renders these charts, so these installations are assumed", names)


def _unrendered_definitions(revision: RepositoryRevision) -> _Listing:
    names = set()
    for target in filter(revision.may_configure_argocd, revision.targets):
        if revision.reader.output(target).error is not None:
            names.add(target.directory or revision.file_of(target))
    return _Listing("These sources may define more Applications, but could not be rendered", names)


def _sets_of_clusters(revision: RepositoryRevision, definitions: Iterable[Definition]) -> _Listing:
    introduction = (
        f"Unless you list your clusters in {settings.FILE}, these ApplicationSets see only the local "
        "cluster and the cluster Secrets in this repository"
    )
    if revision.contents.settings.clusters:
        return _Listing(introduction, ())
    return _Listing(introduction, {each.identity.name for each in filter(cluster_generators, definitions)})


def _wrong_suffixes(paths: Iterable[str]) -> _Listing:
    return _Listing(
        "Skipped files whose suffix is not lowercase, which Argo CD and kubectl ignore",
        [path for path in paths if path.lower().endswith(SUFFIXES) and not path.endswith(SUFFIXES)],
    )


def _guessed_repository(revision: RepositoryRevision) -> Iterator[str]:
    if names := " and ".join(sorted(revision.local_repository.guessed_names)):
        yield f"No Git remote matches {names}, which is assumed to be this repository."


def _assumed_clusters(objects: Sequence[PlacedManifest], limit: int | None) -> str:
    """Name the clusters of the objects that no Application in the repository syncs, as a noun phrase."""
    clusters = set()
    for placed in objects:
        is_in_root_chart = placed.target is not None and placed.target.installation is not None
        if not (placed.application or placed.generated or is_in_root_chart):
            clusters.add(placed.cluster)
    if not clusters:
        return ""
    noun = "cluster" if len(clusters) == 1 else "the clusters"
    return f"{noun} {join_truncated(sorted(clusters), limit)}"


def _sentences(listings: Iterable[_Listing], limit: int | None) -> Iterator[str]:
    for listing in listings:
        if listing.names:
            yield f"{listing.introduction}: {join_truncated(sorted(listing.names), limit)}."
