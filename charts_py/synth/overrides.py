"""Validate the commit of each override, and read what its Application needs to sync that commit.

The manifests come from the override's commit, but the Application and its AppProject come from this run.
They therefore get the grants and sync settings that the commit's objects need. A commit is refused if one of
its objects has since moved between layers. Argo CD reads `Prune=confirm` from the live object, so a volume
that a later commit created waits for the usual confirmation. `--forget-removed` keeps the records of
overridden and held regions.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, text
from charts_py.contract.deletion_protection import lacks_prune_option
from charts_py.contract.finding import Finding, synth_warning
from charts_py.contract.manifest import ObjectId
from charts_py.contract.repository import is_moved_copy
from charts_py.contract.supported_versions import is_unsupported, is_unsupported_image, unsupported_message
from charts_py.fleet.check import FleetSource
from charts_py.fleet.override_files import override_problem
from charts_py.fleet.problem import FleetError
from charts_py.inputs import git
from charts_py.output.file_names import identity_of_file
from charts_py.resources.argocd.deployed import Deployed
from charts_py.resources.argocd.layers import PinnedContent, RegionLayer
from charts_py.resources.team_images import container_images
from charts_py.synth.generated_version import Version, read_commit
from charts_py.validation.checks.synced_objects import undeclared_message

_RUNTIME_WORKLOADS: Final = frozenset(
    [names.API, names.CONSENSUS, names.CONSENSUS_BACKUP, names.DWCP, names.DWCP_STORE, names.OPERATOR]
)


class OverrideError(FleetError):
    """An override of one environment is invalid."""

    def __init__(self, environment: str, problem: Finding) -> None:
        super().__init__([problem])
        self.environment = environment


def commit_problem(root: Path, revision: str, directory: str, commit: str) -> str | None:
    """Return why an Application cannot sync `directory` at `commit`, or None if it can.

    `revision` is the value of `argocd.revision`. `directory` is relative to the fleet's `root`.
    """
    return _history_problem(root, revision, commit) or _directory_problem(root, directory, commit)


def _directory_problem(root: Path, directory: str, commit: str) -> str | None:
    version = read_commit(root.absolute(), commit)
    paths = _paths_below(directory, version)
    if not paths:
        return f"commit {commit} has no directory {directory}; choose a commit that deploys this layer there"
    if old := next(_unsupported_releases(version, paths), None):
        return f"at commit {commit}, {unsupported_message(old)}; choose a newer commit"
    return None


def _paths_below(directory: str, version: Version) -> list[str]:
    prefix = f"{directory}/"
    return sorted(path for path in version.paths if path.startswith(prefix))


def _unsupported_releases(version: Version, paths: Sequence[str]) -> Iterator[str]:
    """Yield each unsupported image or version that NovaCron's own workloads in these files would run."""
    workloads = []
    for path in paths:
        identity = identity_of_file(path)
        if identity is not None and identity.name in _RUNTIME_WORKLOADS:
            workloads.append(path)

    for _, manifest in version.objects(workloads):
        yield from filter(is_unsupported_image, container_images(manifest))
        own_labels = mapping(manifest, "metadata", "labels")
        # The tag can be a commit or a build number, but the label is always the region's version.
        release = text(own_labels, labels.VERSION)
        if own_labels.get(labels.MANAGED_BY_KEY) == labels.MANAGED_BY and is_unsupported(release):
            yield f"version {release}"


def _history_problem(root: Path, revision: str, commit: str) -> str | None:
    if git.find_git_root(root) is None:
        return f"cannot read commit {commit}, because the fleet is not in a Git repository; use a clone"

    if not git.existing_commits(root, [commit]):
        advice = git.shallow_advice(root) or "run `git fetch`, or correct the hash"
        return f"unknown commit {commit}; {advice}"

    branches = git.merged_refs(root, revision)
    if not branches:
        return f"cannot check that commit {commit} is merged, because this clone lacks {revision}; fetch it"
    if not any(_contains(root, branch, commit) for branch in branches):
        if unshallow := git.shallow_advice(root):
            return f"cannot check that commit {commit} is merged into {revision}; {unshallow}"
        advice = "merge it, run `git fetch --all`, and use the hash that it has there"
        return f"commit {commit} is not merged into {revision}; {advice}"
    return None


def _contains(root: Path, ref: str, commit: str) -> bool:
    return git.run_git(root, "merge-base", "--is-ancestor", "--", commit, ref).returncode == 0


def _has_history(root: Path, revision: str) -> bool:
    if git.find_git_root(root) is None or git.shallow_advice(root):
        return False
    return bool(git.merged_refs(root, revision))


