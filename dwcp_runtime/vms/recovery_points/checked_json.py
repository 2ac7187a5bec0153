"""JSON objects that contain their own checksum, so that a flipped bit does not pass as another value.

Earlier releases ignore the field `checksum`, and omit it when they write the file.

The checksum is the SHA-256 of all other fields, as compact JSON with sorted keys. A file without a checksum
is accepted, so remove the checksum from a file that you edit.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from datetime import datetime
from typing import Any, Final

_FIELD: Final = "checksum"


def encode(fields: Mapping[str, Any]) -> bytes:
    return json.dumps({**fields, _FIELD: _checksum(fields)}, default=datetime.isoformat, indent=2).encode()


def check(text: bytes) -> bool:
    """Return whether a JSON object has a checksum. Raises ValueError if the checksum does not match."""
    fields = json.loads(text)
    if not isinstance(fields, dict):
        raise ValueError("the file is not a JSON object")
    stored = fields.pop(_FIELD, None)
    if stored not in (None, _checksum(fields)):
        raise ValueError("the file does not match its checksum")
    return stored is not None


def _checksum(fields: Mapping[str, Any]) -> str:
    canonical = json.dumps(fields, default=datetime.isoformat, sort_keys=True, separators=(",", ":"))
    return hashlib.sha256(canonical.encode()).hexdigest()
