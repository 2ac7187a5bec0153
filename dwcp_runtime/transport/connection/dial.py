"""Connect to an agent."""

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
"""Seconds for the name's addresses, the connection and the handshake together."""

Dial = Callable[[SocketOptions], Awaitable[Channel]]
"""Connects to the peer, authenticated, with a socket as planned; DwcpError when it cannot."""


async def dial(
    host: str,
    port: int,
    *,
    contexts: TlsContexts | None,
    expected: str | Collection[str] | None = None,
    plan: SocketOptions = SocketOptions(),  # noqa: B008 - frozen
    timeout: float = DIAL_TIMEOUT_SECONDS,
) -> Channel:
    """A channel to the agent at `host` and `port`, under TLS with `contexts` and plain without.

    `expected` is the DNS name that the agent's certificate must have, or several of which it must have one;
    None takes any agent whose certificate is valid. The addresses of a host are tried in turn, each with an
    equal part of the time that is left.
    Raises `unauthorised` for the wrong peer or certificate, `timeout`, and `closed` if nobody answers.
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
            # No file descriptor is left, or this machine does not speak what the address is of.
            failure = error
            continue
        try:
            sock.setblocking(False)
            socket_options.apply(sock, plan)
            async with asyncio.timeout(attempt_timeout):
                await loop.sock_connect(sock, address)
            return sock
        except OSError as error:
            # Also a TimeoutError: the time of this address is over, and the next one is tried.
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
        # Not at once: the TLS alert that tells the peer why is still on its way.
        await channel.close_gracefully(linger=0.2)
        raise
    except BaseException:
        channel.close()
        raise
    return channel
