"""Collect what the clusters may still run, and apply the history's policy for objects. See `history.py`.

Argo CD prunes a removed object only while its Application and its entry in the AppProject exist, so these are
the object's records.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import ObjectId
from charts_py.contract.repository import is_moved_copy, path_in_region
from charts_py.contract.settings.environment import Environment
from charts_py.output.canonical import provenance_header
from charts_py.output.file_names import identity_of_file
from charts_py.resources.argocd.deployed import HUB, Deployed, combined
from charts_py.resources.argocd.projects import Grants
from charts_py.synth.account_history import CommittedAccount, applied_accounts, synced_accounts
from charts_py.synth.generated_version import Version, read_regions_on_disk
from charts_py.synth.grant_history import CommittedGrant, read_grants
from charts_py.synth.history import History, read_history


@dataclass(frozen=True, kw_only=True)
class Committed:
    """What the clusters may run when the next commit reaches them. Mappings are keyed by `Region.path`."""

    history: History = field(default_factory=History)
    deployed: Deployed = field(default_factory=Deployed)
    paths: Collection[str] = ()
    """The files in `generated/` of any version."""
    forgotten: int = 0
    """The count in the next commit's `FORGOTTEN_FILE`."""
    replaced: Sequence[Version] = ()
    """The versions that the next commit replaces: its parents, and its merge bases."""
    last_removed: Version | None = None
    """The parent of the last commit, with only the files that the last commit removed."""
    grants: Mapping[str, Sequence[CommittedGrant]] = field(default_factory=dict)
    accounts: Mapping[str, Sequence[CommittedAccount]] = field(default_factory=dict)
    """The accounts that the next commit must declare or disable."""
    applied: Sequence[Version] = ()
    """The working tree's files of the regions that have a database and no Argo CD."""
    applied_commits: Sequence[Version] = ()
    """The parents of the next commit, if there are such regions."""


def read_committed(root: Path, environments: Sequence[Environment], *, forget_removed: bool) -> Committed:
    """With `forget_removed`, omit the records of what the branches that Argo CD syncs have removed."""
    branches = {each.argocd.revision for each in environments if each.argocd.mode != "none"}
    regions = [region for each in environments for region in each.regions]
    applied = [each.path for each in regions if not each.synced_by_argocd and (each.postgresql or each.redis)]
    if not branches and not applied:
        return Committed()

    root = root.absolute()
    history = read_history(root, branches, forget_removed=forget_removed)
    committed = _synced(history) if branches else Committed()
    if not applied:
        return committed

    # The regions that Argo CD does not sync have no other records than their accounts.
    on_disk = read_regions_on_disk(root, applied)
    accounts = applied_accounts(history, on_disk, forgets=forget_removed)
    by_region = {path: [each for each in accounts if each.region == path] for path in applied}
    committed = replace(committed, applied=[on_disk], applied_commits=history.parents)
    return replace(committed, accounts={**committed.accounts, **by_region})


def forgotten_text(committed: Committed) -> bytes:
    """Return the content of `FORGOTTEN_FILE`."""
    description = "How often `novacron synth --forget-removed` has run:"
    return f"# {provenance_header('fleet/')}\n# {description}\n{committed.forgotten}\n".encode()


def _synced(history: History) -> Committed:
    forgotten = history.count + history.forgets
    parents = [_without_records(each) if history.forgets else each for each in history.parents]

    # What version 3.1.0 has removed is not added, so that the upgrade deletes nothing.
    looks_back = all(parent.records_removals for parent in parents)
    versions = []
    for source in history.sources():
        version = source.version
        if looks_back and not source.is_parent and version.records_removals:
            versions.append(version if version.forgotten == forgotten else _without_records(version))
    versions += parents

    last_removed = None
    if looks_back and history.grandparent and not history.forgets:
        removed = set(history.grandparent.paths).difference(parents[-1].paths)
        last_removed = replace(history.grandparent, paths=removed)

    return Committed(
        history=history,
        deployed=combined(version.deployed for version in versions),
        paths={path for version in versions for path in version.paths},
        forgotten=forgotten,
        replaced=[*history.merge_bases, *parents],
        last_removed=last_removed,
        grants=group_by(read_grants(history), lambda each: each.region),
        accounts=group_by(synced_accounts(history), lambda each: each.region),
    )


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

    # Only the project records the kinds and namespaces of the add-ons' charts.
    for add_on in deployed.add_ons.values():
        key = add_on.instance, add_on.project
        if key in deployed.projects:
            projects[key] = deployed.projects[key]

    add_ons = {}
    for name, add_on in deployed.add_ons.items():
        if not add_on.is_emptied:
            add_ons[name] = replace(add_on, handovers=frozenset())

    definitions = [each.definition.manifest for each in add_ons.values() if each.definition]
    used = {text(each, "spec", "source", "repoURL") for each in definitions}
    needed = Deployed(
        applications=applications,
        add_ons=add_ons,
        projects=projects,
        chart_repositories=deployed.chart_repositories & used,
    )
    return replace(version, deployed=needed, paths=paths)


def _unsynced_directories(version: Version) -> set[str]:
    """Return the directories that keep their records, because an override has kept commits from a cluster."""
    deployed = version.deployed
    if not deployed.pinned:
        return set()

    objects = _objects_by_directory(deployed, version.paths)
    maybe_not_adopted = set()
    for directory in deployed.pinned:
        for identity in objects.get(directory, ()):
            maybe_not_adopted.add((deployed.applications[directory].cluster, identity))

    # The previous owner of a moved object would prune it without its copy.
    previous_owners = set()
    for directory, moved in _objects_by_directory(deployed, filter(is_moved_copy, version.paths)).items():
        cluster = deployed.applications[directory].cluster
        if any((cluster, identity) in maybe_not_adopted for identity in moved):
            previous_owners.add(directory)
    return previous_owners | deployed.pinned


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
