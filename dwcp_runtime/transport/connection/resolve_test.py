import socket

from dwcp_runtime.transport.connection.resolve import resolve


async def test_link_local_address_keeps_its_interface():
    loopback = socket.if_nametoindex("lo")
    (resolved,) = await resolve("fe80::1%lo", 8888)
    assert resolved.address == (f"fe80::1%{loopback}", 8888, 0, loopback)
