"""Generate a team's database, and the role that owns it, in the region's PostgreSQL."""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.manifest import Manifest
from charts_py.resources.credentials.accounts import Account, credential_object, credentials

_RESERVED_PREFIXES: Final = ("pg_", "cnpg_", "streaming_")
"""PostgreSQL and CloudNativePG have roles with these prefixes."""


def manifests(account: Account) -> list[Manifest]:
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
    return [
        *credentials(
            account,
            ca_secret=f"{names.POSTGRESQL}-ca",
            password_labels={"cnpg.io/reload": "true"},
            details=details,
        ),
        _in_cluster("DatabaseRole", account, role),
        _in_cluster("Database", account, {"owner": user, "databaseReclaimPolicy": "retain"}),
    ]


def _in_cluster(kind: str, account: Account, fields: dict[str, Any]) -> Manifest:
    name = account.platform_name
    spec = {"cluster": {"name": names.POSTGRESQL}, "name": account.username, **fields}
    return credential_object("postgresql.cnpg.io/v1", kind, name, namespace=names.NAMESPACE, spec=spec)
