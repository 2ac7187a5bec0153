"""What a caller asks of a sender."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final, Self

from dwcp_runtime.transport.file_version import OLDER
from dwcp_runtime.transport.send.block_source import BlockSource
from dwcp_runtime.transport.send.connections import ControlConnectionCache
from dwcp_runtime.transport.wire.capabilities import NONE, Capability, Offer
from dwcp_runtime.transport.wire.frames import NO_STORE_FLAGS, StoreFlags
from dwcp_runtime.transport.wire.limits import DEFAULT_BLOCK
from dwcp_runtime.transport.wire.runs import Run

MAX_CONTROL_CONNECTION_BYTES: Final = 32 << 20
"""Bytes that need no data connection, where only a part of them has changed."""

BYTES_PER_STREAM: Final = 4 << 20
"""Bytes for which another data connection is worth its handshake."""


@dataclass(frozen=True, kw_only=True)
class DiskDelta:
    """How a disk differs from an older version."""

    root: bytes
    """That of the older one."""
    changes: Sequence[Run]
    """Blocks that may differ."""
    written: Callable[[int, int], Sequence[tuple[int, int]]]
    """The parts of the bytes from one offset to another that may differ, likewise, in whole pages."""


@dataclass(frozen=True, kw_only=True)
class SendRequest:
    """What to send and how."""

    path: Path | None = None
    """The file. None where `source` is given."""
    source: Callable[[], BlockSource] | None = None
    """Opens what is sent in place of a file; called in a thread."""
    name: str
    """Where the receiver stores the file."""
    served_root: Path | None = None
    """The folder that is served: what lies elsewhere when it is opened, or is the receiver's own, is not
    read."""
    is_download: bool = False
    """Whether the receiver asked for the file by this name. It then stores it under one of its own."""
    peer: str
    """What messages call the receiver."""
    streams: tuple[int, int] = (1, 64)
    """The fewest and the most data connections."""
    level: int = 9
    """The highest zstd level; 0 sends everything raw."""
    rate_limit: int | None = None
    """Most bits per second of the whole transfer."""
    current_rate_limit: Callable[[], int | None] = lambda: None
    """The same where it changes with time; asked again and again."""
    block_size: int = DEFAULT_BLOCK
    baseline: Path | None = None
    """An older version of the file that the receiver may have, too."""
    congestion: str = "bbr"
    retry_timeout: float = 60.0
    """Seconds without progress after which lost connections are not tried again."""
    force_mounted: bool = False
    """Send a block device also while it is mounted for writing."""
    source_name: str | None = None
    """What the sender calls the file. With it the receiver hears which version it gets."""
    replaces: str = OLDER
    """See `Origin`."""
    store_flags: StoreFlags = NO_STORE_FLAGS
    """How it is to be stored. The receiver has to know PUT."""
    is_bundle: bool = False
    """Whether the file is a bundle, which the receiver unpacks. `name` is then only what it is called."""
    delta: DiskDelta | None = None
    """An older version that the receiver may have, where it is known what changed. For disks of points."""
    connection_cache: ControlConnectionCache | None = None
    """Whose connection is used, and gets it back for what follows. For parts of points."""
    use_control_connection: bool = False
    """Whether there are too few blocks for a data connection. For parts of points."""
    needs: Capability = NONE
    """What the receiver must be able to do, or nothing is sent. Asking for it costs a round trip."""
    offer: Offer = field(default_factory=Offer)

    def with_streams_for(self, count: int) -> Self:
        """The same with no more data connections than are worth it for so many bytes."""
        useful_streams = 1 + count // BYTES_PER_STREAM
        low, high = self.streams
        return replace(self, streams=(min(low, useful_streams), min(high, useful_streams)))
