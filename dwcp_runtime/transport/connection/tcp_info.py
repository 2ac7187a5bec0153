"""What the kernel says of a connection: the fields of its `struct tcp_info` that decide something here."""

from __future__ import annotations

import socket
import struct
from dataclasses import dataclass
from typing import Final

MAX_NEAR_RTT_SECONDS: Final = 0.002
"""Longest round trip of a near path in seconds: one within a rack or a building."""

_LAYOUT: Final = struct.Struct("=16x I 4x I 40x I 28x I 16x Q 16x I I 4x I 8x Q Q Q I 4x Q Q")
"""By Linux's include/uapi/linux/tcp.h, which only ever appends. A shorter struct is that of an older kernel;
what it lacks is 0."""

_MIN_RTT_INDEX: Final = 6
_TIME_FIELD_INDEXES: Final = (2, _MIN_RTT_INDEX, 8, 9, 10)
"""The places of fields that are times."""

_SECONDS_PER_MICROSECOND: Final = 1e-6
"""The kernel counts microseconds."""

_U32: Final = (1 << 32) - 1


@dataclass(frozen=True, slots=True)
class TcpInfo:
    """One connection at one moment, its fields as they lie in the struct. Times are seconds. Totals count
    from its start."""

    mss: int
    """Bytes of a full segment."""
    unacked: int
    """Segments that were sent and not acknowledged."""
    rtt: float
    retrans_total: int
    """Segments that were sent again."""
    bytes_acked: int
    notsent: int
    """Bytes that wait in the kernel to be sent."""
    min_rtt: float
    """The shortest round trip that was seen; 0 before there was one."""
    data_segs_out: int
    """Segments with data, each time that one was sent, modulo 2^32."""
    busy_time: float
    """Time with something to send."""
    rwnd_limited: float
    """The part of `busy_time` in which the receiver's window was full."""
    sndbuf_limited: float
    """The part of `busy_time` in which the send buffer was too small."""
    delivered: int
    """Segments that arrived, in order or not, modulo 2^32."""
    bytes_sent: int
    """With what was sent again."""
    bytes_retrans: int

    @property
    def is_near(self) -> bool:
        return 0 < self.min_rtt <= MAX_NEAR_RTT_SECONDS

    def bytes_delivered_since(self, before: TcpInfo) -> int:
        """Since an earlier look at the same connection, the last segment counted as full."""
        return ((self.delivered - before.delivered) & _U32) * self.mss

    def segments_sent_since(self, before: TcpInfo) -> int:
        return (self.data_segs_out - before.data_segs_out) & _U32


def parse(data: bytes) -> TcpInfo:
    fields = list(_LAYOUT.unpack(data[: _LAYOUT.size].ljust(_LAYOUT.size, b"\0")))
    if fields[_MIN_RTT_INDEX] == _U32:
        # A kernel that has no sample yet says all ones.
        fields[_MIN_RTT_INDEX] = 0
    for index in _TIME_FIELD_INDEXES:
        fields[index] *= _SECONDS_PER_MICROSECOND
    return TcpInfo(*fields)


def read(sock: socket.socket) -> TcpInfo | None:
    """Of a connected TCP socket; None where the kernel has none to give or the socket is closed."""
    if not hasattr(socket, "TCP_INFO"):
        return None
    try:
        return parse(sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _LAYOUT.size))
    except OSError:
        return None
