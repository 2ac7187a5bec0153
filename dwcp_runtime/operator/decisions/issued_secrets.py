"""The Secrets that the operator makes: how they look, whose one is, and what it holds."""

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
    """One that the operator makes anew where there is none: no backup needs it. None takes a key away."""
    extra_labels = {labels.MANAGED_BY_KEY: names.OPERATOR, labels.NO_BACKUP: "true"}
    return kind.manifest(
        name,
        {**labels.standard(app, component=component), **extra_labels},
        data={key: value and base64.b64encode(value).decode() for key, value in data.items()},
    )


def is_managed_by_operator(metadata: Mapping[str, Any]) -> bool:
    """Whether a region's operator has made an object, in whatever version. Others may have been first, and a
    name isn't proof."""
    return bool((metadata.get("labels") or {}).get(labels.MANAGED_BY_KEY) == names.OPERATOR)


def is_issued_for_region(metadata: Mapping[str, Any]) -> bool:
    """Whether it is a Secret of the operator's, or one that cert-manager has made in its place."""
    return is_managed_by_operator(metadata) or _CERT_MANAGER_ANNOTATION in (metadata.get("annotations") or {})


def is_foreign(secret: Manifest | None) -> bool:
    return secret is not None and not is_issued_for_region(secret["metadata"])


def decode_data(secret: Manifest | None) -> dict[str, bytes]:
    """What can't be read is empty."""
    return {key: _decode(value) for key, value in ((secret or {}).get("data") or {}).items()}


def last_changed(secret: Manifest) -> float:
    """When the operator last wrote it, in seconds since 1970."""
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
