"""Generate a team's database, and the role that owns it, in the region's PostgreSQL."""

from __future__ import annotations

import re
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.accessors import mapping, text, value_at
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.resources.credentials.accounts import (
    CA_KEY,
    COMPONENT,
    Account,
    StoredPassword,
    credential_object,
    credentials,
)
from charts_py.resources.patch import patched
from charts_py.resources.secret_store import entry_source, remote_key

ROLE_KIND: Final = "DatabaseRole.postgresql.cnpg.io"

_RESERVED_PREFIXES: Final = ("pg_", "cnpg_", "streaming_")
"""PostgreSQL and CloudNativePG have roles with these prefixes."""

PASSWORDS_ENTRY: Final = f"{names.POSTGRESQL}-teams"
SEED_KEY: Final = "seed"
"""No role has this name, because it lacks an underscore."""
_MIN_SEED_LENGTH: Final = 32
_LOGIN: Final = ("spec", "target", "template", "data")
_SALT: Final = re.compile(r'sha256sum \(print "[^":]+:([0-9a-f-]*):"')

_MODE_ANNOTATION: Final = "novacron.io/database"
"""Changes with a promotion. Argo CD does not compare hooks, so without this change to the team's Application,
it would not sync and run the migration that the standby has omitted.
"""


def is_standby(region: Region) -> bool:
    return region.postgresql is not None and region.postgresql.replica_of is not None


def tls_variables(directory: str) -> dict[str, str]:
    """Return the variables with which libpq verifies the server, if the Secret is mounted at `directory`."""
    return {"PGSSLMODE": "verify-full", "PGSSLROOTCERT": f"{directory.rstrip('/')}/{CA_KEY}"}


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
            stored=_stored_password(region, account) if is_replicated(region) else None,
            annotations={_MODE_ANNOTATION: "standby"} if is_standby(region) else None,
        ),
        _in_cluster("DatabaseRole", account, role),
    ]
    # A standby gets the database by replication. CloudNativePG never applies a Database there, and Argo CD
    # would wait for it forever. A sync wave waits even for an object that has `ignore-healthcheck`.
    if not is_standby(region):
        objects.append(_in_cluster("Database", account, {"owner": user, "databaseReclaimPolicy": "retain"}))
    return objects


def is_replicated(region: Region) -> bool:
    has_origin = region.postgresql is not None and region.postgresql.origin is not None
    return has_origin or bool(region.is_postgresql_origin)


def _stored_password(region: Region, account: Account) -> StoredPassword:
    """Derive the password from the store, because a standby accepts only the password of its source.

    One seed serves all roles, so a new database needs no new entry. Synth adds the salt afterwards.
    """
    problem = f"{SEED_KEY} must have at least {_MIN_SEED_LENGTH} characters"
    guard = f'{{{{ if lt (len .{SEED_KEY}) {_MIN_SEED_LENGTH} }}}}{{{{ fail "{problem}" }}}}{{{{ end }}}}'
    source = entry_source(region, remote_key(region, PASSWORDS_ENTRY))
    return StoredPassword(source, guard + _derived(account.username, salt=""))


def _derived(user: str, *, salt: str) -> str:
    """The role's key rotates the password. It is not the password, because an earlier team may know it."""
    return f'{{{{ sha256sum (print "{user}:{salt}:" .{SEED_KEY} ":" (or (index . "{user}") "")) }}}}'


def _from_key(user: str) -> str:
    problem = f"the entry must have the existing password of {user} as a key"
    return f'{{{{ or (index . "{user}") (fail "{problem}") }}}}'


def has_generated_password(external: Manifest) -> bool:
    """Return whether a cluster generates the password of a role's ExternalSecret, or did so earlier."""
    is_generating = value_at(external, "spec", "refreshPolicy") == "CreatedOnce"
    user = text(external, *_LOGIN, "username")
    return is_generating or _from_key(user) in text(external, *_LOGIN, "password")


def salt_of(external: Manifest) -> str | None:
    """Return the salt of a role's ExternalSecret, or None if it does not derive a password."""
    match = _SALT.search(text(external, *_LOGIN, "password"))
    return match[1] if match else None


def with_salt(external: Manifest, salt: str) -> Manifest:
    return _with_password(external, _derived(text(external, *_LOGIN, "username"), salt=salt))


def with_required_key(external: Manifest) -> Manifest:
    """Return a role's ExternalSecret that takes the password from the role's key, and fails without it."""
    return _with_password(external, _from_key(text(external, *_LOGIN, "username")))


def _with_password(external: Manifest, template: str) -> Manifest:
    unsalted = _derived(text(external, *_LOGIN, "username"), salt="")
    login = {"password": text(external, *_LOGIN, "password").replace(unsalted, template)}
    changed: Manifest = patched(external, {"spec": {"target": {"template": {"data": login}}}})
    return changed


def required_keys(external: Manifest) -> tuple[str, ...]:
    """Return the keys that a role's ExternalSecret needs in the entry."""
    return (
        (SEED_KEY, text(external, *_LOGIN, "username")) if has_generated_password(external) else (SEED_KEY,)
    )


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
