"""Use one revision as evidence about the roots of the other.

If a change removes an Application, nothing reads its files any more. They must not become roots, or the
report would miss that their objects are removed.
"""

from __future__ import annotations

from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.step4_sources.targets import inputs_of


def retired_roots(revision: RepositoryRevision, other: RepositoryRevision) -> set[str]:
    """Return the roots of `revision` that are not deployed, because a source deploys them in `other`."""
    deployed_by_other = _files_of_sources(revision, other) | _moved_definitions(revision, other)
    staying = other.roots | _bootstrap_files(revision, other) | broken_roots(revision)
    return (deployed_by_other & revision.roots) - revision.retired - staying


def _bootstrap_files(revision: RepositoryRevision, other: RepositoryRevision) -> set[str]:
    """Return the files of the Applications that deploy themselves in `other`.

    Someone applied such an Application by hand, so it also exists where it does not deploy itself.
    """
    identities = set()
    for application in other.applications:
        parent = application.definition.parent
        # Only the synced copy gets the destination's namespace, so the identities can differ.
        if parent and (parent.definition.path, parent.name) == (
            application.definition.path,
            application.name,
        ):
            identities.add(parent.identity)
    definitions = [each.definition for each in revision.applications if each.identity in identities]
    return {each.path for each in definitions if each.source is None}


def broken_roots(revision: RepositoryRevision) -> set[str]:
    """Return the edited roots that may define Applications, and that fail to render.

    Such a root can seem to have lost its Application, if it defines that Application itself.
    """
    files = set()
    for target in revision.targets:
        is_edited_root = not target.application and not revision.run.changed_paths.isdisjoint(target.inputs)
        if is_edited_root and revision.may_configure_argocd(target):
            error = revision.reader.output(target).error
            if error is not None and error.is_broken:
                files.add(revision.file_of(target))
    return files


def shared_roots(revision: RepositoryRevision, other: RepositoryRevision) -> set[str]:
    """Return the top-level kustomizations of `other` that an overlay includes in `revision`.

    A new overlay does not stop anyone from deploying its base, so the base stays a root.
    """
    overlays = [target for target in revision.targets if target.application is None]
    bases = inputs_of(overlays).intersection(revision.contents.kustomizations.values())
    return (bases & other.roots) - revision.roots


def _files_of_sources(revision: RepositoryRevision, other: RepositoryRevision) -> set[str]:
    applications = {application.identity for application in revision.applications}
    definition_files = {definition.path for definition in revision.definitions}
    files: set[str] = set()
    for target in other.targets:
        application = target.application
        if application is None:
            # If only one revision has the kustomization, the other one deploys its files as written.
            if other.file_of(target) in revision.roots and other.in_scope(target):
                files |= target.inputs
        elif application.cascades or application.identity in applications:
            files |= target.inputs
        else:
            # The Applications that it deployed outlive it.
            files |= target.inputs - definition_files
    return files


def _moved_definitions(revision: RepositoryRevision, other: RepositoryRevision) -> set[str]:
    """Return the files of the Applications that are in their parent's directory only in `other`."""
    applications = {application.identity for application in revision.applications}
    moved = set()
    for definition in other.definitions:
        if definition.parent is not None and definition.parent.identity in applications:
            moved.add(definition.identity)
    for definition in revision.definitions:
        if definition.parent is not None:
            moved.discard(definition.identity)
    return {each.path for each in revision.definitions if each.identity in moved and each.source is None}
