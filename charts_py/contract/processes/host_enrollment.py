"""What `novacron host` writes and `dwcp join` reads: all that a host needs to bring copies to a region."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names
from charts_py.contract.program.user_error import UserError

_KEYS: Final = ("host", "receiver", "region", *names.TLS_FILES)


@dataclass(frozen=True, kw_only=True)
class EnrollmentBundle:
    host: str
    receiver: str
    """`host:port`"""
    region: str
    """The name of the region's agents, which the receiver's certificate has."""
    files: Mapping[str, str]
    """By `names.TLS_FILES`, in PEM."""

    def serialize(self) -> str:
        """A secret: it holds a key."""
        return json.dumps({"host": self.host, "receiver": self.receiver, "region": self.region, **self.files})


def parse_bundle(text: str) -> EnrollmentBundle:
    """Raises UserError."""
    if not text.strip():
        raise UserError(
            "the enrollment bundle is empty; pass the output of `novacron host`, and check whether that "
            "command failed"
        )
    try:
        fields = json.loads(text)
        # Encoding rejects unpaired surrogates, which JSON can express.
        host, receiver, region, *files = (str(fields[key]).encode().decode() for key in _KEYS)
    except (ValueError, KeyError, TypeError, RecursionError) as error:
        raise UserError(
            "the enrollment bundle is invalid or incomplete; pass the whole output of `novacron host`"
        ) from error
    return EnrollmentBundle(
        host=host, receiver=receiver, region=region, files=dict(zip(names.TLS_FILES, files, strict=True))
    )
