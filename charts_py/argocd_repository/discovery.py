"""Run steps 1 to 4: find everything that a repository deploys, including the Applications of Applications."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence, Set
from contextlib import ExitStack, contextmanager
from typing import Final

from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.settings import Settings
from charts_py.argocd_repository.step1_git_tree.contents import Contents
from charts_py.argocd_repository.step1_git_tree.search import search, search_differences
from charts_py.argocd_repository.step1_git_tree.snapshot import Snapshot
from charts_py.argocd_repository.step2_roots.both_revisions import broken_roots, retired_roots, shared_roots
from charts_py.argocd_repository.step2_roots.roots import disabled_definitions, find_roots
from charts_py.argocd_repository.step3_applications.applications import Definition
from charts_py.argocd_repository.step3_applications.expansion import configures_argocd, expand_definitions
from charts_py.argocd_repository.step3_applications.repository_urls import identify_repository
from charts_py.argocd_repository.step4_sources.targets import Run, SourceObject, Target, inputs_of
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.renderers.cache import Cache

_MAX_ROUNDS: Final = 20
"""Each round finds one more level of Applications. A chart can define new ones without end."""

_Definitions = dict[Hashable, Definition]
"""The definitions that one round finds, by their signatures."""


@contextmanager
def read_revisions(
    snapshots: Sequence[Snapshot],
    settings: Settings,
    *,
    cache: Cache,
    kubernetes: str = Region.kubernetes,
    changed_paths: Collection[str] = (),
    masks_random_values: bool = True,
) -> Iterator[list[RepositoryRevision]]:
    """Read one version of a repository, or two that differ in `changed_paths`.

    Raises:
        UserError: The Applications are nested too deeply.
    """
    run = Run(
        cache=cache,
        kubernetes=kubernetes,
        directories=snapshots[0].directories | snapshots[-1].directories,
        masks_random_values=masks_random_values,
        changed_paths=frozenset(changed_paths),
        has_same_files=snapshots[0].paths == snapshots[-1].paths,
    )
    with ExitStack() as cleanup:
        revisions = []
        for contents in _read_trees(snapshots, settings, run.changed_paths):
            revision = RepositoryRevision(contents, cleanup, run)
            revision.retired = disabled_definitions(contents)
            _discover(revision)
            revisions.append(revision)
        if len(revisions) == 2:
            _align_roots(*revisions)
        yield revisions


def _read_trees(
    snapshots: Sequence[Snapshot], settings: Settings, changed_paths: Set[str]
) -> Iterator[Contents]:
    *bases, latest = snapshots
    matches = search(latest)
    for base in bases:
        yield Contents(base, settings, search_differences(base, matches, changed_paths))
    yield Contents(latest, settings, matches)


def _discover(revision: RepositoryRevision) -> None:
    """Follow the Applications until the objects that they deploy define no others."""
    written = set(revision.contents.manifest_paths) - revision.retired
    definitions = _by_signature(_written_definitions(revision, written))
    earlier_rounds: list[_Definitions] = []
    former_roots: set[str] = set()
    pinned_roots: set[str] = set()
    revision.roots = set()

    for _ in range(_MAX_ROUNDS):
        _expand_applications(revision, list(definitions.values()))
        root_targets = _find_targets(revision, pinned_roots)
        root_files = revision.loose_paths() | (pinned_roots & written)
        roots = root_files.union(map(revision.file_of, root_targets))

        # A root can define an Application that reads the root's files without deploying itself.
        # It would come and go in turns, so a root that returns once stays.
        pinned_roots |= roots & former_roots
        former_roots |= revision.roots - roots
        revision.roots = roots

        earlier_rounds.append(definitions)
        definitions = _by_signature(
            [*_written_definitions(revision, root_files), *_deployed_definitions(revision)]
        )
        if _is_settled(definitions, earlier_rounds):
            return

    raise UserError(
        f"the Applications are nested more than {_MAX_ROUNDS // 2} levels deep; check for a chart whose "
        "Applications render that chart again"
    )


def _is_settled(definitions: _Definitions, earlier_rounds: Sequence[_Definitions]) -> bool:
    """Return whether another round would find nothing new.

    If Applications deploy each other, the rounds form a cycle in which only their ancestors differ.
    """
    documents = {definition.document for definition in definitions.values()}
    for earlier in reversed(earlier_rounds):
        if documents != {definition.document for definition in earlier.values()}:
            return False
        if definitions.keys() == earlier.keys():
            return True
    return False


def _expand_applications(revision: RepositoryRevision, definitions: list[Definition]) -> None:
    revision.definitions = definitions
    revision.local_repository = identify_repository(
        definitions, revision.remote_urls, revision.run.directories
    )
    revision.expanded = expand_definitions(definitions, revision.contents, revision.local_repository)


def _find_targets(revision: RepositoryRevision, pinned_roots: Set[str]) -> list[Target]:
    """Set the targets of a revision, and return those that are roots."""
    synced: list[Target] = []
    for application in revision.applications:
        synced += revision.reader.of_application(application)
    roots = find_roots(revision, synced, pinned_roots)

    revision.targets = synced + roots.targets
    revision.claimed = inputs_of(synced) | roots.included
    return roots.targets


def _written_definitions(revision: RepositoryRevision, paths: Iterable[str]) -> Iterator[Definition]:
    for path, document in _written_objects(revision.contents, paths):
        if configures_argocd(document.manifest):
            yield Definition(path=path, document=document, in_scope=revision.contents.in_scope(path))


def _deployed_definitions(revision: RepositoryRevision) -> Iterator[Definition]:
    targets = list(filter(revision.may_configure_argocd, revision.targets))
    revision.reader.load(targets)
    for target in targets:
        yield from _definitions_in(revision, target)


def _definitions_in(revision: RepositoryRevision, target: Target) -> Iterator[Definition]:
    output = revision.reader.output(target)
    objects: Iterable[SourceObject] = output.objects
    if output.error is not None:
        # If a kustomization cannot be built, its resources are the best evidence of its Applications.
        paths: Set[str] = target.inputs
        if target.application is None:
            # The files that an Application renders are known better, such as with their namespace.
            synced = [each for each in revision.targets if each.application and each.inputs & paths]
            paths -= inputs_of(each for each in synced if revision.reader.output(each).error is None)
        objects = _written_objects(revision.contents, paths)

    is_target_in_scope = revision.in_scope(target)
    for path, document in objects:
        if not configures_argocd(document.manifest):
            continue
        is_written = document.written is not None
        yield Definition(
            path=path or revision.file_of(target),
            document=document,
            parent=target.application,
            source=target.owner,
            in_scope=is_target_in_scope or (is_written and revision.contents.in_scope(path)),
            inputs=frozenset() if is_written else target.inputs,
        )


def _written_objects(contents: Contents, paths: Iterable[str]) -> Iterator[SourceObject]:
    for path in sorted(filter(contents.is_plain_file, contents.argocd_files.intersection(paths))):
        for document in contents.file(path).documents:
            if not document.is_template:
                yield SourceObject(path, document)


def _by_signature(definitions: Iterable[Definition]) -> _Definitions:
    """Index the definitions by what identifies them between the rounds."""
    index: _Definitions = {}
    for definition in definitions:
        parent = definition.parent.identity if definition.parent else None
        # A set does not grow when an Application that deploys itself becomes its own ancestor again.
        ancestors = frozenset((each.definition.document, each.name) for each in definition.ancestors)
        index[definition.path, definition.document, definition.installation, parent, ancestors] = definition
    return index


def _align_roots(before: RepositoryRevision, after: RepositoryRevision) -> None:
    while retired_roots(before, after) or retired_roots(after, before):
        _retire_roots(before, after)
        _retire_roots(after, before)

    for revision, other in ((before, after), (after, before)):
        revision.shared_roots = shared_roots(revision, other)
        if revision.shared_roots:
            _discover(revision)


def _retire_roots(revision: RepositoryRevision, other: RepositoryRevision) -> None:
    retired = retired_roots(revision, other)
    while retired:
        former_roots = revision.roots
        revision.retired |= retired
        _discover(revision)
        # The files that only a retired root deployed are not deployed either.
        retired = revision.roots - former_roots - other.roots - revision.retired - broken_roots(revision)
