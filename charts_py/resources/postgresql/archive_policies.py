"""Generate the admission policies that keep a database out of the archive directory of another database.

After a loss, Argo CD recreates the Cluster from Git, and CloudNativePG starts it empty. The Barman Cloud
plugin refuses to add WAL files to a directory that is in use, but it has no other check. After a major
upgrade, it does not even have that one.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region, local_archive
from charts_py.contract.third_party import POSTGRESQL_TAG
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy
from charts_py.resources.postgresql.archive import PLUGIN, schedule_prefix

_API_VERSION: Final = "postgresql.cnpg.io/v1"

_UPGRADE_GUIDE: Final = "docs/guides/upgrade-and-rollback.md#upgrade-postgresql"

# Each of these CEL fragments follows the name of a Cluster.
_ARCHIVES_WAL: Final = (
    "?status.?conditions.orValue([]).exists(c, c.type == 'ContinuousArchiving' && c.status == 'True')"
)
_DATA_VERSION: Final = "?status.?pgDataImageInfo.?majorVersion.orValue(0)"
_DIRECTORIES: Final = (
    f"spec.?plugins.orValue([]).filter(p, p.name == '{PLUGIN}').map(p, p.?parameters.?serverName.orValue(''))"
)


def manifests(region: Region) -> list[Manifest]:
    if local_archive(region) is None:
        return []
    return [*_base_backup_policy(region), *_directory_policy()]


def _base_backup_policy(region: Region) -> list[Manifest]:
    """Deny the base backups of an empty replacement, because a restore starts from the newest one.

    A database owns its directory if it archives WAL files there, or if it was restored, which requires an
    empty directory. CloudNativePG retries a scheduled backup that it could not create.
    """
    was_restored = "params.spec.?bootstrap.?recovery.hasValue()"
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
        validations=[
            forbid_unless(f"{was_restored} || params.{_ARCHIVES_WAL}", message),
            _backup_follows_upgrade(region),
        ],
    )
    policy["spec"]["paramKind"] = {"apiVersion": _API_VERSION, "kind": "Cluster"}
    binding["spec"]["paramRef"] = {
        "name": names.POSTGRESQL,
        "namespace": names.NAMESPACE,
        "parameterNotFoundAction": "Deny",
    }
    return [policy, binding]


def _backup_follows_upgrade(region: Region) -> dict[str, str]:
    """Delay the first backup of a new schedule, which could otherwise be taken of the old version."""
    prefix = schedule_prefix(region) + names.POSTGRESQL_VERSION_MARKER
    schedule = "object.metadata.?labels[?'cnpg.io/scheduled-backup'].orValue('')"
    return forbid_unless(
        f"!{schedule}.startsWith('{prefix}') || {schedule} == '{prefix}' + string(params.{_DATA_VERSION})",
        "the major upgrade has not finished; CloudNativePG retries this backup",
    )


def _directory_policy() -> list[Manifest]:
    """Let an existing Cluster change its directory only together with its major version.

    If it followed `rebuilds`, it would fill the directory that is meant for the restored database. That
    restore would fail, and the next one would return the data of the replacement.
    """
    variables = {
        "before": f"oldObject.{_DIRECTORIES}",
        "after": f"object.{_DIRECTORIES}",
        "oldVersion": _image_version("oldObject"),
        "version": _image_version("object"),
        "upgrades": "size(variables.before) > 0 && variables.oldVersion > 0 "
        "&& variables.version > variables.oldVersion",
        # After a failed upgrade, the data still has the old version.
        "cancels": f"variables.version < variables.oldVersion "
        f"&& variables.version == oldObject.{_DATA_VERSION}",
    }
    marker = names.POSTGRESQL_VERSION_MARKER
    same_rebuild = forbid_unless(
        _for_directories(f"new.split('{marker}')[0] == old.split('{marker}')[0]"),
        "postgresql.rebuilds applies only to a new Cluster. To replace this one, see "
        "docs/guides/postgresql.md#restore-from-the-archive",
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
        variables=variables,
        validations=[same_rebuild, *_upgrade_validations()],
    )


def _upgrade_validations() -> list[dict[str, str]]:
    expressions = {
        "postgresql.upgradedTo changes only with a major upgrade": (
            f"variables.upgrades || variables.cancels || {_for_directories('new == old')}"
        ),
        "a major upgrade needs a new archive directory: set postgresql.upgradedTo": (
            f"!variables.upgrades || {_for_directories('new != old')}"
        ),
        "a standby cannot be upgraded in place: delete it when its source has a new base backup": (
            "!variables.upgrades || !oldObject.spec.?replica.?enabled.orValue(false)"
        ),
        # This also keeps an empty replacement from getting a directory of its own.
        "the database does not archive its WAL, so the upgrade could not be undone": (
            f"!variables.upgrades || oldObject.{_ARCHIVES_WAL}"
        ),
    }
    return [forbid_unless(rule, f"{message}; see {_UPGRADE_GUIDE}") for message, rule in expressions.items()]


def _for_directories(condition: str) -> str:
    return f"variables.before.all(old, variables.after.all(new, {condition}))"


def _image_version(cluster: str) -> str:
    """Return an expression for the major version of a Cluster's image, which is 0 if the tag has none."""
    tag = f"{cluster}.spec.?imageName.orValue('').split('@')[0].find('{POSTGRESQL_TAG}')"
    return f"int('0' + {tag}.find('[0-9]{{1,3}}'))"
