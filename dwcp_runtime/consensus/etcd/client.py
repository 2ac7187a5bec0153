"""A member of the group, spoken to through etcd's JSON gateway. Nothing is decided or retried here."""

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
    NoAnswerError,
    RejectedError,
    UnreachableError,
)
from dwcp_runtime.consensus.etcd.formats import cluster_keys, messages
from dwcp_runtime.consensus.etcd.formats.messages import (
    AddedMember,
    Alarms,
    Answer,
    Answered,
    EtcdStatus,
    Event,
    Json,
    KeptLease,
    LeaseEntry,
    MemberEntry,
    MemberList,
    RaisedAlarm,
    RangeResult,
    Refusal,
    SnapshotPiece,
    TxnResult,
    WatchMessage,
)
from dwcp_runtime.consensus.etcd.lease_ids import agents_lease
from dwcp_runtime.process.line_splitter import Lines

DIAL_SECONDS: Final = 2.0
"""How long a connection may take to open."""

REQUEST_SECONDS: Final = 5.0
"""How long a request may take. etcd itself gives up on a proposal after 5 s and two election timeouts."""

STALL_SECONDS: Final = 30.0
"""How long a member may send nothing in the middle of a snapshot."""

DEFRAGMENT_SECONDS: Final = 120.0
"""How long a member may take to defragment its database."""

CHANGES_AT_ONCE: Final = 32
"""Of a watch, before others have their turn. Whoever waits for changes is woken once for all of them: to be
woken takes longer than to send one."""

Contexts = Callable[[], ssl.SSLContext | None]


def no_tls() -> None:
    """The contexts of a group without TLS."""
    return


