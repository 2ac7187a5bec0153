"""Open a TCP connection to an agent, run the TLS handshake and verify the agent's name."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Awaitable, Callable, Collection
from typing import Final

from dwcp_runtime.process.tls_context import TlsContexts
from dwcp_runtime.transport.connection import socket_options
from dwcp_runtime.transport.connection.channel import (
    Channel,
    PlainChannel,
    describe_os_error,
    format_endpoint,
    timeout_error,
)
from dwcp_runtime.transport.connection.resolve import resolve
from dwcp_runtime.transport.connection.socket_options import SocketOptions
from dwcp_runtime.transport.connection.tls_channel import TlsChannel
from dwcp_runtime.transport.connection.tls_identity import require_expected_name
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

DIAL_TIMEOUT_SECONDS: Final = 10.0
"""Covers name resolution, the TCP connection and the TLS handshake together."""

Dial = Callable[[SocketOptions], Awaitable[Channel]]
"""Opens an authenticated channel to a peer with the given socket options, or raises `DwcpError`."""


async def dial(
    host: str,
    port: int,
    *,
    contexts: TlsContexts | None,
    expected: str | Collection[str] | None = None,
    plan: SocketOptions = SocketOptions(),  # noqa: B008 - frozen
    timeout: float = DIAL_TIMEOUT_SECONDS,
) -> Channel:
    """Connect to the agent at `host` and `port`.

    The host's addresses are tried in order, each with an equal share of the remaining time.

    Args:
        contexts: The TLS contexts, or None for an unencrypted connection.
        expected: The DNS name that the agent's certificate must contain, or several names of which it must
            contain one. None accepts any valid certificate.

    Raises:
        DwcpError: `unauthorised` for the wrong peer or certificate, `closed` if the agent is unreachable, or
            `timeout`.
    """
    target = format_endpoint(host, port)
    try:
        async with asyncio.timeout(timeout) as deadline:
            sock = await _connect(host, port, plan, deadline)
            return await _open_channel(sock, contexts, expected)
    except TimeoutError as error:
        raise timeout_error(
            f"connecting to {target}", timeout, "check the address, firewalls and network policies"
        ) from error


async def _connect(host: str, port: int, plan: SocketOptions, deadline: asyncio.Timeout) -> socket.socket:
    loop = asyncio.get_running_loop()
    try:
        addresses = await resolve(host, port)
    except (socket.gaierror, UnicodeError) as error:
        temporary = isinstance(error, socket.gaierror) and error.errno == socket.EAI_AGAIN
        raise DwcpError(
            ErrorCode.CLOSED,
            f"cannot resolve {host}: {'the DNS server is not responding' if temporary else 'check the name'}",
            retryable=temporary,
        ) from error
    failure: OSError | None = None
    for index, (family, kind, protocol, address) in enumerate(addresses):
        attempt_timeout = ((deadline.when() or loop.time()) - loop.time()) / (len(addresses) - index)
        try:
            sock = socket.socket(family, kind, protocol)
        except OSError as error:
            # Out of file descriptors, or this host does not support the address family.
            failure = error
            continue
        try:
            sock.setblocking(False)
            socket_options.apply(sock, plan)
            async with asyncio.timeout(attempt_timeout):
                await loop.sock_connect(sock, address)
            return sock
        except OSError as error:
            # This includes TimeoutError: this address has used up its share, so try the next one.
            sock.close()
            failure = error
        except BaseException:
            sock.close()
            raise
    if isinstance(failure, TimeoutError):
        raise failure
    raise DwcpError(
        ErrorCode.CLOSED,
        f"{format_endpoint(host, port)} cannot be reached: "
        f"{describe_os_error(failure) if failure else 'it has no address'}; "
        "check that an agent is listening there",
    ) from failure


async def _open_channel(
    sock: socket.socket, contexts: TlsContexts | None, expected: str | Collection[str] | None
) -> Channel:
    if contexts is None:
        return PlainChannel(sock)
    channel = TlsChannel(sock, contexts.client, server_side=False)
    try:
        await channel.handshake()
        if expected is not None:
            names = [expected] if isinstance(expected, str) else expected
            require_expected_name(channel.peer_names, names, channel.peer)
    except DwcpError:
        # Linger, so that the peer receives the TLS alert with the reason.
        await channel.close_gracefully(linger=0.2)
        raise
    except BaseException:
        channel.close()
        raise
    return channel
