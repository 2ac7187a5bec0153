"""Apply a rotated administrator's password to running Redis servers.

Each container gets the password in its environment when it starts, and the operator's readiness probe,
shutdown hook and exporter can read it from nowhere else. A server therefore accepts every password that its
pod has seen, and replacing the pod revokes the old ones.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names

KEY: Final = "password"

_SECRET_DIRECTORY: Final = "/password"
_HISTORY_DIRECTORY: Final = "/password-history"
"""Has an empty file for each password, named by its SHA-256. It outlasts the restart of a container."""

_STARTUP_PASSWORD_FILE: Final = f"{_HISTORY_DIRECTORY}/.startup"

SECRET_MOUNT: Final[dict[str, Any]] = {"name": "password", "mountPath": _SECRET_DIRECTORY, "readOnly": True}
HISTORY_MOUNT: Final[dict[str, Any]] = {"name": "password-history", "mountPath": _HISTORY_DIRECTORY}
VOLUMES: Final[tuple[dict[str, Any], ...]] = (
    {"name": SECRET_MOUNT["name"], "secret": {"secretName": names.REDIS}},
    {"name": HISTORY_MOUNT["name"], "emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}},
)

SHARE_STARTUP_PASSWORD: Final = f'printf %s "$REDIS_PASSWORD" >{_STARTUP_PASSWORD_FILE}'
"""Runs in the server's container, which can restart with a password that the sidecar has never seen."""


def apply_script(redis_cli: str) -> str:
    """Return one line of shell that makes a server accept the Secret's password, and replicate with it.

    The server then also accepts the sidecar's own `$REDISCLI_AUTH`, which its other commands use.
    """
    read_current = f"current=$(cat {_SECRET_DIRECTORY}/{KEY})"
    read_startup = f"startup=$(cat {_STARTUP_PASSWORD_FILE} 2>/dev/null)"

    digest = '$(printf %s "$password" | sha256sum | cut -c1-64)'
    record = f'[ -z "$password" ] || touch {_HISTORY_DIRECTORY}/"{digest}"'
    record_all = f'for password in "$current" "$startup" "$REDISCLI_AUTH"; do {record}; done'

    rules = f"$(ls {_HISTORY_DIRECTORY}/ | sed 's/^/#/')"
    # Flux would substitute the shell's syntax for a default value.
    fall_back = '[ -n "$startup" ] || startup=$REDISCLI_AUTH'
    accept_all = f'{fall_back}; REDISCLI_AUTH="$startup" {redis_cli} acl setuser default {rules}'

    # An established replication link stays up, even if the master has not seen the new password yet.
    replicate = f'[ -z "$current" ] || printf %s "$current" | {redis_cli} -x config set masterauth'
    return f"{read_current}; {read_startup}; {record_all}; {accept_all}; {replicate}"
