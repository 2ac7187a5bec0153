"""Read the teams' access grants from earlier versions of the generated files."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.finding import Finding, synth_warning
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest
from charts_py.generated_files import access_grants
from charts_py.generated_files.access_grants import Grant, Owner, State
from charts_py.inputs.documents import parse_objects
from charts_py.inputs.git import existing_commits, find_git_root
from charts_py.output.ownership import identifies_itself
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.synth.generated_version import Version, read_commit


@dataclass(frozen=True, kw_only=True)
class GrantFile:
    manifest: Manifest
    content: bytes


@dataclass(frozen=True, kw_only=True)
class CommittedGrant:
    grant: Grant
    owner: Owner
    state: State
    files: Sequence[GrantFile] = ()


@dataclass(frozen=True, kw_only=True)
class GrantHistory:
    """The grants before the next commit. The mappings are keyed by `Region.path`."""

    in_parents: Mapping[str, Sequence[CommittedGrant]] = field(default_factory=dict)
    in_earlier: Mapping[str, Sequence[CommittedGrant]] = field(default_factory=dict)
    """A revert or a merge conflict can have dropped these without a record."""
    pinned: Collection[Owner] = ()
    """The layers that an override has kept commits from."""
    forgets: bool = False
    """Whether the next commit is the result of `--forget-removed`."""


def read_grant_history(
    parents: Sequence[Version], earlier: Sequence[Version], *, forgets: bool
) -> GrantHistory:
    # A version from before the last `--forget-removed` has grants that were revoked by it.
    count = max(parent.forgotten or 0 for parent in parents)

    in_parents: list[CommittedGrant] = []
    for version in parents:
        if (version.forgotten or 0) == count:
            in_parents += _read_grants(version)

    in_earlier: list[CommittedGrant] = []
    for version in earlier:
        if version.forgotten == count:
            # 3.6.0 wrote no record, and revoked a grant with its removal. An upgrade must not restore that.
            in_earlier += [each for each in _read_grants(version) if each.owner.record_path in version.paths]

    pinned = set()
    for version in (*parents, *earlier):
        for directory, application in version.deployed.applications.items():
            if application.override or application.held_by:
                pinned.add(Owner.of_application(directory))

    return GrantHistory(
        in_parents=group_by(in_parents, lambda each: each.owner.region),
        in_earlier=group_by(in_earlier, lambda each: each.owner.region),
        pinned=pinned,
        forgets=forgets,
    )


def missing_access_warnings(
    root: Path, layers: Sequence[RegionLayer], objects: Mapping[str, Sequence[Manifest]]
) -> Iterator[Finding]:
    """Yield a warning for each override that needs a grant that is not among its region's `objects`."""
    for layer in layers:
        if layer.override is None or not names.is_chart_layer(layer.name) or not layer.region.runtime:
            continue
        if find_git_root(root) is None or not existing_commits(root, [layer.override]):
            continue  # `Overrides` has warned that it cannot read the commit.

        owner = Owner(layer.region.path, layer.name)
        version = read_commit(root.absolute(), layer.override)
        files = _read_files(version, f"{owner.directory}/").get(owner, {})
        needed = access_grants.declared_grants(owner, files)
        if missing := needed - access_grants.grants_in(objects[owner.region]):
            problem = access_grants.MISSING_ACCESS.format(layer=owner.layer)
            grants = access_grants.listed(missing)
            yield synth_warning(f"in {owner.region}, {problem}: {grants}", access_grants.RESTORE_ADVICE)


def _read_files(version: Version, prefix: str = "") -> dict[Owner, dict[str, bytes]]:
    owners = {}
    for path in version.paths:
        if path.startswith(prefix) and (owner := access_grants.owner_of(path)):
            owners[path] = owner
    if not owners:
        return {}

    paths = sorted(path for path in owners if path.endswith((".yaml", owners[path].record_path)))
    files: dict[Owner, dict[str, bytes]] = {}
    for path, content in zip(paths, version.read(paths), strict=True):
        if content is not None:
            files.setdefault(owners[path], {})[path] = content
    return files


def _read_grants(version: Version) -> Iterator[CommittedGrant]:
    for owner, contents in _read_files(version).items():
        states = access_grants.parse_record(contents.pop(owner.record_path, None))
        for grant, state in states.items():
            if state is State.REVOKED:
                yield CommittedGrant(grant=grant, owner=owner, state=state)

        files = []
        for path, content in contents.items():
            if identifies_itself(path, content):
                manifests = (parse_objects(content) or {}).values()
                files += [GrantFile(manifest=manifest, content=content) for manifest in manifests]

        by_grant = group_by(files, lambda file: access_grants.grant_of(file.manifest))
        for grant in sorted(access_grants.grants_in(file.manifest for file in files)):
            state = states.get(grant, State.DECLARED)
            yield CommittedGrant(grant=grant, owner=owner, state=state, files=by_grant[grant])
