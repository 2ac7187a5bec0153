import asyncio
import random
from contextlib import asynccontextmanager

import pytest
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.events import StreamEnded

from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import NoResponseError, UnreachableError
from tests.worker import port

GRPC = [(":status", "200"), ("content-type", "application/grpc")]
OK = [("grpc-status", "0")]


async def read(url, *, socket=None, timeout=20, **request):
    async with EtcdClient(url, grpc=socket, timeout=timeout) as client, client.bulk_reader() as read_range:
        return await read_range(**{"key": b"a", **request})


@asynccontextmanager
async def server(handle):
    async def serve(reader, writer):
        try:
            await handle(reader, writer)
        finally:
            writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as listener:
        yield f"http://127.0.0.1:{listener.sockets[0].getsockname()[1]}"


def http2(headers, body, trailers):
    async def handle(reader, writer):
        connection = H2Connection(H2Configuration(client_side=False))
        connection.initiate_connection()
        while data := await reader.read(65536):
            for event in connection.receive_data(data):
                if isinstance(event, StreamEnded):
                    connection.send_headers(event.stream_id, headers)
                    connection.send_data(event.stream_id, body, end_stream=not trailers)
                    if trailers:
                        connection.send_headers(event.stream_id, trailers, end_stream=True)
            writer.write(connection.data_to_send())

    return handle


async def http1(reader, writer):
    await reader.read(1)
    writer.write(b"HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n")


@pytest.mark.parametrize(
    "handle",
    [
        pytest.param(http1, id="HTTP/1.1"),
        pytest.param(http2([(":status", "404")], b"not found", None), id="error page"),
        pytest.param(http2([(":status", "200"), ("content-type", "text/html")], b"<p>", None), id="web page"),
        pytest.param(http2(GRPC, bytes(5), [("other", "0")]), id="no status"),
        pytest.param(http2(GRPC, b"", OK), id="no message"),
        pytest.param(http2(GRPC, b"\0\0\0\0\x09abc", OK), id="truncated message"),
        pytest.param(http2(GRPC, b"\1\0\0\0\0", OK), id="compressed message"),
    ],
)
async def test_response_that_is_not_grpc_raises_no_response_error(handle):
    async with server(handle) as url:
        with pytest.raises(NoResponseError, match="etcd client port"):
            await read(url)
    assert asyncio.current_task().cancelling() == 0


async def test_silent_server_times_out_and_the_connection_is_closed():
    closed = asyncio.Event()

    async def silent(reader, writer):
        await reader.read()
        closed.set()

    async with server(silent) as url:
        with pytest.raises(NoResponseError, match="did not respond in time"):
            await read(url, timeout=0.2)
        await closed.wait()


@pytest.mark.slow
async def test_large_read_works_through_a_unix_socket_with_a_long_path(start_etcd, tmp_path, monkeypatch):
    directory = tmp_path / ("d" * 120)
    directory.mkdir()
    monkeypatch.chdir(directory)
    http = port()
    listeners = (
        "--listen-client-urls=unix://grpc.sock",
        f"--listen-client-http-urls=http://127.0.0.1:{http}",
    )
    etcd = start_etcd("only", *listeners, client=http)
    values = [random.Random(seed).randbytes(1_000_000) for seed in range(6)]  # More than one HTTP/2 window.
    async with EtcdClient(etcd.client_url) as client:
        for number, value in enumerate(values):
            await client.put(b"a%d" % number, value)
    response = await read(etcd.client_url, socket=directory / "grpc.sock", range_end=b"b")
    assert [each.value for each in response.kvs] == values


@pytest.mark.parametrize("socket", ["grpc.sock", "missing/grpc.sock"])
async def test_missing_unix_socket_raises_unreachable_error(tmp_path, socket):
    with pytest.raises(UnreachableError, match="cannot be reached"):
        await read("https://127.0.0.1:1", socket=tmp_path / socket)
