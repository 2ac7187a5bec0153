"""The retention that a sender requests before its recovery point is complete. No I/O.

`--keep` is part of the record, but the record arrives last, and a full replica store never receives it. With
the RETENTION capability, the sender therefore also puts it into the name of each file:

    recovery-points/VM/next[@UUID]+keep=N+start=DIGEST/DISK.raw

`N` is the sender's `--keep`. `DIGEST` is the first 16 bytes, in hexadecimal, of the BLAKE3 hash of the VM's
latest failover ID, or of the empty string if it has none.

Before each disk, a receiver that is short of space prunes to `N`: either the current or the diverged recovery
points, whichever `DIGEST` belongs to. It ignores `N` if it does not know the failover ID.

A receiver without reflinks reports the cost of retention with a VM's first recovery point, and with each one
while the retention does not fit. It sends UNPACKED with entry 0 CHANGED before the record's FINISHED. The
detail is a JSON array: the bytes of one recovery point, `N`, the number of recovery points in the receiver's
own policy, and the bytes available to the VM. A sender whose record lists `keep` under `omitted` gets this
report too.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

from blake3 import blake3

from dwcp_runtime.vms.recovery_points.failover_state import ORIGINAL_SIDE, FailoverState
from dwcp_runtime.vms.recovery_points.vm_config import FailoverIds

_MAX_KEEP: Final = 999_999_999
_IN_NAME: Final = re.compile(r"([^/]+/[^/]+/[^/+]+)\+keep=([1-9][0-9]{0,8})\+start=([0-9a-f]{32})(/[^/]+)")


@dataclass(frozen=True, kw_only=True)
class RetentionRequest:
    keep: int
    start_digest: str
    """Digest of the VM's latest failover ID. The ID itself is a secret, and file names appear in logs."""

    @classmethod
    def for_vm(cls, keep: int, failover_ids: FailoverIds) -> RetentionRequest:
        """Return the request of a VM whose definition contains `failover_ids`."""
        return cls(keep=min(keep, _MAX_KEEP), start_digest=_digest(failover_ids))

    def add_to(self, name: str) -> str:
        """Add the request to the name of a disk or record."""
        directory, _, file = name.rpartition("/")
        return f"{directory}+keep={self.keep}+start={self.start_digest}/{file}"

    def is_diverged(self, failovers: FailoverState) -> bool | None:
        """Whether the sender's recovery point will be stored as diverged.

        None if its failover ID is unknown here, so that only the record can decide.
        """
        for failover_ids in ((), *((failover_id,) for failover_id in failovers.lineage.known)):
            if _digest(failover_ids) == self.start_digest:
                return failovers.after_point(failover_ids)[1]
        return None


def split_request(name: str) -> tuple[str, RetentionRequest | None]:
    """Return the name without its request, and the request if the name has one."""
    match = _IN_NAME.fullmatch(name)
    if match is None:
        return name, None
    return match[1] + match[4], RetentionRequest(keep=int(match[2]), start_digest=match[3])


def _digest(failover_ids: FailoverIds) -> str:
    return blake3((failover_ids[-1] if failover_ids else ORIGINAL_SIDE).encode()).hexdigest(16)
