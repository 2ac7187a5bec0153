"""Generate a team's database, and the role that owns it, in the region's PostgreSQL."""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.accessors import mapping, text
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.resources.credentials.accounts import COMPONENT, Account, credential_object, credentials

ROLE_KIND: Final = "DatabaseRole.postgresql.cnpg.io"

_RESERVED_PREFIXES: Final = ("pg_", "cnpg_", "streaming_")
"""PostgreSQL and CloudNativePG have roles with these prefixes."""


def manifests(region: Region, account: Account) -> list[Manifest]:
    """Return the objects of a database. Removing them deletes no data.

    Raises:
        ValueError: PostgreSQL or CloudNativePG reserves the name of the role.
    """
    user = account.username
    if user.startswith(_RESERVED_PREFIXES):
        raise ValueError(f"PostgreSQL reserves the role name {user}; use another namespace")
    host, port = f"{names.POSTGRESQL_POOLER}.{names.NAMESPACE}.svc", ports.POSTGRESQL.number
    details = {
        "host": host,
        "port": str(port),
        "dbname": user,
        "uri": f"postgresql://{user}:{{{{ .password }}}}@{host}:{port}/{user}",
    }
    role = {
        "login": True,
        "passwordSecret": {"name": account.platform_name},
        # A role that owns a database cannot be dropped, and the attempt would block every later sync.
        "databaseRoleReclaimPolicy": "retain",
    }
    objects = [
        *credentials(
            account,
            ca_secret=f"{names.POSTGRESQL}-ca",
            password_labels={"cnpg.io/reload": "true"},
            details=details,
        ),
        _in_cluster("DatabaseRole", account, role),
    ]
    # A standby gets the database by replication. CloudNativePG never applies a Database there, and Argo CD
    # would wait for it forever. A sync wave waits even for an object that has `ignore-healthcheck`.
    if region.postgresql is None or region.postgresql.replica_of is None:
        objects.append(_in_cluster("Database", account, {"owner": user, "databaseReclaimPolicy": "retain"}))
    return objects


def is_retained_role(manifest: Manifest) -> bool:
    """Return whether a DatabaseRole belongs to an account, and its deletion would leave the role."""
    identity = ObjectId.of(manifest)
    service, _, account = identity.name.partition(".")
    return (
        (identity.namespace, service) == (names.NAMESPACE, "postgresql")
        and text(manifest, "metadata", "labels", "app.kubernetes.io/component") == COMPONENT
        and text(manifest, "spec", "cluster", "name") == names.POSTGRESQL
        and text(manifest, "spec", "name") == account.replace(".", "_")
        and text(manifest, "spec", "databaseRoleReclaimPolicy") != "delete"
    )


def disabled_role(role: Manifest) -> Manifest:
    """Return a DatabaseRole without its login and password. CloudNativePG would reset omitted attributes."""
    # The CRD rejects both fields for such a role.
    omitted = ("passwordSecret", "clientCertificate")
    spec = {key: value for key, value in mapping(role, "spec").items() if key not in omitted}
    return {**role, "spec": {**spec, "login": False, "disablePassword": True}}


def _in_cluster(kind: str, account: Account, fields: dict[str, Any]) -> Manifest:
    name = account.platform_name
    spec = {"cluster": {"name": names.POSTGRESQL}, "name": account.username, **fields}
    return credential_object("postgresql.cnpg.io/v1", kind, name, namespace=names.NAMESPACE, spec=spec)
