"""Refuse to move PostgreSQL's archive by default, or while a standby still needs the old one.

The WAL files of the old archive never reach the new one. A standby that leaves it too early stops at that gap
for good, a promotion loses those transactions, and a restore finds no backup.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mappings, text, value_at
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region, archives_across_regions, local_archive
from charts_py.contract.repository import GENERATED
from charts_py.contract.settings.delivery import LayerSettings
from charts_py.contract.settings.environment import Environment
from charts_py.output.file_names import file_name
from charts_py.resources.argocd.rollout import region_waves
from charts_py.resources.postgresql import archive
from charts_py.synth.generated_version import Version

_GUIDE: Final = "docs/guides/postgresql.md#move-the-archive"

_CLUSTER_FILE: Final = file_name(
    ObjectId(group="postgresql.cnpg.io", kind="Cluster", namespace=names.NAMESPACE, name=names.POSTGRESQL)
)


def refuse_implied_archive_move(environment: Environment, committed: Version) -> None:
    """Raise UserError if an existing archive would move only because of the default.

    That happens in the upgrade from 3.7, and when a region gains `backup.crossRegion`.
    """
    for source in environment.regions:
        if source.postgresql is None or source.postgresql.archive_in_region is not None:
            continue
        if archives_across_regions(source) and _store_changes(source, committed):
            raise UserError(
                f"the PostgreSQL archive of {source.path} would move to backup.crossRegion, but its backups "
                "and WAL files stay in backup.bucket, where no restore or standby would read them.\n"
                f"To keep the archive where it is, set postgresql.archiveInRegion: true in {source.name}. To "
                f"move it, set that key to false, and follow {_GUIDE}."
            )


def refuse_unordered_archive_move(environment: Environment, committed: Version) -> None:
    """Raise UserError unless Argo CD syncs each source whose archive moves before its standbys."""
    if environment.argocd.mode == "none":
        return  # The user applies the regions, and chooses their order.

    regions = {region.name: region for region in environment.regions}
    for standby in environment.regions:
        source = regions.get(standby.postgresql.replica_of or "") if standby.postgresql else None
        if source is None or _syncs_first(environment, source, standby):
            continue
        if _archive_moves(source, committed) and _is_replaying(standby, committed):
            raise UserError(_message(environment, source, standby))


def _syncs_first(environment: Environment, source: Region, standby: Region) -> bool:
    argocd = environment.argocd
    if standby.name in argocd.layers.get("core", LayerSettings()).overrides:
        return True  # The standby gets the change only when the user removes the override.
    waves = region_waves(argocd, [region.name for region in environment.regions], {})
    return argocd.mode == "hub" and waves[source.name] < waves[standby.name]


def _archive_moves(source: Region, committed: Version) -> bool:
    """A restored source starts a new directory, from which its standbys must be restored anyway."""
    if local_archive(source) is None or _is_rebuilt(source, _committed_cluster(source, committed)):
        return False
    return _store_changes(source, committed)


def _store_changes(source: Region, committed: Version) -> bool:
    cluster = _committed_cluster(source, committed)
    return _archiver_parameter(cluster, "barmanObjectName") not in ("", archive.store_name(source))


def _is_replaying(standby: Region, committed: Version) -> bool:
    cluster = _committed_cluster(standby, committed)
    return bool(value_at(cluster, "spec", "replica", "enabled")) and not _is_rebuilt(standby, cluster)


def _is_rebuilt(region: Region, cluster: Manifest | None) -> bool:
    local, directory = local_archive(region), _archiver_parameter(cluster, "serverName")
    return local is not None and directory not in ("", archive.server_name(local.rebuilds, local.upgraded_to))


def _committed_cluster(region: Region, committed: Version) -> Manifest | None:
    path = f"{GENERATED}/{region.path}/core/postgresql/{_CLUSTER_FILE}"
    objects = committed.objects([path] if path in committed.paths else [])
    return next((manifest for _, manifest in objects), None)


def _archiver_parameter(cluster: Manifest | None, name: str) -> str:
    plugins = [each for each in mappings(cluster, "spec", "plugins") if each.get("name") == archive.PLUGIN]
    return text(plugins[0], "parameters", name) if plugins else ""


def _message(environment: Environment, source: Region, standby: Region) -> str:
    if archives_across_regions(source):
        target, keep = "backup.crossRegion", f"set postgresql.archiveInRegion: true in {source.name}"
    else:
        target, keep = "backup.bucket", "undo the change"

    if environment.argocd.mode == "hub":
        order = f"put {source.name} in an earlier wave of the rollout than {standby.name}"
    else:
        order = f"hold core in {standby.name} with `novacron override` until {source.name} has synced"
    return (
        f"the PostgreSQL archive of {source.path} moves to {target}, but its standby {standby.name} could "
        "sync first, miss the end of the old archive, and stop replicating.\n"
        f"To keep the archive where it is, {keep}. To move it, {order}, and follow {_GUIDE}."
    )
