"""Generate the admission policies that keep a database out of the archive directory of another database.

After a loss, Argo CD recreates the Cluster from Git, and CloudNativePG starts it empty. The Barman Cloud
plugin refuses to add WAL files to a directory that is in use, but it has no other check.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy
from charts_py.resources.postgresql.archive import PLUGIN, local_archive

_API_VERSION: Final = "postgresql.cnpg.io/v1"


def manifests(region: Region) -> list[Manifest]:
    if local_archive(region) is None:
        return []
    return [*_base_backup_policy(), *_directory_policy()]


def _base_backup_policy() -> list[Manifest]:
    """Deny the base backups of an empty replacement, because a restore starts from the newest one.

    A database owns its directory if it archives WAL files there, or if it was restored, which requires an
    empty directory. CloudNativePG retries a scheduled backup that it could not create.
    """
    was_restored = "params.spec.?bootstrap.?recovery.hasValue()"
    archives_wal = (
        "params.?status.?conditions.orValue([])"
        ".exists(c, c.type == 'ContinuousArchiving' && c.status == 'True')"
    )
    message = (
        "the database does not archive its WAL, so the archive may belong to an earlier database; see "
        "docs/runbooks/novacron-postgresql-archive-late.md"
    )
    policy, binding = validating_policy(
        names.POSTGRESQL_ARCHIVE,
        app=names.POSTGRESQL,
        component="database",
        requests=match_writes(_API_VERSION, "backups", "backups/status"),
        conditions={
            "of-this-database": f"object.spec.cluster.name == '{names.POSTGRESQL}'",
            "into-the-archive": "object.spec.?method.orValue('') == 'plugin'",
            # A pending Backup outlives its Cluster, and would start on the replacement.
            "begins": "request.operation == 'CREATE' || object.?status.?phase.orValue('') == 'started'",
        },
        validations=[forbid_unless(f"{was_restored} || {archives_wal}", message)],
    )
    policy["spec"]["paramKind"] = {"apiVersion": _API_VERSION, "kind": "Cluster"}
    binding["spec"]["paramRef"] = {
        "name": names.POSTGRESQL,
        "namespace": names.NAMESPACE,
        "parameterNotFoundAction": "Deny",
    }
    return [policy, binding]


def _directory_policy() -> list[Manifest]:
    """Keep an existing Cluster in its directory when `rebuilds` changes.

    Otherwise it would fill the directory that is meant for the restored database. That restore would fail,
    and the next one would return the data of the replacement.
    """
    directories = (
        f"spec.?plugins.orValue([]).filter(p, p.name == '{PLUGIN}')"
        ".map(p, p.?parameters.?serverName.orValue(''))"
    )
    is_unchanged = "variables.before.all(old, variables.after.all(new, new == old))"
    message = (
        "postgresql.rebuilds applies only to a new Cluster. To replace this one, see "
        "docs/guides/postgresql.md#restore-from-the-archive"
    )
    return validating_policy(
        f"{names.POSTGRESQL}-rebuilds",
        app=names.POSTGRESQL,
        component="database",
        requests=match_writes(
            _API_VERSION, "clusters", operations=["UPDATE"], resource_names=[names.POSTGRESQL]
        ),
        # Argo CD compares with a dry run. If that failed, it would sync none of the commit's other objects.
        conditions={"not-a-dry-run": "!request.dryRun"},
        variables={"before": f"oldObject.{directories}", "after": f"object.{directories}"},
        validations=[forbid_unless(is_unchanged, message)],
    )
