"""What is asked of the kernel for a connection."""

from __future__ import annotations

import socket
import struct
from dataclasses import dataclass
from pathlib import Path
from typing import Final

SO_MAX_PACING_RATE: Final = 47
"""From Linux's asm-generic/socket.h; Python has no name for it."""

_UNLIMITED_RATE: Final = (1 << 64) - 1
"""The pacing rate that the kernel takes for none."""

MAX_UNSENT_BYTES: Final = 1 << 20
"""Bytes that the kernel may hold before they are sent (TCP_NOTSENT_LOWAT). It asks for more when half is
left: 4 ms of a gigabit per second, which covers the event loop's own delays, while a block is still taken
late."""

RECEIVE_WINDOW_BYTES: Final = 1 << 20
"""Bytes that a data connection over a longer path may receive from its beginning: eight of them carry
450 Mbit/s over 150 ms. The kernel holds as many for a receiver that does not read."""


@dataclass(frozen=True, kw_only=True)
class SocketOptions:
    nodelay: bool = True
    congestion: str = "bbr"
    """The congestion control. A kernel that lacks it keeps its own."""
    send_buffer: int | None = None
    """Bytes; None leaves them to the kernel's own tuning."""


def required_buffer_size(bytes_per_second: float, rtt: float, ceiling: int) -> int | None:
    """The size to ask for so that one stream can carry `bytes_per_second` over `rtt` seconds, or None.

    Twice the bandwidth-delay product: lost bytes stay in the buffer for another round trip. Asking for a
    size ends the kernel's own tuning, so there is none to ask for as long as tuning may reach it.
    """
    product = int(2 * bytes_per_second * rtt)
    return product if product > ceiling else None


def max_autotuned_send_buffer(file: Path = Path("/proc/sys/net/ipv4/tcp_wmem")) -> int:
    """The most bytes that the kernel's own tuning gives to a socket; 0 where that cannot be read."""
    try:
        return int(file.read_text(encoding="ascii").split()[-1])
    except (OSError, ValueError, IndexError):
        return 0


def apply(sock: socket.socket, options: SocketOptions) -> None:
    """Ask for everything in `plan`. Never fails for what the kernel does not have.

    Buffers count only when asked for before the connection is made: the window's scale is agreed then.
    """
    _try_set(sock, socket.IPPROTO_TCP, socket.TCP_NODELAY, int(options.nodelay))
    if hasattr(socket, "TCP_CONGESTION"):
        _try_set(sock, socket.IPPROTO_TCP, socket.TCP_NOTSENT_LOWAT, MAX_UNSENT_BYTES)
        _try_set(sock, socket.IPPROTO_TCP, socket.TCP_CONGESTION, options.congestion.encode())
    if options.send_buffer is not None:
        _try_set(sock, socket.SOL_SOCKET, socket.SO_SNDBUF, options.send_buffer)


def set_pacing_rate(sock: socket.socket, bytes_per_second: int | None) -> None:
    """Limit what the kernel sends on a socket, at any time; None lifts it."""
    rate = _UNLIMITED_RATE if bytes_per_second is None else bytes_per_second
    # Kernels before 4.20 take 32 bits, of which the highest value means no limit.
    if not _try_set(sock, socket.SOL_SOCKET, SO_MAX_PACING_RATE, struct.pack("=Q", rate)):
        _try_set(sock, socket.SOL_SOCKET, SO_MAX_PACING_RATE, struct.pack("=I", min(rate, 0xFFFFFFFF)))


def widen_receive_window(sock: socket.socket, size: int) -> None:
    """Have the receive window of a connection start at up to `size` bytes, within the kernel's own tuning,
    which goes on from there. Tuning alone doubles the window once in a round trip that it measures itself,
    and a sender that doubles its rate as often waits for it.

    Wanting so many bytes at once is how to ask for it (tcp_set_rcvlowat of Linux's net/ipv4/tcp.c makes the
    buffer large enough, and does not shrink it). Asking for a buffer's size would end the tuning.
    """
    _try_set(sock, socket.SOL_SOCKET, socket.SO_RCVLOWAT, size)
    _try_set(sock, socket.SOL_SOCKET, socket.SO_RCVLOWAT, 1)


def congestion_control(sock: socket.socket) -> str:
    """The congestion control that the socket really has; empty where it is unknown."""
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
