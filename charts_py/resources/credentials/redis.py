"""Generate the teams' users of the region's Redis. Each may use only the keys with its own prefix.

The External Secrets Operator collects all users into one Secret, and a sidecar applies that list to its
server. Adding or removing a user therefore restarts no server and changes no object that teams share.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.manifest import Manifest
from charts_py.resources import rbac
from charts_py.resources.credentials.accounts import Account, credentials, external_secret, secret_reader

_USER_LIST: Final = f"{names.REDIS}-users"
_USER_LABEL: Final = {"novacron.io/redis-user": "true"}
_DIRECTORY: Final = "/users"

VOLUME: Final[dict[str, Any]] = {"name": "users", "secret": {"secretName": _USER_LIST, "optional": True}}
VOLUME_MOUNT: Final[dict[str, Any]] = {"name": "users", "mountPath": _DIRECTORY, "readOnly": True}

_LIST_TEMPLATE: Final = (
    "{{ range . }}{{ $user := fromJson . }}{{ $user.username }} {{ sha256sum $user.password }}\n{{ end }}"
)
"""One line for each user, with its name and the SHA-256 of its password."""

_PERMISSIONS: Final = '"~$user:*" "&$user:*" +@all -@admin -@dangerous +info -function "-script|flush"'
"""Everything except the commands that affect other users. Client libraries need INFO."""


def apply_users_script(redis_cli: str) -> str:
    """Return shell commands that give a server exactly the listed users. Redis forgets them on a restart."""
    return (
        f"if [ -e {_DIRECTORY}/list ]; then "
        f'while read -r user hash; do {redis_cli} acl setuser "$user" reset on "#$hash" {_PERMISSIONS} '
        f"</dev/null; done <{_DIRECTORY}/list; "
        # Only the names of teams' users contain an underscore.
        f"for user in $({redis_cli} acl users | grep _); do "
        f'grep -q "^$user " {_DIRECTORY}/list || {redis_cli} acl deluser "$user"; done; fi'
    )


def user_list_manifests() -> list[Manifest]:
    source = {
        "refreshInterval": "1m",
        "secretStoreRef": {"kind": "SecretStore", "name": _USER_LIST},
        "dataFrom": [{"find": {"tags": dict(_USER_LABEL)}}],
    }
    # RBAC cannot limit `list` by label. The operator requires `get` to consider a SecretStore ready.
    rule = rbac.rule("", ["secrets"], ["get", "list"])
    return [
        *secret_reader(_USER_LIST, names.NAMESPACE, _USER_LIST, rule),
        external_secret(_USER_LIST, names.NAMESPACE, source, {"data": {"list": _LIST_TEMPLATE}}),
    ]


def manifests(account: Account) -> list[Manifest]:
    """Return the objects of one user. Removing them deletes the user."""
    host, port = f"{names.REDIS}-leader.{names.NAMESPACE}.svc", ports.REDIS.number
    details = {
        "host": host,
        "port": str(port),
        "prefix": f"{account.username}:",
        "uri": f"rediss://{account.username}:{{{{ .password }}}}@{host}:{port}",
    }
    return credentials(
        account, ca_secret=names.tls_secret(names.REDIS), password_labels=_USER_LABEL, details=details
    )
