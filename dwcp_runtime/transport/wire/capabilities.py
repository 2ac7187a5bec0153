"""What two agents may use with each other: the smaller set of both."""

from __future__ import annotations

from dataclasses import dataclass
from enum import IntFlag
from typing import Final

from dwcp_runtime.transport.wire import limits


class Capability(IntFlag):
    """Optional parts of the protocol, as bits of HELLO. A bit never changes its meaning."""

    ZSTD = 1
    """Blocks may be compressed."""
    PREFIX = 2
    """Blocks may refer to a baseline."""
    REFERENCES = 4
    """Blocks may refer to pages of which the receiver said that it knows them."""
    SPARSE = 8
    """Blocks of zeros go without a body."""
    ALLOCATION = 16
    """The sender says how much of the file is stored, so that a receiver without room refuses at once."""
    BUNDLES = 32
    """Many files may travel as one, which the receiver unpacks."""
    GET = 64
    """A receiver may open the connections and ask for a file."""
    TRACE = 128
    """The sender says of which trace the transfer is a part."""
    POINTS = 256
    """The receiver keeps recovery points of machines."""
    PUT = 512
    """The sender may say how a file is to be stored, and send one whose size it doesn't know yet."""
    TREES = 1024
    """A bundle may compare whole folders, be dry, and say more of its entries."""
    ASK = 2048
    """Who opens a connection may ask what the receiver has, and have it removed."""
    ORIGIN = 4096
    """The sender says which version of a file it sends, and what that may take the place of."""
    UUID = 8192
    """The receiver knows a machine by its UUID, which the names of its parts tell."""
    RENEWAL = 16384
    """A host may ask the receiver for its next certificate."""
    LINKS = 32768
    """A bundle may give a file that is there another name."""
    RETENTION = 65536
    """The sender may request its retention in the names of a recovery point's files. The receiver then prunes
    first, and reports what that retention costs."""


SINGLE_FILE: Final = (
    Capability.ZSTD
    | Capability.PREFIX
    | Capability.REFERENCES
    | Capability.SPARSE
    | Capability.ALLOCATION
    | Capability.TRACE
)
"""What serves the transfer of one file and leads to nothing else."""
ALL: Final = Capability(sum(Capability))
NONE: Final = Capability(0)


@dataclass(frozen=True, kw_only=True)
class Offer:
    capabilities: Capability = ALL
    max_block: int = limits.MAX_BLOCK
    max_streams: int = limits.MAX_STREAMS
    agent: str = ""


@dataclass(frozen=True, kw_only=True)
class Agreement:
    """What both sides may do; equal on both. The fields are those of `Offer`."""

    capabilities: Capability
    max_block: int
    max_streams: int


def agree(local: Offer, remote: Offer) -> Agreement:
    """Bits that nobody here knows are dropped."""
    return Agreement(
        capabilities=local.capabilities & remote.capabilities & ALL,
        max_block=min(local.max_block, remote.max_block),
        max_streams=min(local.max_streams, remote.max_streams),
    )
