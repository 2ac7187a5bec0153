"""Report whether a change keeps or revokes a team's access, and whether an override leaves it missing."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from enum import Enum
from functools import cache, partial
from pathlib import Path
from typing import Final, NamedTuple

from charts_py.contract import names
from charts_py.contract.accessors import value_at
from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.repository import GENERATED
from charts_py.contract.risks import RiskRule
from charts_py.generated_files import access_grants
from charts_py.generated_files.access_grants import Grant, Owner, State
from charts_py.generated_files.destinations import Destinations
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.inputs.documents import parse_objects
from charts_py.inputs.git import git_paths, read_at_commit
from charts_py.review.model import ManifestLookup
lazy from charts_py.resources.credentials import redis

_MAX_REGIONS: Final = 3
_ACCOUNT_FILE: Final = re.compile(
    rf"{GENERATED}/([^/]+/[^/]+)/({names.APP_PART}/[^/]+)/(?:DatabaseRole|ExternalSecret)\.[^/]+\.yaml"
)
_REVOKE: Final = (
    "to revoke one now, add its name to patches in the fleet file, with the value {$patch: delete}"
)


class _Outcome(Enum):
    KEPT = Finding(
        RiskRule.ACCESS_KEPT,
        "{layer} no longer declares this access, which is kept for earlier releases until you run novacron "
        "synth --forget-removed",
        _REVOKE,
    )
    UNDECLARED = Finding(
        RiskRule.ACCESS_KEPT,
        "{layer} gains access that it does not declare, because an earlier commit had it",
        _REVOKE,
    )
    DELAYED = Finding(
        RiskRule.ACCESS_KEPT,
        "{layer} has access that is revoked in Git, because core is overridden or held",
        "remove the override of core, or set it to a commit that has the revocation",
    )
    REVOKED = Finding(
        RiskRule.ACCESS_REVOKED,
        "this access of {layer} is revoked when core syncs, and a rollback of {layer} does not restore it",
        "make sure that no region runs a release that should still have it",
    )
    DISABLED = Finding(
        RiskRule.ACCESS_REVOKED,
        "these accounts of {layer} lose their logins when you apply the manifests",
        "make sure that no workload still needs them",
    )
    MISSING = Finding(RiskRule.ACCESS_MISSING, access_grants.MISSING_ACCESS, access_grants.RESTORE_ADVICE)
    WITHHELD = Finding(
        RiskRule.ACCESS_MISSING,
        "the new release of {layer} needs access that the region does not get, because core is overridden or "
        "held",
        "remove the override of core first, or hold this layer there with novacron override --current",
    )


class _Change(NamedTuple):
    outcome: _Outcome
    owner: Owner
    grant: Grant


class Manifests(NamedTuple):
    """The changed files, and all objects after the change."""

    files: Sequence[ChangedFile]
    lookup: ManifestLookup


def access_risks(
    root: Path, destinations: Destinations, *, in_git: Manifests, synced: Manifests
) -> Iterator[Finding]:
    """Yield the risks of each environment. `synced` differs from `in_git` in overridden and held layers."""
    changes = [
        *_newly_kept(in_git.files),
        *_revocations(destinations, in_git, synced),
        *_disabled_without_argocd(destinations, in_git.files),
        *_missing_for_overrides(root, destinations, synced.lookup),
        *_withheld_by_core(destinations, in_git.files, synced.lookup),
    ]
    for environment, group in group_by(changes, lambda change: change.owner.environment).items():
        yield from (risk.in_file(f"fleet/{environment}.yaml") for risk in _risks(group))


def _newly_kept(files: Sequence[ChangedFile]) -> Iterator[_Change]:
    for owner, own_files in _by_owner(files).items():
        added = _difference(own_files).added
        for file in own_files:
            if file.path != owner.record_path:
                continue
            before = access_grants.parse_record(file.old)
            for grant, state in access_grants.parse_record(file.new).items():
                if state is State.KEPT and before.get(grant) is not State.KEPT:
                    yield _Change(_Outcome.UNDECLARED if grant in added else _Outcome.KEPT, owner, grant)


def _revocations(destinations: Destinations, in_git: Manifests, synced: Manifests) -> Iterator[_Change]:
    desired = cache(partial(_in_force, in_git.lookup))
    actual = cache(partial(_in_force, synced.lookup))
    git_files, synced_files = _by_owner(in_git.files), _by_owner(synced.files)

    for owner in sorted({*git_files, *synced_files}):
        if destinations.after.deployed.application_of(owner.record_path) is None:
            continue  # Nothing is pruned, and `access-left` reports that.
        applied = _difference(synced_files.get(owner, ()))
        for grant in applied.removed:
            if grant not in actual(owner.region):
                yield _Change(_Outcome.REVOKED, owner, grant)
        for grant in _difference(git_files.get(owner, ())).removed | applied.added:
            if grant in actual(owner.region) and grant not in desired(owner.region):
                yield _Change(_Outcome.DELAYED, owner, grant)


def _disabled_without_argocd(destinations: Destinations, files: Sequence[ChangedFile]) -> Iterator[_Change]:
    """Nothing prunes these accounts, so their manifests stay in a disabled form."""
    for file in files:
        chart = _ACCOUNT_FILE.fullmatch(file.path)
        if not (chart and file.old and file.new) or destinations.after.deployed.application_of(file.path):
            continue
        for grant in _logins(file.old) - _logins(file.new):
            yield _Change(_Outcome.DISABLED, Owner(chart[1], chart[2]), grant)


def _logins(content: bytes) -> set[Grant]:
    enabled = []
    for manifest in (parse_objects(content) or {}).values():
        is_role = manifest["kind"] == "DatabaseRole" and value_at(manifest, "spec", "login")
        if is_role or (redis.is_user(manifest) and redis.is_enabled(manifest)):
            enabled.append(access_grants.grant_of(manifest))
    return set(filter(None, enabled))


def _missing_for_overrides(
    root: Path, destinations: Destinations, lookup: ManifestLookup
) -> Iterator[_Change]:
    """Only new overrides count, so that an older one does not appear in other teams' reports."""
    for directory, application in destinations.after.deployed.applications.items():
        previous = destinations.before.deployed.applications.get(directory)
        commit, owner = application.override, Owner.of_application(directory)
        if not commit or (previous and previous.override == commit) or not names.is_chart_layer(owner.layer):
            continue

        paths = git_paths(root, "ls-tree", "--name-only", commit, "--", f"{owner.directory}/")
        files = dict(zip(paths, read_at_commit(root, commit, paths), strict=True))
        for grant in access_grants.declared_grants(owner, files) - _in_force(lookup, owner.region):
            yield _Change(_Outcome.MISSING, owner, grant)


