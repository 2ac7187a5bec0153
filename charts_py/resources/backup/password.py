"""Keep Velero from encrypting with its public password.

Velero stores that password in its Secret if the Secret is missing when it starts. Git cannot show what the
Secret holds, so an admission policy reads it. This also covers a Velero that the user installs. Restores stay
possible, because earlier backups may have that password.
"""

from __future__ import annotations

import base64
import json
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy
from charts_py.resources.backup.locations import API_VERSION

PUBLIC_PASSWORD: Final = b"static-passw0rd"
"""Velero 1.18 defines it in pkg/repository/keys/keys.go."""

_MESSAGE: Final = (
    f"The Secret {names.VELERO_NAMESPACE}/{names.VELERO_PASSWORD_SECRET} has Velero's public password, "
    f"so no backup is created or deleted. Replace the password as {names.BACKUP_PASSWORD_GUIDE} describes"
)


def manifests() -> list[Manifest]:
    # Velero ignores the end of the line in a password that came from a file. CEL sees the data in Base64.
    spellings = [base64.b64encode(PUBLIC_PASSWORD + end).decode() for end in (b"", b"\n", b"\r\n")]
    stored = f"dyn(params).?data[?'{names.VELERO_PASSWORD_KEY}'].orValue('')"

    # Velero also creates a finished Backup for each one that it finds in a bucket.
    is_new = "!(object.?status.?phase.orValue('') in ['Completed', 'PartiallyFailed', 'Failed'])"
    policy, binding = validating_policy(
        names.BACKUP_PASSWORD_POLICY,
        component="backup",
        namespaces=(names.VELERO_NAMESPACE,),
        # The last backups must not expire while no new ones take their place.
        requests=match_writes(API_VERSION, "backups", "deletebackuprequests", operations=["CREATE"]),
        conditions={"new": is_new},
        validations=[forbid_unless(f"!({stored} in {json.dumps(spellings)})", _MESSAGE)],
    )
    policy["spec"]["paramKind"] = {"apiVersion": "v1", "kind": "Secret"}
    binding["spec"]["paramRef"] = {
        "name": names.VELERO_PASSWORD_SECRET,
        "namespace": names.VELERO_NAMESPACE,
        # Velero's next maintenance Job would create the Secret, perhaps during the backup.
        "parameterNotFoundAction": "Deny",
    }
    return [policy, binding]
