"""`python -m tests.acp.delay PORT...`: delay every frame between these ports and their bridge.

This replaces netem on kernels that lack it. Each port is removed from the bridge, a tap device takes its
place, and frames are relayed between the two after a delay. Each line on standard input sets the delay, in
seconds.

Frames keep their `virtio_net_hdr`, so checksum and segmentation offloads are passed on to the other end.
"""

from __future__ import annotations

import fcntl
import os
import select
import socket
import struct
import subprocess
import sys
import time
from collections import deque

_TUNSETIFF = 0x400454CA
_TUNSETOFFLOAD = 0x400454D0
_TAP_WITHOUT_INFO_WITH_HEADER = 0x0002 | 0x1000 | 0x4000
_CHECKSUMS_AND_SEGMENTS = 0x01 | 0x02 | 0x04
_SOL_PACKET = 263
_PACKET_VNET_HDR = 15
_ALL_PROTOCOLS = 0x0003
_MAX_FRAME_BYTES = 70_000


class DelayedLink:
    """One delayed port. `due` holds the queued frames as (delivery time, file descriptor, frame)."""

    def __init__(self, port: str) -> None:
        self.tap = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        name = f"{port}-tap"
        fcntl.ioctl(
            self.tap, _TUNSETIFF, struct.pack("16sH22x", name.encode(), _TAP_WITHOUT_INFO_WITH_HEADER)
        )
        fcntl.ioctl(self.tap, _TUNSETOFFLOAD, _CHECKSUMS_AND_SEGMENTS)
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(_ALL_PROTOCOLS))
        self.socket.setsockopt(_SOL_PACKET, _PACKET_VNET_HDR, 1)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 24)
        self.socket.bind((port, 0))
        self.socket.setblocking(False)
        for args in (f"link set {port} nomaster", f"link set {name} master hub up"):
            subprocess.run(["ip", *args.split()], check=True)
        self.due: deque[tuple[float, int, bytes]] = deque()

    def read(self, source: int, now: float, delay: float) -> None:
        try:
            while True:
                if source == self.tap:
                    self.due.append((now + delay, self.socket.fileno(), os.read(self.tap, _MAX_FRAME_BYTES)))
                    continue
                frame, address = self.socket.recvfrom(_MAX_FRAME_BYTES)
                # The socket also receives the frames that this process sent to the port.
                if address[2] != socket.PACKET_OUTGOING:
                    self.due.append((now + delay, self.tap, frame))
        except BlockingIOError:
            return

    def write(self, now: float) -> None:
        while self.due and self.due[0][0] <= now:
            _, target, frame = self.due.popleft()
            try:
                os.write(target, frame)
            except OSError:
                # The link is full or down. A real link would drop the frame too.
                continue


def main() -> None:
    links = [DelayedLink(port) for port in sys.argv[1:]]
    delay = 0.0
    links_by_fd = {fd: link for link in links for fd in (link.tap, link.socket.fileno())}
    poll = select.epoll()
    for fd in (*links_by_fd, sys.stdin.fileno()):
        poll.register(fd, select.EPOLLIN)
    print("up", flush=True)
    while True:
        next_due = min((link.due[0][0] for link in links if link.due), default=None)
        wait = None if next_due is None else max(0.0, next_due - time.monotonic())
        for fd, _ in poll.poll(wait):
            if fd == sys.stdin.fileno():
                text = sys.stdin.readline()
                if not text:
                    return
                delay = float(text)
                print("set", flush=True)
            else:
                links_by_fd[fd].read(fd, time.monotonic(), delay)
        now = time.monotonic()
        for link in links:
            link.write(now)


if __name__ == "__main__":
    main()
