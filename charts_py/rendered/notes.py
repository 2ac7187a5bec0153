"""State what a report assumes and which files it skips."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from charts_py.contract.program.wording import join_truncated
from charts_py.rendered.kustomizations import included_resources
from charts_py.rendered.manifest_files import SkipReason
from charts_py.rendered.placement import PlacedObject, Placement
from charts_py.rendered.snapshot import is_below

MAX_NAMES: Final = 10


def input_notes(
    placement: Placement, guessed_repository: str, *, limit: int | None, first: Collection[str] = ()
) -> Iterator[str]:
    """Yield sentences about the input that was not read as written.

    Args:
        placement: The revisions. The notes describe the last one.
        guessed_repository: The repository's name, if that is a guess.
        limit: The number of names after which a list is shortened.
        first: The paths to name before the others.
    """

    def listed(names: Collection[str]) -> str:
        return join_truncated(sorted(names, key=lambda name: (name not in first, name)), limit)

    revision = placement.revisions[-1]
    if guessed_repository:
        yield f"No Git remote matches the Applications, so this repository counts as {guessed_repository}."
    for reason in SkipReason:
        paths = [path for path, skip_reason in placement.skipped.items() if skip_reason is reason]
        if paths:
            yield f"Skipped {reason}: {listed({revision.contents.chart_of(path) or path for path in paths})}."
    unbuilt = unbuilt_kustomizations(placement)
    if unbuilt:
        yield f"Kustomizations are not built, so their resources are read as written: {listed(unbuilt)}."
    transforming: set[str] = set()
    for path, synced_files in revision.synced.items():
        if is_below(path, placement.directory):
            transforming.update(
                synced.application.name for synced in synced_files if synced.application.transforms
            )
    if transforming:
        yield f"Ignored the plugins and kustomize options of these Applications: {listed(transforming)}."
    unsynced = placement.unsynced_paths(revision)
    if unsynced:
        yield f"Skipped files that no Application syncs: {listed(unsynced)}."
    unreadable = {f"{identity.name} ({reason})" for (_, identity), reason in revision.unreadable_sets.items()}
    if unreadable:
        yield f"Could not expand these ApplicationSets: {listed(unreadable)}."


def unbuilt_kustomizations(placement: Placement) -> dict[str, set[str]]:
    """Return the kustomizations that transform objects, each with the directory's files that it includes."""
    kustomizations = placement.revisions[-1].contents.kustomizations
    unbuilt = {}
    for directory, kustomization in kustomizations.items():
        if kustomization.is_plain:
            continue
        included = {resource.path for resource in included_resources(directory, kustomizations)}
        included = {path for path in included if is_below(path, placement.directory)}
        if included or is_below(kustomization.path, placement.directory):
            unbuilt[kustomization.path] = included
    return unbuilt


def assumed_clusters(objects: Sequence[PlacedObject], limit: int | None) -> str:
    """Name the clusters of the objects that no Application in the repository syncs, as a noun phrase."""
    clusters = sorted({placed.cluster for placed in objects if placed.application is None})
    return (
        f"{'cluster' if len(clusters) == 1 else 'the clusters'} {join_truncated(clusters, limit)}"
        if clusters
        else ""
    )
