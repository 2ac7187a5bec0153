"""Decide which earlier versions of the generated files the clusters may still run.

Argo CD prunes a removed object only while its Application and its entry in the AppProject exist. Each run
therefore carries these *records* forward from earlier commits, until `--forget-removed` drops them. A file
counts the uses of that option, so that an older commit does not bring the dropped records back.

Commits are read instead of the working tree, so that an object that is generated and removed again between
two commits leaves no trace. Outside a Git repository, the files on disk stand in for the last commit.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.manifest import ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.repository import is_moved_copy, path_in_region
from charts_py.inputs import git
from charts_py.output.canonical import provenance_header
from charts_py.output.file_names import identity_of_file
from charts_py.resources.argocd.deployed import HUB, Deployed, combined
from charts_py.resources.argocd.projects import Grants
from charts_py.synth.account_history import CommittedAccount, read_account_history, read_applied_accounts
from charts_py.synth.generated_version import (
    Version,
    forgotten_on_disk,
    read_commit,
    read_disk,
    read_regions_on_disk,
)
from charts_py.synth.grant_history import GrantHistory, read_grant_history


@dataclass(frozen=True, kw_only=True)
class Committed:
    """What the clusters may run when the next commit reaches them."""

    deployed: Deployed = field(default_factory=Deployed)
    paths: Collection[str] = ()
    """The files in `generated/` of any version."""
    forgotten: int = 0
    """The count in the next commit's `FORGOTTEN_FILE`."""
    replaced: Sequence[Version] = ()
    """The versions that the next commit replaces: its parents, and its merge bases."""
    last_removed: Version | None = None
    """The parent of the last commit, with only the files that the last commit removed."""
    grants: GrantHistory = field(default_factory=GrantHistory)
    accounts: Mapping[str, Sequence[CommittedAccount]] = field(default_factory=dict)
    """The accounts that the next commit must declare or disable, by `Region.path`."""
    applied: Sequence[Version] = ()
    """The working tree's files of the regions that have a database and no Argo CD."""


@dataclass(frozen=True, kw_only=True)
class _History:
    """The versions that can have records for the next commit."""

    parents: Sequence[Version]
    """The parents of the next commit. HEAD is last, so that it wins during a merge."""
    merge_bases: Sequence[Version] = ()
    """The merge bases with the branches that Argo CD syncs, except those that are also parents."""
    grandparent: Version | None = None
    """The first parent of HEAD."""


def read_committed(root: Path, branches: Collection[str], *, forget_removed: bool = False) -> Committed:
    """Read the last commit, its parent, and its merge base with the `branches` that Argo CD syncs.

    The earlier commits matter, because reverts and merge conflicts restore an `argocd/` that lacks their
    records. With `forget_removed`, omit the records of what those branches have already removed.
    """
    root = root.absolute()
    history = _read_history(root, branches)
    if not history.parents:
        return Committed()

    counts = [parent.forgotten for parent in history.parents if parent.forgotten is not None]
    forgotten = max(counts, default=0)

    # Until `--forget-removed` is committed or discarded, its count is in the working tree.
    is_pending = bool(counts) and forgotten_on_disk(root) == forgotten + 1
    forgets = forget_removed or is_pending
    if forgets:
        forgotten += 1
        parents = [_without_records(parent) for parent in history.parents]
        history = _History(parents=parents, merge_bases=history.merge_bases)

    earlier = list(filter(None, (*history.merge_bases, history.grandparent)))
    grants = read_grant_history(history.parents, earlier, forgets=forgets)
    accounts = read_account_history(history.parents, earlier, forgets=forgets)
    return replace(_combine(history, forgotten), grants=grants, accounts=accounts)


def with_applied_accounts(
    committed: Committed, root: Path, regions: Sequence[Region], *, forget_removed: bool
) -> Committed:
    """Add the accounts of the regions that Argo CD does not sync. They have no other records."""
    paths = [
        region.path
        for region in regions
        if not region.synced_by_argocd and (region.postgresql or region.redis)
    ]
    if not paths:
        return committed

    root = root.absolute()
    history = _read_history(root, branches=())
    earlier = [history.grandparent] if history.grandparent else []
    on_disk = read_regions_on_disk(root, paths)
    applied = read_applied_accounts(on_disk, history.parents, earlier, forgets=forget_removed)
    accounts = {**committed.accounts, **{path: applied.get(path, ()) for path in paths}}
    return replace(committed, accounts=accounts, applied=[on_disk])


def forgotten_text(committed: Committed) -> bytes:
    """Return the content of `FORGOTTEN_FILE`."""
    description = "How often `novacron synth --forget-removed` has run:"
    return f"# {provenance_header('fleet/')}\n# {description}\n{committed.forgotten}\n".encode()


