"""Mutually exclusive fields of Kubernetes objects.

The API server accepts only one field of each set, but the Kubernetes OpenAPI schemas do not state that with
`oneOf`.
"""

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
"""The exclusive fields in a pod spec, by the field that contains them or the list whose items do. The source
is pkg/apis/core/validation in Kubernetes.
"""

EXCLUSIVE_PDB_FIELDS: Final = frozenset(["maxUnavailable", "minAvailable"])
