"""The client for the consensus API."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Final, Self

import aiohttp
import msgspec

from charts_py.contract.access import http_paths
from dwcp_runtime.consensus_client import lease as leases
from dwcp_runtime.consensus_client import wire
from dwcp_runtime.consensus_client.entries import (
    Changes,
    Committed,
    Delete,
    DeletePrefix,
    Entry,
    Listing,
    Put,
    Write,
)
from dwcp_runtime.consensus_client.errors import HistoryLostError, NotDoneError
from dwcp_runtime.consensus_client.lease import Lease
from dwcp_runtime.consensus_client.member_pool import (
    MAX_BACKOFF_SECONDS,
    MIN_BACKOFF_SECONDS,
    WATCH_IDLE_TIMEOUT_SECONDS,
    HeadersCallback,
    MemberPool,
)
from dwcp_runtime.process.line_splitter import LineSplitter
from dwcp_runtime.process.tls_context import TlsDirectory

REQUEST_SECONDS: Final = 15.0
"""The timeout of a request, including retries. A leader election takes a few seconds."""

LEASE_SECONDS: Final = 15
"""The default lease TTL. It is longer than a leader election takes, even over high-latency links."""

_log = logging.getLogger(__name__)


class ConsensusClient:
    """Reads, writes and watches keys through the consensus API.

    The client sends each request to one member and fails over to another if that member cannot serve it. Use
    the client as an async context manager, or call `close`. It is bound to one event loop. Every request can
    raise a subclass of `ConsensusError`.

    Args:
        members: Base URLs of the members, such as
            `https://novacron-consensus-0.novacron-consensus-headless:9090`, or the one URL of their Service.
        tls: Directory with `tls.crt`, `tls.key` and `ca.crt`. The files are reloaded when they change.
        seconds: Timeout for each request, including retries.
        heard: Callback that receives the headers of each response.
    """

    def __init__(
        self,
        members: Sequence[str],
        *,
        tls: Path | None = None,
        seconds: float = REQUEST_SECONDS,
        heard: HeadersCallback = lambda _: None,
    ) -> None:
        tls_dir = None if tls is None else TlsDirectory(tls, warn=lambda error: _log.warning("%s", error))
        self._members = MemberPool(
            members, lambda: None if tls_dir is None else tls_dir.contexts().client, seconds, heard
        )

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self.close()

    async def close(self) -> None:
        """Close the connections to the members."""
        await self._members.close()

    async def get(self, key: str, *, revision: int = 0) -> Entry | None:
        """Read a key.

        Args:
            key: The key to read.
            revision: Read the key as it was at this revision. 0 reads the current value.

        Returns:
            The entry, or None if the key does not exist.

        Raises:
            HistoryLostError: The revision has been compacted.
        """
        at = f"?revision={revision}" if revision else ""
        target = f"{http_paths.CONSENSUS_KEYS}/{wire.encode_key(key)}{at}"
        response = await self._members.request("GET", target)
        if response.status == 404:
            return None
        return Entry(key=key, value=response.body, revision=int(response.headers["ETag"].strip('"')))

    async def put(
        self, key: str, value: bytes, *, if_revision: int | None = None, lease: Lease | None = None
    ) -> int:
        """Write a key.

        Args:
            key: The key to write.
            value: The new value, at most 1 MiB.
            if_revision: Write only if the key was last written at this revision. Pass `ABSENT` to write only
                if the key does not exist.
            lease: Delete the key when this lease expires or is revoked. Without a lease, the key is
                permanent.

        Returns:
            The revision of the write.

        Raises:
            ConflictError: The key does not match `if_revision`.
            LeaseEndedError: The lease was revoked or may have expired.
            RefusedError: The value is too large.
            UnknownOutcomeError: The write may or may not have taken effect.
        """
        return (await self.commit([Put(key, value, lease)], _condition(key, if_revision))).revision

    async def delete(self, key: str, *, if_revision: int | None = None) -> bool:
        """Delete a key.

        Args:
            key: The key to delete.
            if_revision: Delete only if the key was last written at this revision.

        Returns:
            True if the key existed.

        Raises:
            ConflictError: The key does not match `if_revision`.
            UnknownOutcomeError: The deletion may or may not have taken effect.
        """
        return (await self.commit([Delete(key)], _condition(key, if_revision))).deleted > 0

    async def delete_prefix(self, prefix: str) -> int:
        """Atomically delete all keys that start with `prefix`, and return how many were deleted."""
        return (await self.commit([DeletePrefix(prefix)])).deleted

    async def commit(
        self, writes: Sequence[Write], if_revisions: Mapping[str, int] | None = None
    ) -> Committed:
        """Apply several writes as one transaction: either all take effect or none does.

        After an unknown outcome, the client retries the transaction only if it writes or deletes a key whose
        existing revision is given in `if_revisions`, because such a transaction cannot take effect twice.

        Args:
            writes: `Put`, `Delete` and `DeletePrefix` operations.
            if_revisions: For each key, the revision at which it must have been last written, or `ABSENT`.

        Returns:
            The revision of the transaction and the number of deleted keys.

        Raises:
            ConflictError: A key does not match `if_revisions`.
            LeaseEndedError: The lease of a `Put` was revoked or may have expired.
            RefusedError: A value or the transaction is too large.
            UnknownOutcomeError: The transaction may or may not have taken effect.
        """
        conditions = if_revisions or {}
        for write in writes:
            if isinstance(write, Put) and write.lease is not None:
                write.lease.check_held()
        response = await self._members.request(
            "POST",
            http_paths.CONSENSUS_TRANSACTIONS,
            wire.encode_transaction(conditions, writes),
            repeatable=wire.is_repeatable(conditions, writes),
        )
        fields = response.fields()
        return Committed(revision=fields["revision"], deleted=fields["deleted"])

    async def lease(self, seconds: int = LEASE_SECONDS) -> Lease:
        """Create a lease and start renewing it in the background.

        Args:
            seconds: The requested TTL. A cluster with high latency between its members may grant a longer
                one; see `Lease.seconds`.
        """
        requested_at = leases.now()
        return Lease(self, self._members, await leases.grant(self._members, seconds), requested_at)

    async def list(self, prefix: str) -> Listing:
        """Return all keys that start with `prefix`, with their values, as of a single revision."""
        entries: dict[str, Entry] = {}
        target = first = f"{http_paths.CONSENSUS_KEYS}?values=1&prefix={wire.encode_key(prefix)}"
        while True:
            page = (await self._members.request("GET", target)).fields()
            entries.update((entry.key, entry) for entry in map(wire.parse_entry, page["keys"]))
            if (next_page := page["next"]) is None:
                return Listing(revision=page["revision"], entries=entries)
            target = f"{first}&after={next_page['after']}&revision={next_page['revision']}"

    def watch(self, prefix: str, *, after: int, report_stalls: bool = False) -> AsyncIterator[Changes]:
        """Stream every change to the keys that start with `prefix`.

        If a member stops or loses its quorum, the watch resumes on another member without missing or
        repeating a change. It retries indefinitely while no member is available.

        Args:
            prefix: The key prefix to watch.
            after: Start after this revision. Pass the revision of a `Listing`, or of the last `Changes` that
                you processed.
            report_stalls: Also yield empty `Changes` when the watch stalls or recovers. After 15 seconds
                without contact, `silence` holds the reason; on recovery, it is None.

        Raises:
            HistoryLostError: The changes since `after` are no longer available.
        """
        return _watch(self._members, prefix, after, report_stalls)


def _condition(key: str, revision: int | None) -> dict[str, int]:
    return {} if revision is None else {key: revision}


class _WatchEndedError(Exception):
    """A member ended the watch. The message gives the reason."""


async def _watch(members: MemberPool, prefix: str, after: int, report_stalls: bool) -> AsyncIterator[Changes]:
    """Yield changes, moving to another member whenever a watch ends."""
    loop = asyncio.get_running_loop()
    backoff, last_contact, silent = 0.0, loop.time(), False
    target = f"{http_paths.CONSENSUS_WATCH}?prefix={wire.encode_key(prefix)}"
    while True:
        try:
            async with members.stream(f"{target}&revision={after + 1}") as response:
                async for changes in _read_changes(response):
                    backoff, last_contact = 0.0, loop.time()
                    after = max(after, changes.revision)
                    was_silent, silent = silent, False
                    if changes.put or changes.deleted or (was_silent and report_stalls):
                        yield changes
                raise _WatchEndedError("the member closed the watch")
        except (aiohttp.ClientError, OSError, msgspec.DecodeError, NotDoneError, _WatchEndedError) as error:
            # The member is down, or a proxy responded. A partly received revision is requested again.
            reason = str(error) or type(error).__name__
        if not silent and loop.time() - last_contact >= WATCH_IDLE_TIMEOUT_SECONDS:
            silent = True
            silence = (
                f"the watch has received nothing from any member for {WATCH_IDLE_TIMEOUT_SECONDS:g} s; last "
                f"error: {reason}"
            )
            _log.warning("watch of %r: %s", prefix, silence)
            if report_stalls:
                yield Changes(revision=after, put=(), deleted=(), silence=silence)
        await asyncio.sleep(backoff)
        backoff = min(MAX_BACKOFF_SECONDS, max(MIN_BACKOFF_SECONDS, 2 * backoff))


async def _read_changes(response: aiohttp.ClientResponse) -> AsyncIterator[Changes]:
    """Yield the changes in each complete line from one member, until its watch ends."""
    if response.status != 200:
        error_response = wire.Response(
            status=response.status, headers=response.headers, body=await response.read()
        )
        outcome, message = wire.classify(error_response, writes=False)
        if outcome is wire.Outcome.DEFINITIVE:
            raise wire.to_error(error_response, http_paths.CONSENSUS_WATCH)
        raise _WatchEndedError(message)
    lines = LineSplitter()
    async for chunk in response.content.iter_any():
        for line in lines.feed(chunk):
            fields = msgspec.json.decode(line)
            if "events" not in fields:
                if fields.get("reason") == "compacted":
                    raise HistoryLostError(f"{fields.get('error')}; hint: {fields.get('allowed')}")
                raise _WatchEndedError(str(fields.get("error")))
            yield wire.parse_changes(fields)
