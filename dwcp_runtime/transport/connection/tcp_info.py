"""Read the fields of the kernel's `struct tcp_info` that the transport bases its decisions on."""

from __future__ import annotations

import socket
import struct
from dataclasses import dataclass
from typing import Final

MAX_NEAR_RTT_SECONDS: Final = 0.002
"""A path with an RTT up to this is *near*: it stays within a rack or a building."""

_LAYOUT: Final = struct.Struct("=16x I 4x I 40x I 28x I 16x Q 16x I I 4x I 8x Q Q Q I 4x Q Q")
"""From Linux's include/uapi/linux/tcp.h, where fields are only ever appended. Older kernels return a shorter
struct, and the missing fields read as 0.
"""

_MIN_RTT_INDEX: Final = 6
_TIME_FIELD_INDEXES: Final = (2, _MIN_RTT_INDEX, 8, 9, 10)

_SECONDS_PER_MICROSECOND: Final = 1e-6
"""The kernel reports times in microseconds."""

_U32: Final = (1 << 32) - 1


@dataclass(frozen=True, slots=True)
class TcpInfo:
    """A snapshot of one connection's statistics, in the order of the struct.

    Times are in seconds. Totals count from the start of the connection.
    """

    mss: int
    """The maximum segment size in bytes."""
    unacked: int
    """Segments that were sent but not yet acknowledged."""
    rtt: float
    retrans_total: int
    """Retransmitted segments."""
    bytes_acked: int
    notsent: int
    """Bytes in the send buffer that have not been sent yet."""
    min_rtt: float
    """The lowest RTT observed, or 0 before the first sample."""
    data_segs_out: int
    """Data segments sent, including retransmissions, modulo 2^32."""
    busy_time: float
    """The time during which there was data to send."""
    rwnd_limited: float
    """The part of `busy_time` in which the receiver's window was full."""
    sndbuf_limited: float
    """The part of `busy_time` in which the send buffer was too small."""
    delivered: int
    """Segments delivered, in order or not, modulo 2^32."""
    bytes_sent: int
    """Includes retransmissions."""
    bytes_retrans: int

    @property
    def is_near(self) -> bool:
        return 0 < self.min_rtt <= MAX_NEAR_RTT_SECONDS

    def bytes_delivered_since(self, before: TcpInfo) -> int:
        """Estimate the bytes delivered since an earlier snapshot, counting every segment as full."""
        return ((self.delivered - before.delivered) & _U32) * self.mss

    def segments_sent_since(self, before: TcpInfo) -> int:
        return (self.data_segs_out - before.data_segs_out) & _U32


def parse(data: bytes) -> TcpInfo:
    fields = list(_LAYOUT.unpack(data[: _LAYOUT.size].ljust(_LAYOUT.size, b"\0")))
    if fields[_MIN_RTT_INDEX] == _U32:
        # The kernel reports all ones until it has a sample.
        fields[_MIN_RTT_INDEX] = 0
    for index in _TIME_FIELD_INDEXES:
        fields[index] *= _SECONDS_PER_MICROSECOND
    return TcpInfo(*fields)


def read(sock: socket.socket) -> TcpInfo | None:
    """Return a snapshot of a connected TCP socket, or None if it is closed or the kernel has no TCP_INFO."""
    if not hasattr(socket, "TCP_INFO"):
        return None
    try:
        return parse(sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _LAYOUT.size))
    except OSError:
        return None
