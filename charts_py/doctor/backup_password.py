"""Check that Velero has a password with which the region can back up. No I/O.

Kopia keeps the password with which a repository was created, so every remedy depends on whether the buckets
already hold backups. The cluster does not show that, because it may replace a lost one.
"""

from __future__ import annotations

import base64
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.doctor import results
from charts_py.resources.backup.password import PUBLIC_PASSWORD
from charts_py.resources.prerequisites.prerequisites import AccessDenied, Prerequisite

NAME: Final = "backup password"
PATH: Final = f"/api/v1/namespaces/{names.VELERO_NAMESPACE}/secrets/{names.VELERO_PASSWORD_SECRET}"

_SECRET: Final = f"the Secret {names.VELERO_NAMESPACE}/{names.VELERO_PASSWORD_SECRET}"
_GUIDE: Final = "docs/guides/backups.md#set-the-backup-password"


def check_password(secret: object) -> Prerequisite:
    """`secret` is the response for `PATH`. No result contains the password."""
    if isinstance(secret, AccessDenied):
        return results.unknown(
            NAME, "not checked: permission denied", f"use an account that can read {_SECRET}"
        )

    provide = (
        "if the buckets hold backups, store the password that they were created with, because no other can "
        f"read them. Otherwise, choose one ({_GUIDE})"
    )
    if secret is None:
        return results.failed(NAME, f"{_SECRET} is missing", provide)

    # Velero ignores whitespace around the password.
    password = base64.b64decode(text(secret, "data", names.VELERO_PASSWORD_KEY)).strip()
    if not password:
        return results.failed(NAME, f"{_SECRET} has no {names.VELERO_PASSWORD_KEY}", provide)
    if password == PUBLIC_PASSWORD:
        advice = (
            "if the buckets hold backups, do not just change the Secret, because another password cannot "
            f"read them. Follow {names.BACKUP_PASSWORD_GUIDE}"
        )
        return results.failed(NAME, "Velero's public default, with which the cluster refuses backups", advice)
    return results.passed(NAME, "not Velero's default")
