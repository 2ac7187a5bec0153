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
from dwcp_runtime.consensus_client.errors import HistoryLostError
from dwcp_runtime.consensus_client.lease import Lease
from dwcp_runtime.consensus_client.member_pool import (
    LEAST_PAUSE_SECONDS,
    MOST_PAUSE_SECONDS,
    SILENT_SECONDS,
    Heard,
    Members,
)
from dwcp_runtime.process.line_splitter import Lines
from dwcp_runtime.process.tls_context import TlsFolder

REQUEST_SECONDS: Final = 15.0
"""How long a request may take, with all that is tried again meanwhile. An election takes some seconds."""

LEASE_SECONDS: Final = 15
"""Of a lease: longer than an election takes, also on long lines."""

_log = logging.getLogger(__name__)


class ConsensusClient:
    """Reads, writes and watches keys through the consensus API.

    The client sends each request to one member and fails over to the next if that member cannot serve it. Use
    the client as an async context manager, or call `close`. It is bound to one event loop. Every request can
    raise a subclass of `ConsensusError`.

    Args:
        members: Base URLs of the members, such as
            `https://novacron-consensus-0.novacron-consensus-headless:9090`.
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
        heard: Heard = lambda _: None,
    ) -> None:
        folder = None if tls is None else TlsFolder(tls, warn=lambda error: _log.warning("%s", error))
        self._members = Members(
            members, lambda: None if folder is None else folder.contexts().client, seconds, heard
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
        target = f"{http_paths.CONSENSUS_KEYS}/{wire.encoded(key)}{at}"
        answer = await self._members.ask("GET", target)
        if answer.status == 404:
            return None
        return Entry(key=key, value=answer.body, revision=int(answer.headers["ETag"].strip('"')))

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
            UnknownOutcomeError: The transaction may or may not have taken effect.
        """
        conditions = if_revisions or {}
        for write in writes:
            if isinstance(write, Put) and write.lease is not None:
                write.lease.check_held()
        answer = await self._members.ask(
            "POST",
            http_paths.CONSENSUS_TRANSACTIONS,
            wire.transaction(conditions, writes),
            again=wire.repeatable(conditions, writes),
        )
        fields = answer.fields()
        return Committed(revision=fields["revision"], deleted=fields["deleted"])

    async def lease(self, seconds: int = LEASE_SECONDS) -> Lease:
        """Create a lease and start renewing it in the background.

        Args:
            seconds: The requested TTL. A cluster with high latency between its members may grant a longer
                one; see `Lease.seconds`.
        """
        begun = leases.now()
        # If the answer gets lost, a lease stays that nobody has, and ends by itself.
        answer = await self._members.ask(
            "POST", http_paths.CONSENSUS_LEASES, msgspec.json.encode({"seconds": seconds}), again=True
        )
        return Lease(self, self._members, answer.fields(), begun)

    async def list(self, prefix: str) -> Listing:
        """Return all keys that start with `prefix`, with their values, as of a single revision."""
        found: dict[str, Entry] = {}
        target = first = f"{http_paths.CONSENSUS_KEYS}?values=1&prefix={wire.encoded(prefix)}"
        while True:
            page = (await self._members.ask("GET", target)).fields()
            found.update((entry.key, entry) for entry in map(wire.listed, page["keys"]))
            if (following := page["next"]) is None:
                return Listing(revision=page["revision"], entries=found)
            target = f"{first}&after={following['after']}&revision={following['revision']}"

    def watch(self, prefix: str, *, after: int, tell_silence: bool = False) -> AsyncIterator[Changes]:
        """Stream every change to the keys that start with `prefix`.

        If a member stops or loses its quorum, the watch resumes on the next member without missing or
        repeating a change. It retries indefinitely while no member is available.

        Args:
            prefix: The key prefix to watch.
            after: Start after this revision. Pass the revision of a `Listing`, or of the last `Changes` that
                you processed.
            tell_silence: Also yield empty `Changes` when the watch stalls or recovers. After 15 seconds
                without contact, `silence` holds the reason; on recovery, it is None.

        Raises:
            HistoryLostError: The changes since `after` are no longer available.
        """
        return _changes(self._members, prefix, after, tell_silence)


def _condition(key: str, revision: int | None) -> dict[str, int]:
    return {} if revision is None else {key: revision}


class _EndedError(Exception):
    """A member tells of no more changes, and says why."""


async def _changes(members: Members, prefix: str, after: int, tell_silence: bool) -> AsyncIterator[Changes]:
    loop = asyncio.get_running_loop()
    pause, heard, silent = 0.0, loop.time(), False
    watched = f"{http_paths.CONSENSUS_WATCH}?prefix={wire.encoded(prefix)}"
    while True:
        why = "the member closed the watch"
        try:
            async with members.stream(f"{watched}&revision={after + 1}") as answer:
                async for found in _changes_of(answer):
                    pause, heard = 0.0, loop.time()
                    after = max(after, found.revision)
                    was_silent, silent = silent, False
                    if found.put or found.deleted or (was_silent and tell_silence):
                        yield found
        except (aiohttp.ClientError, OSError, _EndedError) as error:
            # The member is gone, or says nothing any more. What it had begun to say is asked for again.
            why = str(error) or type(error).__name__
        if not silent and loop.time() - heard >= SILENT_SECONDS:
            silent = True
            silence = (
                f"the watch has received nothing from any member for {SILENT_SECONDS:g} s; last error: {why}"
            )
            _log.warning("watch of %r: %s", prefix, silence)
            if tell_silence:
                yield Changes(revision=after, put=(), deleted=(), silence=silence)
        await asyncio.sleep(pause)
        pause = min(MOST_PAUSE_SECONDS, max(LEAST_PAUSE_SECONDS, 2 * pause))


async def _changes_of(answer: aiohttp.ClientResponse) -> AsyncIterator[Changes]:
    """What one member tells, by whole lines, until another one is to be asked."""
    if answer.status != 200:
        refused = wire.Answer(status=answer.status, headers=answer.headers, body=await answer.read())
        kind, words = wire.kind_of(refused)
        if kind is wire.Kind.TOLD:
            raise wire.failure(refused, http_paths.CONSENSUS_WATCH)
        raise _EndedError(words)
    lines = Lines()
    async for piece in answer.content.iter_any():
        for line in lines.of(piece):
            fields = msgspec.json.decode(line)
            if "events" not in fields:
                if fields.get("reason") == "compacted":
                    raise HistoryLostError(f"{fields.get('error')}; hint: {fields.get('allowed')}")
                raise _EndedError(str(fields.get("error")))
            yield wire.changes(fields)
