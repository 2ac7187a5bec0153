"""Generate the teams' users of the region's Redis. Each may use only the keys with its own prefix.

A password reaches the servers in three steps:

1. `manifests` has the External Secrets Operator generate it, in a Secret with the label `_USER_LABEL`.
2. `user_list_manifests` has the operator collect all such Secrets into one list, which each Redis pod mounts.
3. A sidecar runs `apply_users_script` repeatedly, because Redis forgets its users on a restart.

Adding or removing a user therefore restarts no server and changes no object that teams share.
"""

from __future__ import annotations

import copy
import re
import shlex
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.access import ports
from charts_py.contract.accessors import mapping, text
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.resources import rbac
from charts_py.resources.credentials.accounts import (
    COMPONENT,
    Account,
    credentials,
    external_secret,
    password_generator,
    secret_reader,
)

_USER_LIST: Final = f"{names.REDIS}-users"
_USER_LABEL: Final = {"novacron.io/redis-user": "true"}
_DIRECTORY: Final = "/users"
_LIST_KEY: Final = "list"

VOLUME: Final[dict[str, Any]] = {"name": "users", "secret": {"secretName": _USER_LIST, "optional": True}}
VOLUME_MOUNT: Final[dict[str, Any]] = {"name": "users", "mountPath": _DIRECTORY, "readOnly": True}

_LIST_TEMPLATE: Final = (
    "{{ range . }}{{ $user := fromJson . }}{{ $user.username }} {{ sha256sum $user.password }}\n{{ end }}"
)
"""A Go template that gets each Secret as JSON. It prints a line with the user and its password's SHA-256."""

_ALLOWED_COMMANDS: Final = (
    "@string @list @set @sortedset @hash @bitmap @hyperloglog @geo @stream @transaction @connection",
    "del unlink exists type touch rename renamenx copy dump object memory|usage",
    "expire expireat expiretime ttl pexpire pexpireat pexpiretime pttl persist",
    "publish subscribe unsubscribe psubscribe punsubscribe spublish ssubscribe sunsubscribe",
    # Redis applies the user's rules to each command of a script. All users share the loaded scripts.
    "eval eval_ro evalsha evalsha_ro fcall fcall_ro script|load script|exists",
    "cluster|slots cluster|shards cluster|nodes cluster|info cluster|myid cluster|keyslot",
    "dbsize time acl|whoami",
)
"""Redis checks only the names in a command's arguments, not those in its reply, as from `SCAN` or `PUBSUB`.
Only listed commands are therefore allowed. Redis rejects a name that it does not know, so each is in 7.0.
"""

_COMMAND_RULES: Final = (
    *(f"+{name}" for line in _ALLOWED_COMMANDS for name in line.split()),
    "-@admin",
    "-@dangerous",
    "-client|tracking",  # With BCAST, it reports the name of every key that any user changes.
    "+info",  # Client libraries need it, although Redis counts it as dangerous.
)

_ACL_RULES: Final = (
    "reset",  # Forget the previous password and rules.
    "on",
    '"#$hash"',  # the password
    '"~$user:*"',  # keys with the user's prefix
    '"&$user:*"',  # channels with the user's prefix
    shlex.join(_COMMAND_RULES),
)
"""The arguments of `ACL SETUSER`, as shell words. `$user` and `$hash` are from a line of the list."""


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


def is_user(external: Manifest) -> bool:
    """Return whether an ExternalSecret generates the password of a user, which may be disabled."""
    is_generated = text(external, "metadata", "labels", "app.kubernetes.io/component") == COMPONENT
    return is_generated and re.fullmatch(r"redis\.[^.]+\.[^.]+", ObjectId.of(external).name) is not None


def is_enabled(external: Manifest) -> bool:
    return (
        _USER_LABEL.items() <= mapping(external, "spec", "target", "template", "metadata", "labels").items()
    )


def disabled_user(external: Manifest) -> list[Manifest]:
    """Return the objects that take a user off the list, even if its other objects are never deleted.

    The operator does not update a Secret that is `CreatedOnce`. It does delete the Secret when the
    ExternalSecret gets another target, and that target lacks the label.
    """
    name, spec = ObjectId.of(external).name, copy.deepcopy(external["spec"])
    spec["target"]["name"] = f"{name}.disabled"
    spec["target"]["template"] = {"metadata": {"labels": {labels.NO_BACKUP: "true"}}}
    return [password_generator(name), {**external, "spec": spec}]


def user_list_manifests() -> list[Manifest]:
    """Return the objects that keep the list of all users up to date."""
    source = {
        "refreshInterval": "1m",
        "secretStoreRef": {"kind": "SecretStore", "name": _USER_LIST},
        "dataFrom": [{"find": {"tags": dict(_USER_LABEL)}}],
    }
    # RBAC cannot limit `list` by label. The operator requires `get` to consider a SecretStore ready.
    rule = rbac.rule("", ["secrets"], ["get", "list"])
    user_list = external_secret(_USER_LIST, names.NAMESPACE, source, {"data": {_LIST_KEY: _LIST_TEMPLATE}})
    # When no user is left, only this policy writes an empty list. The default keeps the previous list.
    user_list["spec"]["target"]["deletionPolicy"] = "Merge"
    return [*secret_reader(_USER_LIST, names.NAMESPACE, _USER_LIST, rule), user_list]


def apply_users_script(redis_cli: str) -> str:
    """Return one line of shell that gives a server exactly the listed users."""
    user_list = f"{_DIRECTORY}/{_LIST_KEY}"

    # The redirection keeps redis-cli from reading the rest of the list.
    set_user = f'{redis_cli} acl setuser "$user" {" ".join(_ACL_RULES)} </dev/null'
    set_listed_users = f"while read -r user hash; do {set_user}; done <{user_list}"

    # Only the names of teams' users contain an underscore.
    team_users = f"$({redis_cli} acl users | grep _)"
    delete_if_unlisted = f'grep -q "^$user " {user_list} || {redis_cli} acl deluser "$user"'
    delete_other_users = f"for user in {team_users}; do {delete_if_unlisted}; done"

    # The list is missing until the operator has created it, which must not delete every user.
    return f"if [ -e {user_list} ]; then {set_listed_users}; {delete_other_users}; fi"
