"""A client for etcd's peer port, on which members exchange Raft messages. See etcd's `rafthttp` package."""

from __future__ import annotations

from dataclasses import dataclass
from http import HTTPStatus
from typing import Final

import aiohttp

from dwcp_runtime.consensus.etcd.client import TlsContextFactory, as_etcd_error
from dwcp_runtime.consensus.etcd.formats.version import Version

TIMEOUT_SECONDS: Final = 3.0
"""Enough for a new TLS connection and one request at a round-trip time of up to 700 ms."""

_STREAM_KINDS: Final = ("message", "msgapp")
"""A sender has two streams to each receiver. The second carries log entries, and the first all other
messages.
"""


@dataclass(frozen=True, kw_only=True)
class Streams:
    """The connections on which one member sends Raft messages to another. The receiver opens them."""

    cluster_id: int
    sender_id: int
    sender_url: str
    """The sender's peer URL."""
    receiver_id: int


class PeerClient:
    """Sends requests to the peer port of any member. Call `close` when done.

    Every request raises EtcdError if the member does not respond in time.

    Args:
        contexts: Returns the TLS context for the next connection.
        version: The version of the local etcd. A member refuses requests from incompatible versions.
    """

    def __init__(self, contexts: TlsContextFactory, version: Version) -> None:
        self._contexts = contexts
        self._version = version
        self._session: aiohttp.ClientSession | None = None

    async def close(self) -> None:
        if self._session is not None:
            await self._session.close()
            self._session = None

    async def probe(self, url: str) -> None:
        """Wait for a response from the peer port at `url`. It needs neither a leader nor the disk."""
        with as_etcd_error(url):
            async with await self._get(f"{url}/raft/probing", {}) as response:
                await response.read()

    async def reset(self, streams: Streams) -> bool:
        """Make the sender abandon its streams to the receiver.

        A sender keeps only the newest stream of each kind, so this opens a new one and drops it. The sender
        then posts each message in a separate request until the receiver reconnects. A receiver whose stream
        was working reconnects at once, and Raft repeats the messages that were lost in between.

        Returns:
            False if the sender refused, because it has another identity or does not know the receiver.
        """
        headers = {
            "X-Etcd-Cluster-ID": f"{streams.cluster_id:x}",
            "X-Raft-To": f"{streams.sender_id:x}",
            "X-Server-From": f"{streams.receiver_id:x}",
            "X-Server-Version": ".".join(map(str, self._version)),
        }
        for kind in _STREAM_KINDS:
            url = f"{streams.sender_url}/raft/stream/{kind}/{streams.receiver_id:x}"
            with as_etcd_error(streams.sender_url):
                async with await self._get(url, headers) as response:
                    if response.status != HTTPStatus.OK:
                        return False
                    if response.connection is not None and response.connection.transport is not None:
                        # A graceful TLS shutdown would wait for etcd, which keeps sending messages into it.
                        response.connection.transport.abort()
        return True

    async def _get(self, url: str, headers: dict[str, str]) -> aiohttp.ClientResponse:
        if self._session is None:
            self._session = aiohttp.ClientSession(
                timeout=aiohttp.ClientTimeout(total=TIMEOUT_SECONDS), trust_env=False
            )
        return await self._session.get(
            url, headers=headers, ssl=self._contexts() or True, allow_redirects=False
        )
