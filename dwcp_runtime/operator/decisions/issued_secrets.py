"""The Secrets that the operator makes: how they look, whose one is, and what it holds."""

from __future__ import annotations

import base64
import binascii
from collections.abc import Mapping
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions.conditions import moment
from dwcp_runtime.operator.kube.kind import SECRETS, Kind

_CERTIFICATE: Final = "cert-manager.io/certificate-name"


def secret(
    name: str, data: Mapping[str, bytes | None], *, app: str, component: str, of: Kind = SECRETS
) -> Manifest:
    """One that the operator makes anew where there is none: no backup needs it. None takes a key away."""
    marks = {labels.MANAGED_BY_KEY: names.OPERATOR, labels.NO_BACKUP: "true"}
    return of.made(
        name,
        {**labels.standard(app, component=component), **marks},
        data={key: value and base64.b64encode(value).decode() for key, value in data.items()},
    )


def by_operator(metadata: Mapping[str, Any]) -> bool:
    """Whether a region's operator has made an object, in whatever version. Others may have been first, and a
    name isn't proof."""
    return bool((metadata.get("labels") or {}).get(labels.MANAGED_BY_KEY) == names.OPERATOR)


def for_region(metadata: Mapping[str, Any]) -> bool:
    """Whether it is a Secret of the operator's, or one that cert-manager has made in its place."""
    return by_operator(metadata) or _CERTIFICATE in (metadata.get("annotations") or {})


def is_foreign(found: Manifest | None) -> bool:
    return found is not None and not for_region(found["metadata"])


def content(found: Manifest | None) -> dict[str, bytes]:
    """What can't be read is empty."""
    return {key: _decoded(value) for key, value in ((found or {}).get("data") or {}).items()}


def changed(found: Manifest) -> float:
    """When the operator last wrote it, in seconds since 1970."""
    metadata = found["metadata"]
    try:
        return moment((metadata.get("annotations") or {})[labels.CHANGED])
    except (KeyError, ValueError):
        return moment(metadata["creationTimestamp"])


def _decoded(value: str | None) -> bytes:
    try:
        return base64.b64decode(value or "", validate=True)
    except binascii.Error:
        return b""