class EtcdClient:
    """One member by its client URL. Use it as an async context manager, or close it.

    `contexts` gives the TLS context for the next connection. `grpc`: the member's socket for `reading`, where
    that isn't taken at the URL.
    Every method raises EtcdError; `timeout` is in seconds. Keys and values are bytes.
    """

    def __init__(
        self,
        url: str,
        contexts: Contexts = no_tls,
        *,
        grpc: Path | None = None,
        timeout: float = REQUEST_SECONDS,
    ) -> None:
        self.url = url.rstrip("/")
        self.timeout = timeout
        self._contexts = contexts
        self._grpc = grpc
        self._session: aiohttp.ClientSession | None = None

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self.close()

    async def close(self) -> None:
        if self._session is not None:
            await self._session.close()
            self._session = None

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
        """Read a key or a range up to `end` (b"\\0": no end), linearizable unless told otherwise.
        CompactedError for a `revision` that is no longer kept."""
        request = {"key": key, "range_end": end, "limit": limit, "revision": revision}
        request["serializable"] = serializable
        return await self.call("/v3/kv/range", request, RangeResult, timeout=timeout)

    async def shared(self, *, serializable: bool = False, timeout: float | None = None) -> SharedState:
        """What the agents of the group share."""
        start = cluster_keys.PREFIX
        end = messages.prefix_end(start)
        found = await self.range(start, end, serializable=serializable, timeout=timeout)
        return cluster_keys.shared_state(found.kvs, found.header.cluster_id)

    @asynccontextmanager
    async def reading(self) -> AsyncIterator[Callable[..., Awaitable[Any]]]:
        """For reads of thousands of keys, one after the other, in `timeout` together. It gives a function
        that returns the RangeResponse to a RangeRequest with these fields: see `grpc_call`."""
        with _as_etcd_error(self.url):
            async with (
                asyncio.timeout(self.timeout),
                grpc_call.connected(self.url, self._grpc) as connection,
            ):

                async def read(**request: Any) -> Any:
                    body = grpc_call.RangeRequest(**request).SerializeToString()
                    code, words, answer = await connection.call(grpc_call.RANGE, body)
                    if code:
                        raise rejected(Refusal(message=words, code=code))
                    return grpc_call.RangeResponse.FromString(answer)

                yield read

    async def txn(
        self, compare: Sequence[Json], success: Sequence[Json], failure: Sequence[Json] = ()
    ) -> TxnResult:
        """One transaction. Comparisons and operations as `formats.messages` makes them; at most 128
        operations, and none may write a key that another one writes (etcd's rules)."""
        request = {"compare": compare, "success": success, "failure": failure}
        return await self.call("/v3/kv/txn", request, TxnResult)

    async def put(self, key: bytes, value: bytes, *, lease: int = 0) -> int:
        """Write a key. Returns the revision."""
        return (await self.call("/v3/kv/put", {"key": key, "value": value, "lease": lease})).revision

    async def delete(self, key: bytes) -> bool:
        return (await self.txn([], [messages.delete_op(key)])).deleted > 0

    async def watch(
        self, key: bytes, end: bytes = b"", revision: int = 0
    ) -> AsyncIterator[tuple[int, tuple[Event, ...]]]:
        """Follow a key or a range from `revision` on (0: from now on): each revision with all its changes.
        The first one has none, and says that the watch stands. Later ones without changes say that all up to
        there have come. CompactedError where the revision is no longer kept; NoAnswerError when it breaks: go
        on from the last revision seen plus one."""
        # Without `fragment` all changes of a thousand revisions come as one message.
        request = {"key": key, "range_end": end, "start_revision": revision}
        request |= {"progress_notify": True, "fragment": True}
        begun: tuple[Event, ...] = ()
        async for told in self._stream("/v3/watch", {"create_request": request}, WatchMessage, stall=None):
            if oldest := told.compact_revision:
                raise CompactedError(
                    f"revision {revision} has been compacted; the oldest available revision is {oldest}",
                    oldest,
                )
            if told.canceled:
                raise RejectedError(9, told.cancel_reason or "the watch was cancelled")
            if not told.events:
                yield told.revision, ()
            events = groupby((*begun, *told.events), key=lambda event: event.kv.mod_revision)
            changes = [(changed, tuple(each)) for changed, each in events]
            # The next part of a message that was cut may have more of the last revision.
            begun = changes.pop()[1] if told.fragment and changes else ()
            for number, change in enumerate(changes, 1):
                yield change
                # A message may have 20,000 small ones.
                if number % CHANGES_AT_ONCE == 0:
                    await asyncio.sleep(0)
        raise NoAnswerError(f"{self.url} closed the watch")

    async def grant_lease(self, seconds: int, *, lease: int = 0) -> LeaseEntry:
        """A new lease that ends after `seconds` unless it is kept. `lease`: its id; 0: a new one of the
        agents' own."""
        request = {"TTL": seconds, "ID": lease or agents_lease()}
        return await self.call("/v3/lease/grant", request, LeaseEntry)

    async def keep_lease(self, lease: int) -> LeaseEntry:
        """Renew a lease. Raises LeaseEndedError."""
        kept = (await self.call("/v3/lease/keepalive", {"ID": lease}, KeptLease)).result
        if not kept.seconds:
            raise LeaseEndedError("the lease has expired or was revoked")
        return kept

    async def lease_keys(self, lease: int) -> LeaseEntry:
        """A lease with its keys. Raises LeaseEndedError."""
        found = await self.call("/v3/lease/timetolive", {"ID": lease, "keys": True}, LeaseEntry)
        # In the last second it has 0 left.
        if found.seconds < 0:
            raise LeaseEndedError("the lease has expired or was revoked")
        return found

    async def revoke_lease(self, lease: int) -> None:
        """End a lease, and delete its keys."""
        await self.call("/v3/lease/revoke", {"ID": lease})

    async def members(
        self, *, linearizable: bool = True, timeout: float | None = None
    ) -> tuple[MemberEntry, ...]:
        """The member list. A learner refuses."""
        request = {"linearizable": linearizable}
        return (await self.call("/v3/cluster/member/list", request, MemberList, timeout=timeout)).members

    async def group(self) -> MemberList:
        """The member list with the group's id, as a quorum of it knows them."""
        return await self.call("/v3/cluster/member/list", {"linearizable": True}, MemberList)

    async def add_learner(self, peer_url: str) -> MemberEntry:
        """Admit a learner. Its name comes with its first start."""
        request = {"peerURLs": [peer_url], "isLearner": True}
        return (await self.call("/v3/cluster/member/add", request, AddedMember)).member

    async def promote(self, member: int) -> None:
        """Make a learner a voter. etcd refuses one that lags behind."""
        await self.call("/v3/cluster/member/promote", {"ID": member})

    async def remove(self, member: int) -> None:
        await self.call("/v3/cluster/member/remove", {"ID": member})

    async def move_leader(self, to: int) -> None:
        """Hand leadership to another voter. Only the leader does that."""
        await self.call("/v3/maintenance/transfer-leadership", {"targetID": to})

    async def status(self, *, timeout: float | None = None) -> EtcdStatus:
        """What the member says of itself; it answers without a quorum, and as a learner."""
        return await self.call("/v3/maintenance/status", {}, EtcdStatus, timeout=timeout)

    async def alarms(self) -> tuple[RaisedAlarm, ...]:
        return (await self.call("/v3/maintenance/alarm", {"action": "GET"}, Alarms)).alarms

    async def disarm(self, member: int, alarm: str) -> None:
        request = {"action": "DEACTIVATE", "memberID": member, "alarm": alarm}
        await self.call("/v3/maintenance/alarm", request)

    async def compact(self, revision: int) -> None:
        """Forget what keys were before `revision`."""
        await self.call("/v3/kv/compaction", {"revision": revision})

    async def defragment(self) -> None:
        """Give unused space of this member's database back. It answers nothing else meanwhile."""
        await self.call("/v3/maintenance/defragment", {}, timeout=DEFRAGMENT_SECONDS)

    async def snapshot(self) -> AsyncIterator[bytes]:
        """The member's database, followed by the SHA-256 of it (32 bytes), in pieces."""
        async for piece in self._stream("/v3/maintenance/snapshot", {}, SnapshotPiece, stall=STALL_SECONDS):
            yield piece.blob

    async def metrics(self) -> bytes:
        """etcd's own metrics, in Prometheus' text format."""
        try:
            async with self._open().get(
                self.url + http_paths.METRICS,
                timeout=aiohttp.ClientTimeout(total=self.timeout, connect=DIAL_SECONDS),
                ssl=self._tls(),
            ) as answer:
                return await answer.read()
        except (aiohttp.ClientError, OSError) as error:
            raise NoAnswerError(f"cannot read metrics from {self.url}: {why(error)}") from error

    async def call(
        self,
        path: str,
        body: Json,
        kind: type[Answered] = Answer,  # type: ignore[assignment]
        *,
        timeout: float | None = None,
    ) -> Answered:
        """One request of the gateway."""
        seconds = self.timeout if timeout is None else timeout
        limits = aiohttp.ClientTimeout(total=seconds, connect=min(seconds, DIAL_SECONDS))
        with _as_etcd_error(self.url):
            async with self._post(path, body, limits) as answer:
                return _read_answer(answer.status, await answer.read(), kind, self.url)

    async def _stream(
        self, path: str, body: Json, kind: type[Answered], *, stall: float | None
    ) -> AsyncIterator[Answered]:
        limits = aiohttp.ClientTimeout(total=None, connect=DIAL_SECONDS, sock_read=stall)
        with _as_etcd_error(self.url):
            async with self._post(path, body, limits) as answer:
                if answer.status != 200:
                    _read_answer(answer.status, await answer.read(), kind, self.url)
                lines = Lines()
                async for piece in answer.content.iter_any():
                    for line in filter(None, lines.of(piece)):
                        yield _read_line(line, kind, self.url)
                if rest := lines.rest():
                    yield _read_line(rest, kind, self.url)

    def _post(
        self, path: str, body: Json, limits: aiohttp.ClientTimeout
    ) -> aiohttp.client._RequestContextManager:
        return self._open().post(
            self.url + path,
            data=msgspec.json.encode(body),
            timeout=limits,
            ssl=self._tls(),
            allow_redirects=False,
        )

    def _open(self) -> aiohttp.ClientSession:
        if self._session is None:
            # With TLS, etcd logs a warning for every gateway request that carries Accept.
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


