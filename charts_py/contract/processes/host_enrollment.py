"""The enrollment bundle that `novacron host` prints and `dwcp join` reads.

It contains everything that a hypervisor host needs to replicate its VMs to a region.
"""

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
    """A host's name and TLS files, and the address of the region that it replicates to."""

    host: str
    receiver: str
    """The region's DWCP endpoint, as `host:port`."""
    region: str
    """The DNS name of the region's agents, which the receiver's certificate must contain."""
    files: Mapping[str, str]
    """The PEM content of each of `names.TLS_FILES`."""

    def serialize(self) -> str:
        """Return the bundle as JSON. The text is secret, because it contains a private key."""
        return json.dumps({"host": self.host, "receiver": self.receiver, "region": self.region, **self.files})


def parse_bundle(text: str) -> EnrollmentBundle:
    """Parse the output of `novacron host`. Raise UserError if it is empty, invalid or incomplete."""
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
