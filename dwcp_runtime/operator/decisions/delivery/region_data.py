"""What a region's own programs make in its cluster, and keep: volumes, keys, and by what a group knows
itself.

Nobody applies it, so it has no mark of its own until its region is removed with its data.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import ObjectId
from dwcp_runtime.operator.decisions import issued_secrets
from dwcp_runtime.operator.kube.kind import LEASES, PVCS, SECRETS, SYSTEM_CONFIG_MAPS, SYSTEM_SECRETS

PVC_SELECTOR: Final = f"{labels.APP} in ({names.CONSENSUS},{names.DWCP_STORE})"

_BOOTSTRAP_LEASES: Final = replace(LEASES, namespace=names.NAMESPACE)

NAMED_OBJECTS: Final = (
    (_BOOTSTRAP_LEASES, names.CONSENSUS_FOUNDING),
    (SYSTEM_CONFIG_MAPS, names.OPERATOR_KNOWN_GROUP),
    (SYSTEM_SECRETS, names.OPERATOR_AUTHORITY),
    *((SECRETS, names.tls_secret(app)) for app in (names.CONSENSUS, names.DWCP, names.API)),
    (SECRETS, names.DWCP_TOKEN),
)
"""What has one name in every region, beside volume claims."""

KINDS: Final = (PVCS, SECRETS, SYSTEM_CONFIG_MAPS, LEASES)

_PVC_NAME: Final = re.compile(rf"{names.CONSENSUS_DATA}-({names.CONSENSUS}|{names.DWCP_STORE})-\d+")


def is_region_data(identity: ObjectId, metadata: Mapping[str, Any]) -> bool:
    """Whether a region's programs have made it. People may have put something of theirs under its name."""
    match identity.kind:
        case "PersistentVolumeClaim":
            name_match = _PVC_NAME.fullmatch(identity.name)
            return name_match is not None and (metadata.get("labels") or {}).get(labels.APP) == name_match[1]
        case "Lease":
            return True
        case _:
            return issued_secrets.is_issued_for_region(metadata)