_UNKNOWN: Final = 2
"""gRPC's code for an error without one. What answers so is perhaps no etcd."""


@contextmanager
def _as_etcd_error(url: str) -> Iterator[None]:
    """What goes wrong on the way, as an EtcdError that says whether the request was sent."""
    try:
        yield
    except aiohttp.ClientConnectorError as error:
        raise UnreachableError(f"{url} cannot be reached: {why(error)}") from error
    except aiohttp.ConnectionTimeoutError as error:
        raise UnreachableError(f"{url} did not accept the connection in time") from error
    except TimeoutError as error:
        raise NoAnswerError(f"{url} did not respond in time") from error
    except (aiohttp.ClientError, OSError) as error:
        raise NoAnswerError(f"{url} dropped the connection: {why(error)}") from error


class _Line(Struct, frozen=True):
    result: Raw = Raw(b"{}")
    error: Refusal | None = None


def _read_answer(code: int, body: bytes, kind: type[Answered], url: str) -> Answered:
    try:
        if code == 200:
            return messages.read(body, kind)
        refusal = messages.read(body, Refusal)
    except ValueError as error:
        raise NoAnswerError(
            f"{url} returned an invalid response with status {code} ({error}); check that it is an etcd "
            "client port"
        ) from error
    raise rejected(refusal)


def _read_line(line: bytes, kind: type[Answered], url: str) -> Answered:
    """Of a stream."""
    answer = _read_answer(200, line, _Line, url)
    if answer.error is not None:
        raise rejected(answer.error)
    return _read_answer(200, answer.result, kind, url)


def rejected(refusal: Refusal) -> EtcdError:
    message = refusal.message or "no reason given"
    if "required revision has been compacted" in message:
        return CompactedError(message, 0)
    if "requested lease not found" in message:
        return LeaseEndedError(message)
    error = RejectedError(refusal.code or refusal.grpc_code or _UNKNOWN, message)
    if messages.NO_SPACE in message:
        error.outcome_unknown = True
    return error


def why(error: BaseException) -> str:
    cause = getattr(error, "os_error", None) or error
    return getattr(cause, "strerror", None) or str(cause) or type(cause).__name__
