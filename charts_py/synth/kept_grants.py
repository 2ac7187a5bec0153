"""Keep the access that a chart no longer declares, because a region can still run an earlier release. No I/O.

The files of a kept grant do not change, so the cluster sees no update and generates no new password. Only a
claim loses its fallback.
When the chart itself is removed and no override runs it, its grants are revoked.

A release keeps the team's previous Secrets until it is healthy, so the old pods keep running while it waits
for `core`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from charts_py.contract import names
from charts_py.contract.exposure import exposure_of, fallback_of, without_fallback
from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.repository import APP, GENERATED, path_in_region
from charts_py.contract.settings.additions import patch_keys
from charts_py.contract.settings.environment import Environment
from charts_py.generated_files import access_grants
from charts_py.generated_files.access_grants import Grant, Owner, State
from charts_py.output.canonical import provenance_header, to_yaml
from charts_py.output.file_names import file_name
from charts_py.resources.additions import is_deleted_by_patch
from charts_py.synth.committed import Committed
from charts_py.synth.generated_version import StoredObject
from charts_py.synth.grant_history import CommittedGrant
from charts_py.synth.history import History, unforgotten
from charts_py.validation.checks.dns_owners import Publishers
from charts_py.validation.checks.patches import UNMATCHED
from charts_py.validation.checks.rules.public_hosts import added_conflicts

if TYPE_CHECKING:
    from charts_py.synth.builder import BuildResult


class WithGrants(NamedTuple):
    built: BuildResult
    revoked: Sequence[Grant] = ()


def with_kept_grants(
    environment: Environment,
    region: Region,
    builds: Mapping[str, BuildResult],
    committed: Committed,
    publishers: Publishers,
) -> WithGrants:
    """Add the kept grants, and the record of each chart that has or had grants, to a region's files.

    `builds` has all regions, by `Region.path`.
    """
    built = builds[region.path]
    if not (region.runtime and region.synced_by_argocd):
        return WithGrants(built)

    removed = list(_removed_grants(environment, region, builds, committed, publishers))
    files, objects = dict(built.files), dict(built.objects)
    for path, file in _kept_files(removed, built).items():
        files[path], objects[path] = file.content, (file.manifest,)

    by_owner = group_by(removed, lambda each: each.owner)
    for owner in sorted({*by_owner, *_declaring_owners(region, built)}):
        states = {
            each.key: State.REVOKED if each.is_revoked else State.KEPT for each in by_owner.get(owner, ())
        }
        files[path_in_region(owner.record_path)] = access_grants.record_text(states)

    revoked = [each.key for each in removed if each.is_revoked]
    return WithGrants(replace(built, files=files, objects=objects), revoked)


def without_revoking_patches(
    findings: Iterable[Finding], region: Region, grants: Iterable[Grant]
) -> list[Finding]:
    """Drop the findings that the patches that revoke these grants match no object."""
    keys = set()
    for grant in grants:
        if _is_deleted_by_patch(region, grant):
            for target in grant.patch_targets:
                keys.update(patch_keys(region.patches, target))

    return [
        finding
        for finding in findings
        if finding.rule != UNMATCHED or f"{finding.object.kind}/{finding.object.name}" not in keys
    ]


def _declaring_owners(region: Region, built: BuildResult) -> Iterator[Owner]:
    for path, manifests in built.objects.items():
        owner = access_grants.owner_of(f"{GENERATED}/{region.path}/{path}")
        if owner is not None and access_grants.grants_in(manifests):
            yield owner


def _removed_grants(
    environment: Environment,
    region: Region,
    builds: Mapping[str, BuildResult],
    committed: Committed,
    publishers: Publishers,
) -> Iterator[CommittedGrant]:
    """Yield each earlier grant that the app no longer declares and that needs a record, in its new state."""
    entries = [
        each
        for each in committed.grants.get(region.path, ())
        if each.source.is_parent or region.separate_applications
    ]
    if not entries:
        return

    built = builds[region.path]
    declared = access_grants.grants_in(built.manifests)
    namespaces = {ObjectId.of(manifest).namespace for manifest in built.manifests}
    pinned = _pinned_layers(environment, committed.history)

    def is_held(entry: CommittedGrant) -> bool:
        return entry.owner.layer in pinned or _is_deleted_by_patch(region, entry.key)

    for entry in unforgotten(entries, forgets=committed.history.forgets, is_held=is_held):
        if entry.key not in declared:
            is_revoked = (
                entry.is_revoked
                or _is_deleted_by_patch(region, entry.key)
                or not _can_sync(region, entry.key, namespaces)
                or not _is_running(entry.owner.layer, environment, builds)
                or _is_host_reassigned(region, entry, builds, publishers)
            )
            yield replace(entry, is_revoked=is_revoked)


def _pinned_layers(environment: Environment, history: History) -> set[str]:
    """Return the layers with an override in any region, because it can also hold the other regions."""
    layers = _overridden_layers(environment)
    for source in history.sources():
        owners = map(Owner.of_application, source.version.deployed.pinned)
        layers.update(each.layer for each in owners if each.environment == environment.name)
    return layers


def _overridden_layers(environment: Environment) -> set[str]:
    return {name for name, settings in environment.argocd.layers.items() if settings.overrides}


def _is_running(layer: str, environment: Environment, builds: Mapping[str, BuildResult]) -> bool:
    """Return whether any region has the chart, or has an override that may still run it.

    Earlier overrides do not count: the result would change with a later commit that touches nothing.
    """
    if not _overridden_layers(environment).isdisjoint((layer, names.APP_PART)):
        return True
    directories = (f"{layer}/", f"core/{layer}/")
    return any(
        path.startswith(directories) for region in environment.regions for path in builds[region.path].objects
    )


def _is_host_reassigned(
    region: Region, entry: CommittedGrant, builds: Mapping[str, BuildResult], publishers: Publishers
) -> bool:
    """Return whether a kept claim would compete with the fleet's new owner of its host and path."""
    if entry.key.kind != access_grants.CLAIM_KIND:
        return False
    kept = [file.manifest for file in entry.files]
    own = builds[region.path].manifests
    neighbors = [
        each for other in region.neighbors if other.path in builds for each in builds[other.path].manifests
    ]
    # Another chart's call may still declare the Gateway, which then decides about the DNS record.
    declared = set(map(ObjectId.of, own))
    restored = [each for each in kept if ObjectId.of(each) not in declared]
    if any(publishers.rivals(region.path, each) for each in restored):
        return True
    if not set(map(ObjectId.of, neighbors)).isdisjoint(map(ObjectId.of, restored)):
        return True

    # A namespace runs one release at a time, so its earlier paths do not compete with its current ones.
    namespaces = {claim.namespace for claim in map(exposure_of, kept) if claim}
    others = [
        each
        for each in (*own, *neighbors)
        if not (claim := exposure_of(each)) or claim.namespace not in namespaces
    ]
    return bool(added_conflicts(others, restored))


