import asyncio
import contextlib
import os
import select
import socket
import ssl

import pytest


class Greeter(asyncio.Protocol):
    """Writes at once, as a TLS client does, and therefore notices the reset while it connects."""

    def connection_made(self, transport):
        transport.write(b"hello")


def inode_of(descriptor):
    with contextlib.suppress(OSError):
        return os.fstat(descriptor).st_ino
    return None


def disconnected_socket(family):
    if family == socket.AF_UNIX:
        sock, peer = socket.socketpair()
        peer.close()
        return sock
    with socket.create_server(("127.0.0.1", 0)) as listener:
        sock = socket.create_connection(listener.getsockname())
    select.select([sock], [], [], 5)  # Closing the listener resets the connections in its queue.
    return sock


@pytest.mark.parametrize("family", [socket.AF_INET, socket.AF_UNIX])
@pytest.mark.parametrize("tls", [False, True])
async def test_descriptor_of_a_reset_connection_is_closed_exactly_once(family, tls):
    sock = disconnected_socket(family)
    descriptor, inode = sock.fileno(), inode_of(sock.fileno())
    loop = asyncio.get_running_loop()
    connect = loop.create_unix_connection if family == socket.AF_UNIX else loop.create_connection
    options = {"ssl": ssl.create_default_context(), "server_hostname": "localhost"} if tls else {}

    with contextlib.suppress(OSError):
        await connect(Greeter, sock=sock, **options)
    async with asyncio.timeout(5):
        while inode_of(descriptor) == inode:
            await asyncio.sleep(0)

    assert sock.detach() == -1
