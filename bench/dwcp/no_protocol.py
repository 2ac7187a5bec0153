"""Transfer a file with only the work that any verified transfer must do, as an upper bound for dwcp.

    no_protocol.py receive FILE HOST:PORT [CERTIFICATES]
    no_protocol.py send    FILE HOST:PORT [CERTIFICATES]

Each core gets one thread and one connection. The sender reads, hashes and sends, and the receiver receives,
hashes and writes. The hashes are not compared, and nothing can be resumed. Any time that a real transfer
needs beyond this is the cost of its other features.
"""

from __future__ import annotations

import os
import socket
import struct
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

from blake3 import blake3

from dwcp_runtime.encoding.page_buffer import page_buffer
from dwcp_runtime.process import tls_context

BLOCK: Final = 1 << 20
_HEADER: Final = struct.Struct("!QHH")
"""Starts each connection: the file size, the connection's first block, and the number of connections."""


def main(role: str, file: str, address: str, certificates: str = "") -> None:
    host, _, port = address.rpartition(":")
    contexts = tls_context.load(Path(certificates)) if certificates else None
    if role == "send":
        count = os.cpu_count() or 1

        def send(first: int) -> None:
            plain = socket.create_connection((host, int(port)))
            with contexts.client.wrap_socket(plain) if contexts else plain as connection:
                _send(Path(file), connection, first, count)

        with ThreadPoolExecutor(count) as threads:
            list(threads.map(send, range(count)))
        return
    target = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
    with socket.create_server((host, int(port))) as server:
        print("listening on", address, flush=True)
        streams: list[tuple[socket.socket, int, int]] = []
        count = 1
        while len(streams) < count:
            plain, _ = server.accept()
            connection = contexts.server.wrap_socket(plain, server_side=True) if contexts else plain
            header = bytearray(_HEADER.size)
            _receive_exactly(connection, memoryview(header))
            size, first, count = _HEADER.unpack(header)
            streams.append((connection, size, first))
    write_lock = threading.Lock()
    with ThreadPoolExecutor(count) as threads:
        list(threads.map(lambda each: _receive(target, each, count, write_lock), streams))


def _send(file: Path, connection: socket.socket, first: int, count: int) -> None:
    source, size = os.open(file, os.O_RDONLY), file.stat().st_size
    connection.sendall(_HEADER.pack(size, first, count))
    buffer = page_buffer(BLOCK)
    for offset in range(first * BLOCK, size, count * BLOCK):
        block = buffer[: size - offset]
        os.preadv(source, [block], offset)
        blake3(block).digest()
        connection.sendall(block)
    connection.recv(1)


def _receive(
    target: int, stream: tuple[socket.socket, int, int], count: int, write_lock: threading.Lock
) -> None:
    connection, size, first = stream
    buffer = page_buffer(BLOCK)
    with connection:
        for offset in range(first * BLOCK, size, count * BLOCK):
            block = buffer[: size - offset]
            _receive_exactly(connection, block)
            blake3(block).digest()
            with write_lock:
                os.pwrite(target, block, offset)
        connection.sendall(b"!")


def _receive_exactly(connection: socket.socket, view: memoryview) -> None:
    received = 0
    while received < len(view):
        count = connection.recv_into(view[received:])
        if not count:
            raise ConnectionError("the peer closed the connection")
        received += count


if __name__ == "__main__":
    main(*sys.argv[1:])