class Overrides:
    """The overrides of a fleet. Each method raises OverrideError for an invalid one."""

    def __init__(self, root: Path, sources: Sequence[FleetSource], deployed: Deployed) -> None:
        self._root = root.absolute()
        self._sources = {source.environment.name: source for source in sources}
        self._deployed = deployed
        self.warnings: set[Finding] = set()

    def refuse_missing_layers(self, environment: str, layers: Sequence[RegionLayer]) -> None:
        """Check that each override of the environment refers to one of its `layers`."""
        for name, settings in self._sources[environment].environment.argocd.layers.items():
            for region in settings.overrides:
                known = sorted(layer.name for layer in layers if layer.region.name == region)
                if name not in known:
                    choices = ", ".join(known) or "none"
                    message = f"{region} has no layer {name}; remove the override, or use one of: {choices}"
                    raise OverrideError(environment, self._problem(environment, name, region, message))

    def with_pinned_content(self, layers: Sequence[RegionLayer]) -> list[RegionLayer]:
        """Return the layers of the whole fleet, each with the content of its override's commit."""
        result = []
        for layer in layers:
            if layer.override is None:
                result.append(layer)
            else:
                result.append(replace(layer, pinned=self._read(layer, layer.override)))

        for layer in result:
            if conflict := next(_shared_objects(layer, result), None):
                raise self._error(layer, conflict)
        return result

    def _read(self, layer: RegionLayer, commit: str) -> PinnedContent:
        revision = self._sources[layer.region.environment].environment.argocd.revision
        committed = self._deployed.applications.get(layer.directory)
        is_committed = committed is not None and committed.override == commit
        if is_committed and git.find_git_root(self._root) and _contains(self._root, "HEAD", commit):
            # The remote branches of a fork can be older than this override. The diff checks new overrides.
            problem = _directory_problem(self._root, layer.directory, commit)
        else:
            problem = commit_problem(self._root, revision, layer.directory, commit)

        if problem:
            error = self._error(layer, problem)
            if committed is None or not is_committed or _has_history(self._root, revision):
                raise error
            # A shallow CI checkout must not fail every team's pull requests. The run that generated the
            # committed Application has validated the commit, and its grants are carried forward.
            warning = synth_warning(f"an override was not validated: {problem}")
            self.warnings.add(replace(warning, cause=error.problems[0].cause))
            return PinnedContent(application=committed.definition)

        version = read_commit(self._root, commit)
        content = _content(layer, version)
        if problem := next(_unsafe_objects(layer, content, version), None):
            raise self._error(layer, problem)
        return content

    def _error(self, layer: RegionLayer, message: str) -> OverrideError:
        environment = layer.region.environment
        return OverrideError(environment, self._problem(environment, layer.name, layer.region.name, message))

    def _problem(self, environment: str, layer: str, region: str, message: str) -> Finding:
        return override_problem(self._sources[environment], layer, region, message)


def _content(layer: RegionLayer, version: Version) -> PinnedContent:
    objects: dict[ObjectId, str] = {}
    released = set()
    for path in _paths_below(layer.directory, version):
        identity = identity_of_file(path)
        if identity is None:
            continue
        if is_moved_copy(path):
            released.add(identity)
        else:
            objects[identity] = path

    deployed = version.deployed.applications.get(layer.directory)
    application = deployed.definition if deployed else None
    return PinnedContent(objects=objects, released=released, application=application)


def _unsafe_objects(layer: RegionLayer, content: PinnedContent, version: Version) -> Iterator[str]:
    """Yield a message for each object that the commit must not restore or prune."""
    restored = sorted(content.objects.keys() - layer.objects)
    for identity in restored:
        if message := undeclared_message(layer, identity):
            yield f"this commit has {identity}, but {message}"

    for name, manifest in version.objects([content.objects[identity] for identity in restored]):
        if lacks_prune_option(manifest):
            yield (
                f"this commit has {name} without the sync option Prune=confirm, so removing the override "
                "would delete its data without confirmation; choose a newer commit"
            )

    # Git does not show whether the next owner has adopted a released object yet.
    for identity in sorted(set(layer.released).difference(content.released)):
        yield _moved(identity, f"has moved out of {layer.name} since this commit")

    pruned = set(layer.objects).difference(content.objects)
    for path in sorted(version.paths) if pruned else ():
        owner = version.deployed.application_of(path)
        if owner is None or owner.cluster != layer.cluster or is_moved_copy(path):
            continue
        moved = identity_of_file(path)
        if moved is not None and moved in pruned:
            yield _moved(moved, f"has moved to {layer.name} since this commit")


def _shared_objects(layer: RegionLayer, layers: Sequence[RegionLayer]) -> Iterator[str]:
    """Yield a message for each object that the override restores although another Application syncs it."""
    restored = layer.pinned.objects.keys() - layer.objects
    if not restored:
        return
    for other in layers:
        if other is not layer and other.cluster == layer.cluster:
            for identity in sorted(restored & {*other.objects, *other.pinned.objects}):
                yield _moved(identity, f"now belongs to {other.directory}")


def _moved(identity: ObjectId, change: str) -> str:
    return (
        f"{identity} {change}, so the override could delete or overwrite it; choose a commit after the move, "
        "such as a merged revert of the bad change, or move the object after you remove the override"
    )
