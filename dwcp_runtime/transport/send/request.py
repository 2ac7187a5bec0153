"""The parameters of a transfer, as passed to a sender."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final, Self

from dwcp_runtime.transport.file_version import OLDER
from dwcp_runtime.transport.path_confinement import Boundary
from dwcp_runtime.transport.send.block_source import BlockSource
from dwcp_runtime.transport.send.connections import ControlConnectionCache
from dwcp_runtime.transport.wire.capabilities import NONE, Capability, Offer
from dwcp_runtime.transport.wire.frames import NO_STORE_FLAGS, StoreFlags
from dwcp_runtime.transport.wire.limits import DEFAULT_BLOCK
from dwcp_runtime.transport.wire.runs import Run

MAX_CONTROL_CONNECTION_BYTES: Final = 32 << 20
"""Up to this many bytes need no data connection, if only a part of them has changed."""

BYTES_PER_STREAM: Final = 4 << 20
"""One more data connection is worth its handshake for each this many bytes."""


@dataclass(frozen=True, kw_only=True)
class DiskDelta:
    """Describes how a disk differs from an older version."""

    root: bytes
    """The root digest of the older version."""
    changes: Sequence[Run]
    """The runs of blocks that may differ."""
    written: Callable[[int, int], Sequence[tuple[int, int]]]
    """Given a start and an end offset, returns the page-aligned (start, end) ranges between them that may
    differ.
    """


@dataclass(frozen=True, kw_only=True)
class SendRequest:
    """What to send and how."""

    path: Path | None = None
    """The file to send. None if `source` is given."""
    source: Callable[[], BlockSource] | None = None
    """Opens the source to send instead of a file. Called in a worker thread."""
    name: str
    """The name under which the receiver stores the file."""
    boundary: Boundary | None = None
    """A file that is outside this boundary when it is opened is not read."""
    is_download: bool = False
    """Whether the receiver requested the file by this name. It then stores the file under a name that it
    chooses.
    """
    peer: str
    """The receiver's name in messages."""
    streams: tuple[int, int] = (1, 64)
    """The minimum and maximum number of data connections."""
    lossy_start_streams: int = 1
    """Without BBR, grow to this many data connections at once if packet loss slows the transfer's start."""
    level: int = 9
    """The maximum zstd level; 0 sends everything uncompressed."""
    rate_limit: int | None = None
    """The maximum rate of the whole transfer, in bits per second."""
    current_rate_limit: Callable[[], int | None] = lambda: None
    """Returns a rate limit that can change over time, in bits per second. Called repeatedly."""
    block_size: int = DEFAULT_BLOCK
    baseline: Path | None = None
    """An older version of the file that the receiver may also have."""
    congestion: str = "bbr"
    retry_timeout: float = 60.0
    """Stop retrying lost connections after this many seconds without progress."""
    force_mounted: bool = False
    """Send a block device even if it is mounted read-write."""
    source_name: str | None = None
    """The file's name on the sender. If it is set, the receiver is told which version it is getting."""
    replaces: str = OLDER
    """The precondition for replacing an existing file; see `Origin`."""
    store_flags: StoreFlags = NO_STORE_FLAGS
    """Options for storing the file. They require a receiver that supports PUT."""
    is_bundle: bool = False
    """Whether the file is a bundle, which the receiver unpacks. `name` is then only a label."""
    delta: DiskDelta | None = None
    """The known changes since an older version that the receiver may have. Used for the disks of recovery
    points.
    """
    connection_cache: ControlConnectionCache | None = None
    """Provides a control connection to reuse, and takes it back afterwards. Used for bundles and the parts
    of recovery points.
    """
    use_control_connection: bool = False
    """Send the blocks on the control connection, because they are too few for a data connection. Used for the
    parts of recovery points, and for small bundles.
    """
    needs: Capability = NONE
    """Capabilities that the receiver must have, or nothing is sent. Checking them costs a round trip."""
    offer: Offer = field(default_factory=Offer)

    def with_streams_for(self, count: int) -> Self:
        """Return a copy that uses no more data connections than are worthwhile for `count` bytes."""
        useful_streams = 1 + count // BYTES_PER_STREAM
        low, high = self.streams
        return replace(self, streams=(min(low, useful_streams), min(high, useful_streams)))
