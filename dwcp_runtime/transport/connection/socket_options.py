"""Set the TCP options of a connection: congestion control, buffer sizes, pacing and the receive window."""

from __future__ import annotations

import socket
import struct
from dataclasses import dataclass
from pathlib import Path
from typing import Final

SO_MAX_PACING_RATE: Final = 47
"""From Linux's asm-generic/socket.h. Python's `socket` module does not define it."""

TCP_NOTSENT_LOWAT: Final = 25
"""From Linux's linux/tcp.h. Some builds of Python, such as conda-forge's, do not define it."""

_UNLIMITED_RATE: Final = (1 << 64) - 1
"""The pacing rate that the kernel treats as no limit."""

MAX_UNSENT_BYTES: Final = 1 << 20
"""The unsent bytes that the kernel may buffer (TCP_NOTSENT_LOWAT). The socket becomes writable when half is
left. That lasts 4 ms at 1 Gbit/s, which covers event loop delays and still lets a stream pick its next block
late.
"""

RECEIVE_WINDOW_BYTES: Final = 1 << 20
"""The initial receive window of a data connection on a long path. Eight such connections carry 450 Mbit/s at
150 ms RTT. The kernel also buffers this much for a receiver that does not read.
"""


@dataclass(frozen=True, kw_only=True)
class SocketOptions:
    nodelay: bool = True
    congestion: str = "bbr"
    """The congestion control algorithm. A kernel that lacks it keeps its default."""
    send_buffer: int | None = None
    """The size in bytes, or None to let the kernel autotune it."""


def required_buffer_size(bytes_per_second: float, rtt: float, ceiling: int) -> int | None:
    """Return the buffer size with which one stream can carry `bytes_per_second` at an RTT of `rtt` seconds.

    The size is twice the bandwidth-delay product, because lost bytes stay in the buffer for another round
    trip. Setting a size disables autotuning, so the result is None if autotuning, which goes up to `ceiling`,
    is enough.
    """
    product = int(2 * bytes_per_second * rtt)
    return product if product > ceiling else None


def max_autotuned_send_buffer(file: Path = Path("/proc/sys/net/ipv4/tcp_wmem")) -> int:
    """Return the largest send buffer in bytes that autotuning gives a socket, or 0 if that cannot be read."""
    try:
        return int(file.read_text(encoding="ascii").split()[-1])
    except (OSError, ValueError, IndexError):
        return 0


def apply(sock: socket.socket, options: SocketOptions) -> None:
    """Set `options` on a socket, ignoring those that the kernel does not support.

    Call this before connecting: buffer sizes determine the window scale, which the TCP handshake negotiates.
    """
    _try_set(sock, socket.IPPROTO_TCP, socket.TCP_NODELAY, int(options.nodelay))
    if hasattr(socket, "TCP_CONGESTION"):
        _try_set(sock, socket.IPPROTO_TCP, TCP_NOTSENT_LOWAT, MAX_UNSENT_BYTES)
        _try_set(sock, socket.IPPROTO_TCP, socket.TCP_CONGESTION, options.congestion.encode())
    if options.send_buffer is not None:
        _try_set(sock, socket.SOL_SOCKET, socket.SO_SNDBUF, options.send_buffer)


def set_pacing_rate(sock: socket.socket, bytes_per_second: int | None) -> None:
    """Limit a socket's send rate, or remove the limit with None. The rate can be changed at any time."""
    rate = _UNLIMITED_RATE if bytes_per_second is None else bytes_per_second
    # Kernels before 4.20 take a 32-bit value, whose maximum means no limit.
    if not _try_set(sock, socket.SOL_SOCKET, SO_MAX_PACING_RATE, struct.pack("=Q", rate)):
        _try_set(sock, socket.SOL_SOCKET, SO_MAX_PACING_RATE, struct.pack("=I", min(rate, 0xFFFFFFFF)))


def widen_receive_window(sock: socket.socket, size: int) -> None:
    """Raise the initial receive window to up to `size` bytes, without disabling autotuning.

    Autotuning alone doubles the window once per round trip, as measured by the receiver, which stalls a
    sender that doubles its rate just as often.

    Setting SO_RCVLOWAT briefly has this effect: tcp_set_rcvlowat in Linux's net/ipv4/tcp.c grows the buffer
    to fit and never shrinks it. Setting the buffer size directly would disable autotuning.
    """
    _try_set(sock, socket.SOL_SOCKET, socket.SO_RCVLOWAT, size)
    _try_set(sock, socket.SOL_SOCKET, socket.SO_RCVLOWAT, 1)


def congestion_control(sock: socket.socket) -> str:
    """Return the congestion control algorithm that the socket actually uses, or "" if it is unknown."""
    if not hasattr(socket, "TCP_CONGESTION"):
        return ""
    try:
        name = sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, 16)
    except OSError:
        return ""
    return name.split(b"\0", 1)[0].decode("ascii", "replace")


def _try_set(sock: socket.socket, level: int, option: int, value: int | bytes) -> bool:
    try:
        sock.setsockopt(level, option, value)
    except (OSError, OverflowError):
        return False
    return True
