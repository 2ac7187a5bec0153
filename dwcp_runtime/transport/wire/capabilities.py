"""Optional protocol features and limits. Each peer offers its own in HELLO; both use the common subset.

If either peer lacks `LINKS`, each name of a hard-linked file becomes a separate file.

`dwcp` offers every capability, unless it restricts a connection: the download of one file accepts only that
file, and only enrolled hosts get RENEWAL.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import IntFlag
from typing import Final

from dwcp_runtime.transport.wire import limits


class Capability(IntFlag):
    """Optional protocol features, as bits in HELLO. A bit never changes its meaning."""

    ZSTD = 1
    """Blocks may be compressed."""
    PREFIX = 2
    """Blocks may refer to a baseline."""
    REFERENCES = 4
    """Blocks may refer to pages that the receiver has reported as known."""
    SPARSE = 8
    """All-zero blocks are sent without a body."""
    ALLOCATION = 16
    """The sender announces the file's allocated size, so that a receiver without enough space can refuse
    early.
    """
    BUNDLES = 32
    """Many files may be sent as one bundle, which the receiver unpacks."""
    GET = 64
    """A receiver may open the connections and request a file."""
    TRACE = 128
    """The sender passes on the trace context of the transfer."""
    POINTS = 256
    """The receiver stores recovery points of VMs."""
    PUT = 512
    """The sender may specify how to store a file, and may send a file whose size is not yet known."""
    TREES = 1024
    """A bundle may compare whole directories, be a dry run, and carry more information about its entries."""
    ASK = 2048
    """A client may list and remove files in the receiver's directory."""
    ORIGIN = 4096
    """The sender states which version of a file it sends, and which existing file that may replace."""
    UUID = 8192
    """The receiver identifies a VM by the UUID in the names of its recovery point's files."""
    RENEWAL = 16384
    """A host may request its renewed certificate from the receiver."""
    LINKS = 32768
    """A bundle may create a hard link to an existing file."""
    RETENTION = 65536
    """The sender may request a retention policy in the names of a recovery point's files. The receiver then
    prunes first, and reports how much space that retention needs.
    """
    SYNC_REPORTS = 131072
    """A host may report why it could not send a recovery point."""
    ZERO_RUNS = 262144
    """The receiver may list the all-zero blocks that it has as runs, instead of one digest for each."""
    REUSE = 524288
    """Bundles may follow each other on one control connection, which may also carry their blocks."""
    STALLS = 1048576
    """The receiver reports that its volume hangs. A peer that does not offer this is refused."""


SINGLE_FILE: Final = (
    Capability.ZSTD
    | Capability.PREFIX
    | Capability.REFERENCES
    | Capability.SPARSE
    | Capability.ALLOCATION
    | Capability.TRACE
    | Capability.STALLS
)
"""The capabilities that serve the transfer of a single file and permit no other operation."""
ALL: Final = Capability(sum(Capability))
NONE: Final = Capability(0)


@dataclass(frozen=True, kw_only=True)
class Offer:
    """The capabilities, limits and program name that one side sends in HELLO."""

    capabilities: Capability = ALL
    max_block: int = limits.MAX_BLOCK
    max_streams: int = limits.MAX_STREAMS
    agent: str = ""


@dataclass(frozen=True, kw_only=True)
class Agreement:
    """The negotiated capabilities and limits, which are identical on both sides."""

    capabilities: Capability
    max_block: int
    max_streams: int


def agree(local: Offer, remote: Offer) -> Agreement:
    """Return the common capabilities and the lower limits. Unknown capability bits are dropped."""
    return Agreement(
        capabilities=local.capabilities & remote.capabilities & ALL,
        max_block=min(local.max_block, remote.max_block),
        max_streams=min(local.max_streams, remote.max_streams),
    )
