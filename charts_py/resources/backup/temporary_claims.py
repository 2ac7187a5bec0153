"""Keep Velero's temporary PVCs away from existing PersistentVolumes.

Velero reads a snapshot through a new PVC, and then deletes that PVC's volume whatever its reclaim policy.
Kubernetes ignores the snapshot if an Available volume fits, so Velero would upload and delete that volume.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy

POLICY: Final = f"{names.PRODUCT}-backup-claims"

RANDOM_SUFFIX: Final = "[bcdfghjklmnpqrstvwxz2456789]{5}"

_GENERATED_NAME: Final = "(.+-|.{58})" + RANDOM_SUFFIX
"""The API server cuts a `generateName` to 58 characters, and appends the suffix."""

TEMPORARY_NAME: Final = f"^({_GENERATED_NAME}|{names.PRODUCT}-files-[0-9a-f-]{{36}})(-cache)?$"
"""A temporary PVC has the name of its upload or download. A claimRef does not show the PVC's owner."""

_MESSAGE: Final = (
    "Velero would delete this volume after using it for a temporary PVC. "
    "Reserve the volume for its own PVC by setting spec.claimRef.namespace and spec.claimRef.name"
)


def manifests() -> list[Manifest]:
    # A provisioned volume has a claimRef from the start, and an administrator's reservation has no UID.
    conditions = {
        "unclaimed": "!has(oldObject.spec.claimRef)",
        "being-bound": "object.spec.?claimRef.?uid.hasValue()",
        "for-velero": f"object.spec.?claimRef.?namespace.orValue('') == '{names.VELERO_NAMESPACE}'",
    }
    is_ordinary = f"!object.spec.claimRef.?name.orValue('').matches('{TEMPORARY_NAME}')"
    return validating_policy(
        POLICY,
        component="backup",
        namespaces=(),
        # An error in this policy must not stop the storage of the whole cluster.
        failure_policy="Ignore",
        requests=match_writes("v1", "persistentvolumes", operations=["UPDATE"]),
        conditions=conditions,
        validations=[forbid_unless(is_ordinary, _MESSAGE)],
    )