def _read_history(root: Path, branches: Collection[str]) -> _History:
    try:
        parents = git.existing_commits(root, ["HEAD", "MERGE_HEAD"])
    except UserError:  # Git cannot read a repository here.
        return _History(parents=[read_disk(root)])
    if not parents:
        return _History(parents=[])

    merge_bases = sorted(set(_merge_bases(root, branches)).difference(parents))
    grandparents = git.existing_commits(root, ["HEAD^"])
    return _History(
        parents=[read_commit(root, commit) for commit in reversed(parents)],
        merge_bases=[read_commit(root, commit) for commit in merge_bases],
        grandparent=read_commit(root, grandparents[0]) if grandparents else None,
    )


def _merge_bases(root: Path, branches: Collection[str]) -> Iterator[str]:
    """Yield the merge base of HEAD with each branch that this clone has, preferring the remote branch."""
    for branch in sorted(branches):
        if base := git.newest_merged_commit(root, git.merged_refs(root, branch)):
            yield base


def _combine(history: _History, forgotten: int) -> Committed:
    replaced = [*history.merge_bases, *history.parents]

    # What version 3.1.0 has removed is not added, so that the upgrade deletes nothing.
    if not all(parent.records_removals for parent in history.parents):
        history = _History(parents=history.parents)

    versions = [*_earlier_versions(history, forgotten), *history.parents]
    paths: set[str] = set()
    for version in versions:
        paths.update(version.paths)

    return Committed(
        deployed=combined(version.deployed for version in versions),
        paths=paths,
        forgotten=forgotten,
        replaced=replaced,
        last_removed=_removed_by_head(history),
    )


def _earlier_versions(history: _History, forgotten: int) -> Iterator[Version]:
    """Yield the versions before the parents, without the records that were forgotten since."""
    for version in (*history.merge_bases, history.grandparent):
        if version is None or not version.records_removals:
            continue
        if version.forgotten == forgotten:
            yield version
        else:
            yield _without_records(version)


def _removed_by_head(history: _History) -> Version | None:
    if history.grandparent is None:
        return None
    head = history.parents[-1]
    return replace(history.grandparent, paths=set(history.grandparent.paths).difference(head.paths))


def _without_records(version: Version) -> Version:
    """Return only the Applications and grants that the version's own objects need.

    An object that the next commit removes is among them, so Argo CD can still prune it.
    """
    deployed = version.deployed
    unsynced = _unsynced_directories(version)
    paths = [
        path for path in version.paths if not is_moved_copy(path) or deployed.directory_of(path) in unsynced
    ]
    objects = _objects_by_directory(deployed, paths)

    applications = {}
    for directory in objects:
        applications[directory] = replace(deployed.applications[directory], handovers=frozenset())

    projects = _needed_projects(deployed, objects)
    for directory in sorted(unsynced):
        application = applications[directory] = deployed.applications[directory]
        key = application.instance, application.project
        projects[key] = deployed.grants(*key)

    needed = Deployed(
        applications=applications,
        add_ons={name: add_on for name, add_on in deployed.add_ons.items() if not add_on.is_emptied},
        projects=projects,
    )
    return replace(version, deployed=needed, paths=paths)


def _unsynced_directories(version: Version) -> set[str]:
    """Return the directories that keep their records, because an override has kept commits from a cluster."""
    deployed = version.deployed
    behind = {name for name, each in deployed.applications.items() if each.override or each.held_by}
    if not behind:
        return set()

    objects = _objects_by_directory(deployed, version.paths)
    maybe_not_adopted = set()
    for directory in behind:
        for identity in objects.get(directory, ()):
            maybe_not_adopted.add((deployed.applications[directory].cluster, identity))

    # The previous owner of a moved object would prune it without its copy.
    previous_owners = set()
    for directory, moved in _objects_by_directory(deployed, filter(is_moved_copy, version.paths)).items():
        cluster = deployed.applications[directory].cluster
        if any((cluster, identity) in maybe_not_adopted for identity in moved):
            previous_owners.add(directory)
    return behind | previous_owners


def _objects_by_directory(deployed: Deployed, paths: Iterable[str]) -> dict[str, list[ObjectId]]:
    """Return the objects of these files, by the directory of the Application that syncs them."""
    objects: dict[str, list[ObjectId]] = {}
    for path in paths:
        directory = deployed.directory_of(path)
        identity = identity_of_file(path)
        if directory is not None and identity is not None:
            objects.setdefault(directory, []).append(identity)
    return objects


def _needed_projects(deployed: Deployed, objects: dict[str, list[ObjectId]]) -> dict[tuple[str, str], Grants]:
    """Return the part of `Deployed.projects` that these objects and the rollouts need."""
    projects: dict[tuple[str, str], Grants] = {}
    for directory, identities in objects.items():
        application = deployed.applications[directory]
        key = application.instance, application.project
        needed = Grants.of_objects(application.destination, identities)
        needed |= Grants(delete_hook_clusters=frozenset({application.destination}))
        projects[key] = projects.get(key, Grants()) | (needed & deployed.grants(*key))

    # Argo CD cannot delete a rollout without its project.
    for directory, application in deployed.applications.items():
        layer = path_in_region(directory)
        if application.rollout_wave is not None or names.is_chart_layer(layer):
            projects[HUB, names.rollout_project(layer.partition("/")[0])] = Grants()
    return projects