def _is_deleted_by_patch(region: Region, grant: Grant) -> bool:
    return any(is_deleted_by_patch(region, target) for target in grant.patch_targets)


def _can_sync(region: Region, grant: Grant, namespaces: Collection[str]) -> bool:
    """Return False if the grant's service or controller is gone. Its objects would keep `core` unhealthy."""
    if grant.kind == access_grants.CLAIM_KIND:
        return region.service_mesh.enabled and region.dns is not None and region.dns.issuer is not None
    if grant.namespace not in namespaces:
        return False
    if grant.kind != access_grants.ACCOUNT_KIND:
        return grant.kind != access_grants.MESH_KIND or region.service_mesh.enabled
    if region.secrets is None:
        return False
    if grant.name.startswith("redis."):
        return region.redis is not None and bool(region.redis.users)
    return region.postgresql is not None or not grant.name.startswith("postgresql.")


def _kept_files(removed: Sequence[CommittedGrant], built: BuildResult) -> dict[str, StoredObject]:
    """Return the files of the kept grants, by their path in the region."""
    kept = [each for each in removed if not each.is_revoked]
    kept.sort(
        key=lambda each: not each.source.is_parent
    )  # A restored policy must not rename an existing one.
    taken = set(map(ObjectId.of, built.manifests)) if kept else set()

    files = {}
    for committed in kept:
        for file in committed.files:
            is_policy = committed.key.kind in access_grants.POLICY_KINDS
            if is_policy and ObjectId.of(file.manifest) in taken:
                file = _renamed(file, committed.key.name)
            if fallback_of(file.manifest):
                file = _rewritten(file, without_fallback(file.manifest))
            identity = ObjectId.of(file.manifest)
            if identity not in taken:
                taken.add(identity)
                files[f"{path_in_region(committed.owner.directory)}/{file_name(identity)}"] = file
    return files


def _renamed(file: StoredObject, name: str) -> StoredObject:
    return _rewritten(file, {**file.manifest, "metadata": {**file.manifest["metadata"], "name": name}})


def _rewritten(file: StoredObject, manifest: Manifest) -> StoredObject:
    return file._replace(manifest=manifest, content=to_yaml(manifest, provenance_header(APP)))
