"""Call etcd over gRPC. For large responses, its JSON gateway takes four times as long."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, asynccontextmanager, contextmanager
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

from grpclib.client import Channel
from grpclib.const import Cardinality
from grpclib.encoding.base import CodecBase
from grpclib.exceptions import GRPCError, StreamTerminatedError

from dwcp_runtime.consensus.etcd.errors import NoResponseError, UnreachableError
from dwcp_runtime.consensus.etcd.formats.protobuf import BOOL, BYTES, INT64, message_classes

RANGE: Final = "/etcdserverpb.KV/Range"

_, _, RangeRequest, RangeResponse = message_classes(
    "range",
    {
        "Header": {"revision": (3, INT64)},
        "KeyValue": {
            "key": (1, BYTES),
            "create_revision": (2, INT64),
            "mod_revision": (3, INT64),
            "value": (5, BYTES),
            "lease": (6, INT64),
        },
        "Request": {
            "key": (1, BYTES),
            "range_end": (2, BYTES),
            "limit": (3, INT64),
            "revision": (4, INT64),
            "serializable": (7, BOOL),
            "keys_only": (8, BOOL),
        },
        "Response": {
            "header": (1, "Header"),
            "kvs": (2, "KeyValue"),
            "more": (3, BOOL),
            "count": (4, INT64),
        },
    },
)
"""The messages of a range read, with the field numbers of etcd's rpc.proto and kv.proto."""

GrpcResult = tuple[int, str, bytes]
"""The gRPC status code (0 for success), the error text and the response message."""


_ADVICE: Final = "check that it is a running etcd client port"


class _RawCodec(CodecBase):
    """Leaves the encoding of messages to the caller."""

    __content_subtype__ = "proto"

    def encode(self, message: Any, message_type: Any) -> bytes:
        return bytes(message)

    def decode(self, data: bytes, message_type: Any) -> bytes:
        return data


@asynccontextmanager
async def connect(url: str, path: Path | None = None) -> AsyncIterator[GrpcConnection]:
    """Yield a connection to the member at `url`, through the Unix socket `path` if it is given.

    The first call opens the connection. Raises UnreachableError if the socket's directory is missing.
    """
    with ExitStack() as stack:
        if path is None:
            parts = urlsplit(url)
            channel = Channel(parts.hostname, parts.port, codec=_RawCodec())
        else:
            with _as_unreachable(url):
                directory = os.open(path.parent, os.O_PATH | os.O_DIRECTORY)
            stack.callback(os.close, directory)
            # The path of a Unix socket is limited to 107 bytes: see unix(7).
            channel = Channel(path=f"/proc/self/fd/{directory}/{path.name}", codec=_RawCodec())
        stack.callback(channel.close)
        yield GrpcConnection(url, channel)


class GrpcConnection:
    """Sends unary requests to one member."""

    def __init__(self, url: str, channel: Channel) -> None:
        self._url = url
        self._channel = channel

    async def call(self, method: str, request: bytes) -> GrpcResult:
        """Send a request.

        Raises:
            UnreachableError: Nothing was sent.
            NoResponseError: The response is incomplete or invalid.
        """
        # grpclib aborts a call by cancelling its task, and never calls `uncancel`. In the caller's task, an
        # enclosing `asyncio.timeout` would later raise CancelledError instead of TimeoutError.
        return await asyncio.create_task(self._call(method, request))

    async def _call(self, method: str, request: bytes) -> GrpcResult:
        stream = self._channel.request(method, Cardinality.UNARY_UNARY, bytes, bytes)
        try:
            async with stream:
                with _as_unreachable(self._url):
                    await stream.send_request()
                await stream.send_message(request, end=True)
                response = await stream.recv_message()
                await stream.recv_trailing_metadata()
        except GRPCError as error:
            # grpclib also makes up a status for a response that is not gRPC. That is not etcd's decision.
            if stream.trailing_metadata is None:
                raise NoResponseError(
                    f"{self._url} did not respond with gRPC ({error.message}); {_ADVICE}"
                ) from error
            return error.status.value, error.message or "", b""
        except StreamTerminatedError as error:
            raise NoResponseError(f"{self._url} dropped the connection ({error}); {_ADVICE}") from error
        except (AssertionError, NotImplementedError) as error:  # A truncated or compressed message.
            raise NoResponseError(f"{self._url} sent an invalid gRPC message ({error}); {_ADVICE}") from error
        if response is None:
            raise NoResponseError(f"{self._url} responded without a message; {_ADVICE}")
        return 0, "", response


@contextmanager
def _as_unreachable(url: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise UnreachableError(f"{url} cannot be reached: {error.strerror or error}") from error
