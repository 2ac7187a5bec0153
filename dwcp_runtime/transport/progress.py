"""What a transfer tells of itself while it runs and when it ended: one shape for the progress bar, `--json`,
the admin API and the metrics."""

from __future__ import annotations

from collections import Counter
from dataclasses import asdict, dataclass, field
from enum import StrEnum
from typing import Any, Final

from dwcp_runtime.transport.file_version import Version


class Limit(StrEnum):
    """What keeps a transfer from being faster. Every moment of a transfer belongs to one of them."""

    LINK = "link"
    """The network path between both ends."""
    RECEIVER_WINDOW = "receiver-window"
    """The TCP receive window, which is too small for the path."""
    SEND_BUFFER = "send-buffer"
    """The TCP send buffer, which is too small for the path."""
    CPU = "cpu"
    """The processors of either end, but for encoding."""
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
    """A transfer at one moment. Sizes are bytes, times seconds, rates bytes per second."""

    transfer: str
    """The transfer's id on the wire, in hexadecimal."""
    name: str
    """Where the receiver stores the file."""
    peer: str
    direction: str
    """`out` where this end sends the file, else `in`."""
    state: State
    size: int = 0
    durable: int = 0
    """Bytes of the file that the receiver has on disk."""
    resumed: int = 0
    """Those of them that it had before this run."""
    wire: int = 0
    """Bytes of the frames that carried blocks, before TLS."""
    resent: int = 0
    """Bytes of the file that were sent more than once in this run."""
    duplicated: int = 0
    """Those of them that were only late: at the end, what a slow stream still has goes by another one, too.
    """
    begun: float | None = None
    """In seconds since 1970."""
    ended: float | None = None
    """In seconds since 1970; None while it goes on."""
    version: Version | None = None
    elapsed: float = 0.0
    rate: float = 0.0
    """Bytes of the file that become durable per second."""
    streams: int = 0
    """Data connections now; none once the transfer has ended."""
    most_streams: int = 0
    lost_streams: int = 0
    """Data connections that a sender lost before all blocks were on their way."""
    source_changed: bool = False
    """Whether the file was seen to be written to since the transfer began: it will fail at its end."""
    baseline_used: bool | None = None
    """Whether the receiver has the baseline that was given; None without one."""
    rtt: float = 0.0
    segments: int = 0
    """TCP segments with data that a sender sent."""
    retransmits: int = 0
    """Those of them that were sent again."""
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
    """Blocks that could not be encoded, or whose check failed at the receiver, and that went as they are."""
    level: int | None = None
    """The zstd level in use; None for raw."""
    refused: int = 0
    """Files of a bundle that a receiver could not store as they were sent."""
    error: str | None = None
    """Why the transfer failed; while it is connecting, why it has to connect again."""
    code: str | None = None

    @property
    def ratio(self) -> float:
        """Bytes of the file made durable in this run for each byte sent; 0.0 before anything was sent."""
        return (self.durable - self.resumed) / self.wire if self.wire else 0.0

    def as_json(self) -> dict[str, Any]:
        return {**asdict(self), "ratio": round(self.ratio, 4)}


class BlockTally:
    """By codec: how many blocks, their bytes of the file, and those that they took on the wire."""

    def __init__(self) -> None:
        self.failures = 0
        """Blocks whose check failed at the receiver, and that went again as they are."""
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
        """Those of `Progress`."""
        return {
            "blocks": dict(self._blocks),
            "block_file": dict(self._file),
            "block_wire": dict(self._wire),
            "encoding_failures": self.failures,
        }
