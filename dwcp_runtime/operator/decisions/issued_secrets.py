"""Build, identify and decode the Secrets that the operator creates, and read when it last changed them."""

from __future__ import annotations

import base64
import binascii
from collections.abc import Mapping
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions.conditions import parse_time
from dwcp_runtime.operator.kube.kind import SECRETS, Kind

_CERT_MANAGER_ANNOTATION: Final = "cert-manager.io/certificate-name"


def secret_manifest(
    name: str, data: Mapping[str, bytes | None], *, app: str, component: str, kind: Kind = SECRETS
) -> Manifest:
    """Build a Secret. A value of None in `data` removes that key when the manifest is used as a patch.

    The Secret is excluded from backups, because the operator recreates it if it is missing.
    """
    extra_labels = {labels.MANAGED_BY_KEY: names.OPERATOR, labels.NO_BACKUP: "true"}
    return kind.manifest(
        name,
        {**labels.standard(app, component=component), **extra_labels},
        data={key: value and base64.b64encode(value).decode() for key, value in data.items()},
    )


def is_managed_by_operator(metadata: Mapping[str, Any]) -> bool:
    """Return whether any version of the operator created the object.

    The name is not proof, because another client may have used it first.
    """
    return bool((metadata.get("labels") or {}).get(labels.MANAGED_BY_KEY) == names.OPERATOR)


def is_issued_for_region(metadata: Mapping[str, Any]) -> bool:
    """Return whether the Secret was created by the operator, or by cert-manager in its place."""
    return is_managed_by_operator(metadata) or _CERT_MANAGER_ANNOTATION in (metadata.get("annotations") or {})


def is_foreign(secret: Manifest | None) -> bool:
    """Return whether the Secret exists and belongs to neither the operator nor cert-manager."""
    return secret is not None and not is_issued_for_region(secret["metadata"])


def decode_data(secret: Manifest | None) -> dict[str, bytes]:
    """Return the Secret's decoded data. A value that is not valid base64 becomes empty."""
    return {key: _decode(value) for key, value in ((secret or {}).get("data") or {}).items()}


def last_changed(secret: Manifest) -> float:
    """Return the Unix timestamp of the operator's last write to the Secret."""
    metadata = secret["metadata"]
    try:
        return parse_time((metadata.get("annotations") or {})[labels.CHANGED])
    except (KeyError, ValueError):
        return parse_time(metadata["creationTimestamp"])


def _decode(value: str | None) -> bytes:
    try:
        return base64.b64decode(value or "", validate=True)
    except binascii.Error:
        return b""
