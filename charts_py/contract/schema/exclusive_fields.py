"""Fields of which the API server takes only one, as `oneOf` would say it: Kubernetes' OpenAPI doesn't."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

_PROBE: Final = frozenset(["exec", "grpc", "httpGet", "tcpSocket"])
_HOOK: Final = frozenset(["exec", "httpGet", "sleep", "tcpSocket"])

EXCLUSIVE_POD_FIELDS: Final[Mapping[str, frozenset[str]]] = {
    "env": frozenset(["value", "valueFrom"]),
    "valueFrom": frozenset(["configMapKeyRef", "fieldRef", "fileKeyRef", "resourceFieldRef", "secretKeyRef"]),
    "livenessProbe": _PROBE,
    "readinessProbe": _PROBE,
    "startupProbe": _PROBE,
    "postStart": _HOOK,
    "preStop": _HOOK,
}
"""By the field of a pod's spec that holds them, or the list whose entries do (pkg/apis/core/validation)."""

EXCLUSIVE_PDB_FIELDS: Final = frozenset(["maxUnavailable", "minAvailable"])
"""The same in the spec of a PodDisruptionBudget."""
