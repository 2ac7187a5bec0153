"""The history's policy for the teams' access grants. See `history.py`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract import exposure, names
from charts_py.contract.finding import Finding, synth_warning
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.generated_files import access_grants
from charts_py.generated_files.access_grants import Grant, Owner, State
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.synth.generated_version import StoredObject, read_commit
from charts_py.synth.history import Entry, History, Source


@dataclass(frozen=True, kw_only=True)
class CommittedGrant(Entry):
    key: Grant
    owner: Owner
    is_revoked: bool
    files: Sequence[StoredObject] = ()


def read_grants(history: History) -> list[CommittedGrant]:
    """Return the grants of all versions, ordered so that the last entry of each grant applies.

    A parent wins over an earlier version, and a revocation on either side of a merge wins over the other.
    """
    grants: list[CommittedGrant] = []
    for source in history.sources():
        # A version from before the last `--forget-removed` has grants that were revoked by it.
        if not source.is_outdated:
            grants += _read_grants(source)
    return sorted(grants, key=lambda each: (each.source.is_parent, each.is_revoked))


def _read_grants(source: Source) -> Iterator[CommittedGrant]:
    version = source.version
    paths = sorted(filter(access_grants.owner_of, version.paths))
    files = group_by(version.generated_objects(paths), lambda file: access_grants.owner_of(file.path))
    owners = sorted(set(filter(None, map(access_grants.owner_of, paths))))
    # Several charts can share a host, whose objects are in the directory of the first one.
    by_name = group_by(
        (file for group in files.values() for file in group),
        lambda file: (_region_of(file), ObjectId.of(file.manifest).name),
    )
    records = version.read([owner.record_path for owner in owners]) if owners else ()

    for owner, record in zip(owners, records, strict=True):
        # 3.6.0 wrote no record, and revoked a grant with its removal. An upgrade must not restore that.
        if record is None and not source.is_parent:
            continue
        states = access_grants.parse_record(record)
        revoked = {grant for grant, state in states.items() if state is State.REVOKED}
        in_force = access_grants.grants_in(file.manifest for file in files.get(owner, ()))
        by_grant = group_by(files.get(owner, ()), lambda file: access_grants.grant_of(file.manifest))
        for grant in sorted(revoked | in_force):
            own = list(by_grant.get(grant, ()))
            claims = filter(None, (exposure.exposure_of(file.manifest) for file in own))
            hosts = [(owner.region, exposure.host_name(claim.host)) for claim in claims]
            yield CommittedGrant(
                source=source,
                region=owner.region,
                key=grant,
                is_declared=grant not in states,
                owner=owner,
                is_revoked=grant in revoked,
                files=[*own, *(file for host in hosts for file in by_name.get(host, ()))],
            )


def _region_of(file: StoredObject) -> str:
    owner = access_grants.owner_of(file.path)
    return owner.region if owner else ""


def missing_access_warnings(
    root: Path, layers: Sequence[RegionLayer], objects: Mapping[str, Sequence[Manifest]]
) -> Iterator[Finding]:
    """Yield a warning for each override that needs a grant that is not among its region's `objects`."""
    for layer in layers:
        if layer.override is None or not names.is_chart_layer(layer.name) or not layer.region.runtime:
            continue
        if not layer.pinned.objects:
            continue  # `Overrides` has warned that it cannot read the commit.

        owner = Owner(layer.region.path, layer.name)
        version = read_commit(root.absolute(), layer.override)
        paths = [path for path in version.paths if access_grants.owner_of(path) == owner]
        files = dict(zip(paths, version.read(paths) if paths else (), strict=True))
        needed = access_grants.declared_grants(owner, files)
        if missing := needed - access_grants.grants_in(objects[owner.region]):
            problem = access_grants.MISSING_ACCESS.format(layer=owner.layer)
            grants = access_grants.listed(missing)
            yield synth_warning(f"in {owner.region}, {problem}: {grants}", access_grants.RESTORE_ADVICE)