def _withheld_by_core(
    destinations: Destinations, files: Sequence[ChangedFile], lookup: ManifestLookup
) -> Iterator[_Change]:
    """A team's release does not wait for core, so its new route or Secret would not work."""
    deployed = destinations.after.deployed
    for owner, own_files in _by_owner(files).items():
        is_core_pinned = deployed.directory_of(owner.record_path) in deployed.pinned
        if is_core_pinned and f"{GENERATED}/{owner.region}/{owner.layer}" not in deployed.pinned:
            contents = {file.path: file.new for file in own_files}
            added = _difference(own_files).added & access_grants.declared_grants(owner, contents)
            for grant in added - _in_force(lookup, owner.region):
                yield _Change(_Outcome.WITHHELD, owner, grant)


def _by_owner(files: Iterable[ChangedFile]) -> dict[Owner, list[ChangedFile]]:
    groups = group_by(files, lambda file: access_grants.owner_of(file.path))
    return {owner: group for owner, group in groups.items() if owner is not None}


class _Difference(NamedTuple):
    added: set[Grant]
    removed: set[Grant]


def _difference(files: Iterable[ChangedFile]) -> _Difference:
    old: set[Grant] = set()
    new: set[Grant] = set()
    for file in files:
        old |= access_grants.grants_in_file(file.path, file.old)
        new |= access_grants.grants_in_file(file.path, file.new)
    return _Difference(added=new - old, removed=old - new)


def _in_force(lookup: ManifestLookup, region: str) -> set[Grant]:
    grants: set[Grant] = set()
    for kind in access_grants.GROUP_BY_KIND:
        grants |= access_grants.grants_in(lookup.of_kind(region, kind))
    return grants


def _risks(changes: Iterable[_Change]) -> Iterator[Finding]:
    """Yield one risk for all regions in which a chart's grants have the same outcome."""
    regions: dict[Finding, list[str]] = {}
    for (outcome, owner), group in group_by(changes, lambda each: (each.outcome, each.owner)).items():
        grants = access_grants.listed(change.grant for change in group)
        consequence = f"{outcome.value.problem.format(layer=owner.layer)}: {grants}"
        regions.setdefault(replace(outcome.value, problem=consequence), []).append(owner.region)

    for risk, affected in regions.items():
        yield replace(risk, problem=f"in {join_truncated(affected, _MAX_REGIONS)}, {risk.problem}")
