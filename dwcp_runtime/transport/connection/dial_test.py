import asyncio
import errno
import gc
import socket
from unittest.mock import Mock

import pytest
import uvloop

from dwcp_runtime.conftest import LOCAL_NAME, REMOTE_NAME
from dwcp_runtime.process.tls_context import load
from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.connection.listen import listen
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

LOOPBACK = "127.0.0.1"


async def wait_for_close(arrival):
    await arrival.channel.read_some(memoryview(bytearray(1)))


async def test_dial_rejects_an_unexpected_peer_name_and_leaks_no_socket(tls_dir, recwarn):
    gc.collect()
    recwarn.clear()  # Ignore sockets that other tests leaked.
    contexts = load(tls_dir("elsewhere.test"))
    listener = await listen(
        LOOPBACK, 0, wait_for_close, contexts=lambda: contexts, allowed=lambda: [LOCAL_NAME]
    )
    with pytest.raises(DwcpError) as caught:
        await dial(LOOPBACK, listener.port, contexts=load(tls_dir(LOCAL_NAME)), expected=REMOTE_NAME)
    assert caught.value.code is ErrorCode.UNAUTHORISED
    assert "elsewhere.test" in caught.value.message and REMOTE_NAME in caught.value.message
    while listener.connection_count:
        await asyncio.sleep(0.01)
    await listener.close()
    gc.collect()
    assert not [warning for warning in recwarn if issubclass(warning.category, ResourceWarning)]


@pytest.mark.parametrize(("host", "host_pattern"), [(LOOPBACK, LOOPBACK), ("::1", r"\[::1\]")])
async def test_connection_refused_is_retryable(host, host_pattern):
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET) as not_listening:
        not_listening.bind((host, 0))
        port = not_listening.getsockname()[1]
        with pytest.raises(DwcpError, match=f"{host_pattern}:{port} cannot be reached") as caught:
            await dial(host, port, contexts=None)
    assert caught.value.code is ErrorCode.CLOSED
    assert caught.value.retryable
    assert "connection refused" in caught.value.message


async def test_running_out_of_file_descriptors_is_retryable(monkeypatch):
    with monkeypatch.context() as patched, pytest.raises(DwcpError) as caught:
        patched.setattr(socket, "socket", Mock(side_effect=OSError(errno.EMFILE, "")))
        await dial(LOOPBACK, 1, contexts=None)
    assert caught.value.retryable
    assert "too many open files" in caught.value.message


@pytest.mark.parametrize(
    ("resolver_error", "retryable"), [(socket.EAI_NONAME, False), (socket.EAI_AGAIN, True)]
)
async def test_dns_failure_is_retryable_only_if_temporary(monkeypatch, resolver_error, retryable):
    async def failing_getaddrinfo(*arguments, **options):
        raise socket.gaierror(resolver_error, "")

    monkeypatch.setattr(uvloop.Loop, "getaddrinfo", failing_getaddrinfo)
    with pytest.raises(DwcpError, match=r"cannot resolve .*name\.test") as caught:
        await dial("name.test", 1, contexts=None)
    assert caught.value.retryable is retryable


@pytest.mark.parametrize("host", ["x" * 300, "bad..name"])
async def test_invalid_host_name_raises_dwcp_error(host):
    with pytest.raises(DwcpError, match="check the name"):
        await dial(host, 1, contexts=None)


async def test_unanswered_tls_handshake_times_out(tls_dir):
    with socket.create_server((LOOPBACK, 0)) as server:
        with pytest.raises(DwcpError) as caught:
            await dial(LOOPBACK, server.getsockname()[1], contexts=load(tls_dir(LOCAL_NAME)), timeout=0.2)
        assert caught.value.code is ErrorCode.TIMEOUT
        assert caught.value.retryable


async def test_dial_tries_the_next_address_when_one_does_not_respond(monkeypatch, refusing_port):
    listener = await listen(LOOPBACK, 0, wait_for_close, contexts=None)
    real = uvloop.Loop.getaddrinfo

    async def addresses(loop, host, port, **options):
        if host != "name.test":
            return await real(loop, host, port, **options)
        ports = (refusing_port, listener.port)
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (LOOPBACK, number)) for number in ports]

    monkeypatch.setattr(uvloop.Loop, "getaddrinfo", addresses)
    channel = await dial("name.test", 1, contexts=None)
    assert channel.peer == f"{LOOPBACK}:{listener.port}"
    channel.close()
    await listener.close()
