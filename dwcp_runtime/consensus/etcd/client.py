"""A client for one etcd member, using etcd's JSON gateway. It makes no decisions and never retries."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from itertools import groupby
from pathlib import Path
from types import TracebackType
from typing import Any, Final, Self

import aiohttp
import msgspec
from msgspec import Raw, Struct

from charts_py.contract.access import http_paths
from dwcp_runtime.consensus.decisions.view import SharedState
from dwcp_runtime.consensus.etcd import grpc_call
from dwcp_runtime.consensus.etcd.errors import (
    CompactedError,
    EtcdError,
    LeaseEndedError,
    NoResponseError,
    RejectedError,
    UnreachableError,
)
from dwcp_runtime.consensus.etcd.formats import cluster_keys, messages
from dwcp_runtime.consensus.etcd.formats.messages import (
    AddedMember,
    Alarms,
    ErrorResponse,
    EtcdResponse,
    EtcdStatus,
    Event,
    Json,
    KeepAliveResponse,
    LeaseEntry,
    MemberEntry,
    MemberList,
    RaisedAlarm,
    RangeResult,
    SnapshotChunk,
    TxnResult,
    WatchMessage,
)
from dwcp_runtime.consensus.etcd.lease_ids import new_agent_lease_id
from dwcp_runtime.process.line_splitter import LineSplitter

CONNECT_TIMEOUT_SECONDS: Final = 2.0

REQUEST_TIMEOUT_SECONDS: Final = 5.0
"""etcd itself abandons a proposal after 5 s plus two election timeouts."""

SNAPSHOT_STALL_SECONDS: Final = 30.0
"""How long a member may send nothing during a snapshot."""

DEFRAGMENT_TIMEOUT_SECONDS: Final = 120.0

WATCH_BATCH_SIZE: Final = 32
"""A watch yields to the event loop after this many changes. Consumers are woken once per batch, because
waking them takes longer than sending one change.
"""

TlsContextFactory = Callable[[], ssl.SSLContext | None]


def no_tls() -> None:
    """The TLS context factory for a cluster without TLS."""
    return


class EtcdClient:
    """A client for one member. Use it as an async context manager, or close it.

    Every request can raise EtcdError. Keys and values are bytes.

    Args:
        url: The member's client URL.
        contexts: Returns the TLS context for the next connection.
        grpc: The Unix socket for `bulk_reader`, if the member does not serve gRPC at `url`.
        timeout: The default request timeout, in seconds.
    """

    def __init__(
        self,
        url: str,
        contexts: TlsContextFactory = no_tls,
        *,
        grpc: Path | None = None,
        timeout: float = REQUEST_TIMEOUT_SECONDS,
    ) -> None:
        self.url = url.rstrip("/")
        self.timeout = timeout
        self._contexts = contexts
        self._grpc = grpc
        self._session: aiohttp.ClientSession | None = None
        self._streams: set[aiohttp.ClientResponse] = set()
        self._refuses_streams = False

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self.close()

    async def close(self) -> None:
        if self._session is not None:
            # A concurrent request must get a new session instead of the one that is closing.
            session, self._session = self._session, None
            await session.close()

    @contextmanager
    def without_streams(self) -> Iterator[None]:
        """End all watches and snapshots, and refuse new ones during the block. Other requests continue."""
        for response in self._streams:
            response.close()
        self._refuses_streams = True
        try:
            yield
        finally:
            self._refuses_streams = False

    async def range(
        self,
        key: bytes,
        end: bytes = b"",
        *,
        limit: int = 0,
        revision: int = 0,
        serializable: bool = False,
        timeout: float | None = None,
    ) -> RangeResult:
        """Read a key, or the range up to `end`. The read is linearizable unless `serializable` is set.

        An `end` of one zero byte means no upper bound. Raises CompactedError if `revision` has been
        compacted.
        """
        request = {"key": key, "range_end": end, "limit": limit, "revision": revision}
        request["serializable"] = serializable
        return await self.call("/v3/kv/range", request, RangeResult, timeout=timeout)

    async def shared_state(self, *, serializable: bool = False, timeout: float | None = None) -> SharedState:
        """Read the state that the cluster's agents share."""
        start = cluster_keys.PREFIX
        end = messages.prefix_end(start)
        result = await self.range(start, end, serializable=serializable, timeout=timeout)
        return cluster_keys.shared_state(result.kvs, result.header.cluster_id)

    @asynccontextmanager
    async def bulk_reader(self) -> AsyncIterator[Callable[..., Awaitable[Any]]]:
        """Yield a function for consecutive reads of thousands of keys, which share one `timeout`.

        The function takes the fields of a RangeRequest and returns the RangeResponse; see `grpc_call`.
        """
        with as_etcd_error(self.url):
            async with (
                asyncio.timeout(self.timeout),
                grpc_call.connect(self.url, self._grpc) as connection,
            ):

                async def read(**request: Any) -> Any:
                    body = grpc_call.RangeRequest(**request).SerializeToString()
                    code, message, response = await connection.call(grpc_call.RANGE, body)
                    if code:
                        raise error_from_response(ErrorResponse(message=message, code=code))
                    return grpc_call.RangeResponse.FromString(response)

                yield read

    async def txn(
        self, compare: Sequence[Json], success: Sequence[Json], failure: Sequence[Json] = ()
    ) -> TxnResult:
        """Run a transaction, with comparisons and operations from `formats.messages`.

        etcd allows at most 128 operations, and no two of them may write the same key.
        """
        request = {"compare": compare, "success": success, "failure": failure}
        return await self.call("/v3/kv/txn", request, TxnResult)

    async def put(self, key: bytes, value: bytes, *, lease: int = 0) -> int:
        """Write a key and return the new revision."""
        return (await self.call("/v3/kv/put", {"key": key, "value": value, "lease": lease})).revision

    async def delete(self, key: bytes) -> bool:
        return (await self.txn([], [messages.delete_op(key)])).deleted > 0

    async def watch(
        self, key: bytes, end: bytes = b"", revision: int = 0
    ) -> AsyncIterator[tuple[int, tuple[Event, ...]]]:
        """Watch a key or range from `revision` (0 for now), and yield each revision with all its events.

        The first item has no events and confirms the watch. A later item without events confirms that all
        changes up to its revision have been delivered.

        Raises:
            CompactedError: `revision` has been compacted.
            NoResponseError: The stream broke. Resume from the last revision received plus one.
        """
        # Without `fragment`, all changes of a thousand revisions arrive as one message.
        request = {"key": key, "range_end": end, "start_revision": revision}
        request |= {"progress_notify": True, "fragment": True}
        partial_events: tuple[Event, ...] = ()
        async for message in self._stream("/v3/watch", {"create_request": request}, WatchMessage, stall=None):
            if oldest := message.compact_revision:
                raise CompactedError(
                    f"revision {revision} has been compacted; the oldest available revision is {oldest}",
                    oldest,
                )
            if message.canceled:
                raise RejectedError(9, message.cancel_reason or "the watch was cancelled")
            if not message.events:
                yield message.revision, ()
            events = groupby((*partial_events, *message.events), key=lambda event: event.kv.mod_revision)
            changes = [(event_revision, tuple(grouped)) for event_revision, grouped in events]
            # The next fragment may have more events of the last revision.
            partial_events = changes.pop()[1] if message.fragment and changes else ()
            for number, change in enumerate(changes, 1):
                yield change
                # One message can have 20,000 small changes.
                if number % WATCH_BATCH_SIZE == 0:
                    await asyncio.sleep(0)
        raise NoResponseError(f"{self.url} closed the watch")

    async def grant_lease(self, seconds: int, *, lease: int = 0) -> LeaseEntry:
        """Create a lease with a TTL of `seconds` and the ID `lease`.

        The ID 0 generates an ID for the agents' use.
        """
        request = {"TTL": seconds, "ID": lease or new_agent_lease_id()}
        return await self.call("/v3/lease/grant", request, LeaseEntry)

    async def renew_lease(self, lease: int) -> LeaseEntry:
        """Renew a lease. Raises LeaseEndedError if it has expired or was revoked."""
        renewed = (await self.call("/v3/lease/keepalive", {"ID": lease}, KeepAliveResponse)).result
        if not renewed.seconds:
            raise LeaseEndedError("the lease has expired or was revoked")
        return renewed

    async def lease_keys(self, lease: int) -> LeaseEntry:
        """Return a lease with its keys. Raises LeaseEndedError if it has expired or was revoked."""
        result = await self.call("/v3/lease/timetolive", {"ID": lease, "keys": True}, LeaseEntry)
        # A lease reports a TTL of 0 during its last second.
        if result.seconds < 0:
            raise LeaseEndedError("the lease has expired or was revoked")
        return result

    async def revoke_lease(self, lease: int) -> None:
        """Revoke a lease and delete its keys."""
        await self.call("/v3/lease/revoke", {"ID": lease})

    async def members(
        self, *, linearizable: bool = True, timeout: float | None = None
    ) -> tuple[MemberEntry, ...]:
        """Return the members. A learner rejects this request."""
        request = {"linearizable": linearizable}
        return (await self.call("/v3/cluster/member/list", request, MemberList, timeout=timeout)).members

    async def member_list(self) -> MemberList:
        """Return the member list and the cluster ID, using a linearizable read."""
        return await self.call("/v3/cluster/member/list", {"linearizable": True}, MemberList)

    async def add_learner(self, peer_url: str) -> MemberEntry:
        """Add a learner. It has no name until it first starts."""
        request = {"peerURLs": [peer_url], "isLearner": True}
        return (await self.call("/v3/cluster/member/add", request, AddedMember)).member

    async def promote(self, member: int) -> None:
        """Promote a learner to voter. etcd rejects a learner that has not caught up."""
        await self.call("/v3/cluster/member/promote", {"ID": member})

    async def remove(self, member: int) -> None:
        await self.call("/v3/cluster/member/remove", {"ID": member})

    async def move_leader(self, to: int) -> None:
        """Transfer leadership to another voter. Only the leader accepts this request."""
        await self.call("/v3/maintenance/transfer-leadership", {"targetID": to})

    async def status(self, *, timeout: float | None = None) -> EtcdStatus:
        """Return the member's own status. This also works on a learner and without a quorum."""
        return await self.call("/v3/maintenance/status", {}, EtcdStatus, timeout=timeout)

    async def alarms(self) -> tuple[RaisedAlarm, ...]:
        return (await self.call("/v3/maintenance/alarm", {"action": "GET"}, Alarms)).alarms

    async def disarm(self, member: int, alarm: str) -> None:
        request = {"action": "DEACTIVATE", "memberID": member, "alarm": alarm}
        await self.call("/v3/maintenance/alarm", request)

    async def compact(self, revision: int) -> None:
        """Discard the history of all keys before `revision`."""
        await self.call("/v3/kv/compaction", {"revision": revision})

    async def defragment(self) -> None:
        """Release unused space in this member's database. The member serves no other requests meanwhile."""
        await self.call("/v3/maintenance/defragment", {}, timeout=DEFRAGMENT_TIMEOUT_SECONDS)

    async def snapshot(self) -> AsyncIterator[bytes]:
        """Stream the member's database in chunks, followed by its SHA-256 digest (32 bytes)."""
        async for chunk in self._stream(
            "/v3/maintenance/snapshot", {}, SnapshotChunk, stall=SNAPSHOT_STALL_SECONDS
        ):
            yield chunk.blob

    async def metrics(self) -> bytes:
        """Return etcd's own metrics in the Prometheus text format."""
        try:
            async with self._get_session().get(
                self.url + http_paths.METRICS,
                timeout=aiohttp.ClientTimeout(total=self.timeout, connect=CONNECT_TIMEOUT_SECONDS),
                ssl=self._tls(),
            ) as response:
                return await response.read()
        except (aiohttp.ClientError, OSError) as error:
            raise NoResponseError(f"cannot read metrics from {self.url}: {describe_error(error)}") from error

    async def call[ResponseT](
        self,
        path: str,
        body: Json,
        kind: type[ResponseT] = EtcdResponse,  # type: ignore[assignment]
        *,
        timeout: float | None = None,
    ) -> ResponseT:
        """Send one request to the gateway, and decode the response as `kind`."""
        seconds = self.timeout if timeout is None else timeout
        timeouts = aiohttp.ClientTimeout(total=seconds, connect=min(seconds, CONNECT_TIMEOUT_SECONDS))
        with as_etcd_error(self.url):
            async with self._post(path, body, timeouts) as response:
                return _parse_response(response.status, await response.read(), kind, self.url)

    async def _stream[ResponseT](
        self, path: str, body: Json, kind: type[ResponseT], *, stall: float | None
    ) -> AsyncIterator[ResponseT]:
        timeouts = aiohttp.ClientTimeout(total=None, connect=CONNECT_TIMEOUT_SECONDS, sock_read=stall)
        with as_etcd_error(self.url):
            async with self._open_stream(path, body, timeouts) as response:
                if response.status != 200:
                    _parse_response(response.status, await response.read(), kind, self.url)
                lines = LineSplitter()
                async for chunk in response.content.iter_any():
                    for line in filter(None, lines.feed(chunk)):
                        yield _parse_stream_line(line, kind, self.url)
                if rest := lines.flush():
                    yield _parse_stream_line(rest, kind, self.url)

    @asynccontextmanager
    async def _open_stream(
        self, path: str, body: Json, timeouts: aiohttp.ClientTimeout
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        async with self._post(path, body, timeouts) as response:
            if self._refuses_streams:
                raise NoResponseError(f"{self.url} is stopping")
            self._streams.add(response)
            try:
                yield response
            finally:
                self._streams.remove(response)

    def _post(
        self, path: str, body: Json, timeouts: aiohttp.ClientTimeout
    ) -> aiohttp.client._RequestContextManager:
        return self._get_session().post(
            self.url + path,
            data=msgspec.json.encode(body),
            timeout=timeouts,
            ssl=self._tls(),
            allow_redirects=False,
        )

    def _get_session(self) -> aiohttp.ClientSession:
        if self._session is None:
            # With TLS, etcd logs a warning for every gateway request that has an Accept header.
            self._session = aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(limit=0),
                cookie_jar=aiohttp.DummyCookieJar(),
                auto_decompress=False,
                trust_env=False,
                skip_auto_headers=("Accept", "Accept-Encoding", "User-Agent"),
            )
        return self._session

    def _tls(self) -> ssl.SSLContext | bool:
        context = self._contexts()
        return True if context is None else context


