"""The progress of a running or finished transfer.

The progress bar, `--json`, the admin API and the metrics all use this one structure.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import asdict, dataclass, field
from enum import StrEnum
from typing import Any, Final

from dwcp_runtime.transport.file_version import Version


class Limit(StrEnum):
    """The bottleneck of a transfer. Every moment of a transfer is attributed to exactly one."""

    LINK = "link"
    """The network path between the two sides."""
    RECEIVER_WINDOW = "receiver-window"
    """The TCP receive window is too small for the path."""
    SEND_BUFFER = "send-buffer"
    """The TCP send buffer is too small for the path."""
    CPU = "cpu"
    """The CPU on either side, excluding time spent encoding."""
    DISK_SOURCE = "disk-source"
    DISK_SINK = "disk-sink"
    ENCODER = "encoder"


class State(StrEnum):
    CONNECTING = "connecting"
    RUNNING = "running"
    DONE = "done"
    FAILED = "failed"
    CANCELLED = "cancelled"


FINAL_STATES: Final = frozenset({State.DONE, State.FAILED, State.CANCELLED})


@dataclass(frozen=True, kw_only=True)
class Progress:
    """A snapshot of a transfer. Sizes are in bytes, times in seconds and rates in bytes per second."""

    transfer: str
    """The transfer ID on the wire, in hexadecimal."""
    name: str
    """The name under which the receiver stores the file."""
    peer: str
    direction: str
    """`out` if this side sends the file, otherwise `in`."""
    state: State
    size: int = 0
    durable: int = 0
    """Bytes of the file that the receiver has on disk."""
    resumed: int = 0
    """The part of `durable` that the receiver already had before this run."""
    wire: int = 0
    """Bytes in the frames that carried blocks, excluding TLS overhead."""
    resent: int = 0
    """Bytes of the file that were sent more than once in this run."""
    duplicated: int = 0
    """The part of `resent` that was slow, not lost. Near the end, blocks in a slow stream are also sent on
    another one.
    """
    begun: float | None = None
    """Unix time at which the transfer started."""
    ended: float | None = None
    """Unix time at which the transfer ended; None while it is running."""
    version: Version | None = None
    elapsed: float = 0.0
    rate: float = 0.0
    """Bytes of the file that become durable per second."""
    streams: int = 0
    """The current number of data connections; 0 after the transfer has ended."""
    most_streams: int = 0
    lost_streams: int = 0
    """Data connections that the sender lost before all blocks had been sent."""
    source_changed: bool = False
    """Whether the file was modified after the transfer began. If so, the transfer fails when it finishes."""
    baseline_used: bool | None = None
    """Whether the receiver has the given baseline; None if no baseline was given."""
    rtt: float = 0.0
    segments: int = 0
    """TCP data segments that the sender sent."""
    retransmits: int = 0
    """The number of `segments` that were retransmissions."""
    congestion: str = ""
    limit: Limit | None = None
    limited: dict[str, float] = field(default_factory=dict)
    blocks: dict[str, int] = field(default_factory=dict)
    """Number of blocks by codec: `zero`, `raw`, `zstd`, `prefix` or `pages`."""
    block_file: dict[str, int] = field(default_factory=dict)
    """Bytes of the file in those blocks, by codec."""
    block_wire: dict[str, int] = field(default_factory=dict)
    """Bytes that those blocks took on the wire, by codec."""
    encoding_failures: int = 0
    """Blocks that were sent unencoded because encoding failed or the receiver could not verify them."""
    level: int | None = None
    """The zstd level in use; None if blocks are sent uncompressed."""
    refused: int = 0
    """Files in a bundle that the receiver could not store as they were sent."""
    error: str | None = None
    """Why the transfer failed or, in the `connecting` state, why it has to reconnect."""
    code: str | None = None

    @property
    def ratio(self) -> float:
        """Bytes of the file made durable in this run per byte sent; 0.0 until something has been sent."""
        return (self.durable - self.resumed) / self.wire if self.wire else 0.0

    def as_json(self) -> dict[str, Any]:
        return {**asdict(self), "ratio": round(self.ratio, 4)}


class BlockTally:
    """Counts blocks, file bytes and wire bytes for each codec."""

    def __init__(self) -> None:
        self.failures = 0
        """Blocks that failed verification at the receiver and were sent again unencoded."""
        self._blocks: Counter[str] = Counter()
        self._file: Counter[str] = Counter()
        self._wire: Counter[str] = Counter()

    def add(self, codec: str, *, count: int = 1, file: int, wire: int) -> None:
        self._blocks[codec] += count
        self._file[codec] += file
        self._wire[codec] += wire

    @property
    def wire(self) -> int:
        return self._wire.total()

    def progress_fields(self) -> dict[str, Any]:
        """Return the corresponding fields of `Progress`."""
        return {
            "blocks": dict(self._blocks),
            "block_file": dict(self._file),
            "block_wire": dict(self._wire),
            "encoding_failures": self.failures,
        }