_GRPC_UNKNOWN: Final = 2
"""The gRPC code for an error without a code. Such a response may not be from etcd."""


@contextmanager
def as_etcd_error(url: str) -> Iterator[None]:
    """Convert a network error into an EtcdError that shows whether the request was sent."""
    try:
        yield
    except aiohttp.ClientConnectorError as error:
        raise UnreachableError(f"{url} cannot be reached: {describe_error(error)}") from error
    except aiohttp.ConnectionTimeoutError as error:
        raise UnreachableError(f"{url} did not accept the connection in time") from error
    except TimeoutError as error:
        raise NoResponseError(f"{url} did not respond in time") from error
    except (aiohttp.ClientError, OSError) as error:
        raise NoResponseError(f"{url} dropped the connection: {describe_error(error)}") from error


class _StreamLine(Struct, frozen=True):
    result: Raw = Raw(b"{}")
    error: ErrorResponse | None = None


def _parse_response[ResponseT](code: int, body: bytes, kind: type[ResponseT], url: str) -> ResponseT:
    try:
        if code == 200:
            return messages.decode(body, kind)
        error_response = messages.decode(body, ErrorResponse)
    except ValueError as error:
        raise NoResponseError(
            f"{url} returned an invalid response with status {code} ({error}); check that it is an etcd "
            "client port"
        ) from error
    raise error_from_response(error_response)


def _parse_stream_line[ResponseT](line: bytes, kind: type[ResponseT], url: str) -> ResponseT:
    """Decode one line of a streaming response."""
    response = _parse_response(200, line, _StreamLine, url)
    if response.error is not None:
        raise error_from_response(response.error)
    return _parse_response(200, response.result, kind, url)


def error_from_response(error_response: ErrorResponse) -> EtcdError:
    """Return the exception that corresponds to an error response from etcd."""
    message = error_response.message or "no reason given"
    if "required revision has been compacted" in message:
        return CompactedError(message, 0)
    if "requested lease not found" in message:
        return LeaseEndedError(message)
    if "transport: Error while dialing" in message:
        # While etcd stops, its JSON gateway can outlive the gRPC server to which it forwards requests.
        return UnreachableError(message)
    error = RejectedError(error_response.code or error_response.grpc_code or _GRPC_UNKNOWN, message)
    if messages.NO_SPACE in message:
        error.outcome_unknown = True
    return error


def describe_error(error: BaseException) -> str:
    cause = getattr(error, "os_error", None) or error
    return getattr(cause, "strerror", None) or str(cause) or type(cause).__name__
