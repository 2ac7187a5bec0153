"""Reads and writes of keys: linearizable reads, and writes that may depend on a revision.

The store's revision grows with every write. So the revision of a key that serves as a lock is a fencing
token: the holder sends it with its requests, and the protected resource refuses one that is smaller than one
it has seen.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from typing import Final

from aiohttp import web

from charts_py.contract.access import http_paths
from dwcp_runtime.consensus.api import key_encoding, request_parsing, responses, transactions
from dwcp_runtime.consensus.api.listing import MOST_LISTED, MOST_LISTED_WITH_VALUES, Listing
from dwcp_runtime.consensus.api.request_context import Requests
from dwcp_runtime.consensus.api.responses import answer, revised, revision_headers
from dwcp_runtime.consensus.api.transactions import (
    MOST_BODY_BYTES,
    MOST_VALUE_BYTES,
    Condition,
    Delete,
    Put,
    Transaction,
)
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.etcd.formats import messages
from dwcp_runtime.consensus.etcd.formats.messages import RangeResult, TxnResult
from dwcp_runtime.process.http_error import HttpError, not_found

DEFAULT_PAGE_KEYS: Final = 100
"""Keys of a page without values if the request doesn't say how many."""

CHECK_SECONDS: Final = 0.5
"""How often etcd is asked while its store is full."""


class FreeSpace:
    """Knows whether the store has room for puts. Belongs to one event loop. Close it.

    When the store is full, etcd says "no space" to a put that it refused, and also to the put that took the
    store over its limit, which is written. Nothing tells one from the other, so only a put that was never
    sent is known not to be written. From the first "no space" on, none is sent until etcd has room again.
    """

    def __init__(self, etcd: EtcdClient) -> None:
        self.full = False
        self._etcd = etcd
        self._asking: asyncio.Task[None] | None = None

    def write_failed(self, error: EtcdError) -> None:
        if messages.NO_SPACE in str(error) and not self.full:
            self.full = True
            self._asking = asyncio.get_running_loop().create_task(self._ask())

    def close(self) -> None:
        if self._asking is not None:
            self._asking.cancel()

    async def _ask(self) -> None:
        while self.full:
            # A member that says nothing has not said that there is room.
            with suppress(EtcdError):
                self.full = messages.NO_SPACE_ALARM in str((await self._etcd.status()).errors)
            if self.full:
                await asyncio.sleep(CHECK_SECONDS)


class KeyHandlers:
    """`committed` is told how many seconds each write took. Close it."""

    def __init__(self, requests: Requests, committed: Callable[[float], None]) -> None:
        self._requests = requests
        self._committed = committed
        self._etcd = requests.agent.etcd
        self._space = FreeSpace(self._etcd)
        self._listing = Listing(self._etcd, lambda: requests.agent.status().db_in_use)

    def close(self) -> None:
        self._space.close()

    async def get(self, request: web.Request) -> web.Response:
        """Returns the raw value of the key."""
        key = request_parsing.path_key(request.raw_path)
        revision = request_parsing.revision(request_parsing.query(request.raw_path, "revision"))
        self._requests.caller(request).check_reads(key)
        with self._requests.asking():
            found = await self._etcd.range(key_encoding.stored(key), revision=revision)
        read_at = revision or found.revision
        if not found.kvs:
            raise not_found(
                "no such key",
                f"create the key with PUT, or list keys with GET {http_paths.CONSENSUS_KEYS}",
                headers=revision_headers(read_at),
                revision=read_at,
            )
        return responses.value(found.kvs[0].value, revision_headers(read_at, found.kvs[0].mod_revision))

    async def put(self, request: web.Request) -> web.Response:
        """Stores the request body as the value of the key."""
        key, expected = _key_and_condition(request)
        query = request_parsing.query(request.raw_path, "lease")
        lease = request_parsing.lease(query["lease"]) if "lease" in query else 0
        self._requests.caller(request).check_writes(key)
        with self._requests.writing(request, MOST_VALUE_BYTES):
            value = await self._requests.body(request, MOST_VALUE_BYTES)
            done = await self._write(Put(key=key, value=value, lease=lease), expected)
        return answer({"revision": done.revision}, headers=revision_headers(done.revision, done.revision))

    async def delete(self, request: web.Request) -> web.Response:
        """Deletes the key. `deleted` is false if the key did not exist."""
        key, expected = _key_and_condition(request)
        request_parsing.query(request.raw_path)
        self._requests.caller(request).check_writes(key)
        done = await self._write(Delete(key=key), expected)
        return revised({"revision": done.revision, "deleted": done.deleted > 0}, done.revision)

    async def list(self, request: web.Request) -> web.Response:
        """Lists the keys that start with `?prefix=`, in key order."""
        query = request_parsing.query(request.raw_path, "prefix", "after", "limit", "revision", "values")
        prefix = key_encoding.decode(query.get("prefix", ""), "prefix")
        self._requests.caller(request).check_reads(prefix)
        after = key_encoding.from_cursor(query["after"]) if "after" in query else None
        values = request_parsing.number(query, "values", default=0, most=1) == 1
        most = MOST_LISTED_WITH_VALUES if values else MOST_LISTED
        default = most if values else DEFAULT_PAGE_KEYS
        limit = request_parsing.number(query, "limit", default=default, most=most, least=1)
        revision = request_parsing.revision(query)
        with self._requests.asking():
            page = await self._listing.page(
                prefix, after=after, limit=limit, revision=revision, values=values
            )
        more = page.more and page.entries
        following = {"after": key_encoding.cursor(page.last), "revision": page.revision} if more else None
        fields = {"revision": page.revision, "keys": page.entries, "count": page.count, "next": following}
        return revised(fields, page.revision)

    async def delete_prefix(self, request: web.Request) -> web.Response:
        """Atomically deletes up to 20000 keys that start with `?prefix=`."""
        query = request_parsing.query(request.raw_path, "prefix")
        # Never all keys: the prefix may come from a script's empty variable.
        prefix = request_parsing.key(query.get("prefix", ""))
        self._requests.caller(request).check_writes(prefix)
        return await self._write_all(Transaction(writes=(Delete(key=prefix, prefix=True),)))

    async def commit(self, request: web.Request) -> web.Response:
        """Applies several writes atomically if all conditions are met."""
        with self._requests.writing(request, MOST_BODY_BYTES):
            transaction = transactions.read(await self._requests.body(request, MOST_BODY_BYTES))
            caller = self._requests.caller(request)
            for condition in transaction.conditions:
                caller.check_reads(condition.key)
            for write in transaction.writes:
                caller.check_writes(write.key)
            return await self._write_all(transaction)

    async def _write(self, write: Put | Delete, expected: int | None) -> TxnResult:
        """One key; `expected` as `request_text.expected_revision` gives it."""
        conditions = () if expected is None else (Condition(key=write.key, revision=expected),)
        transaction = Transaction(conditions=conditions, writes=(write,))
        result = await self._commit(transaction)
        if result.succeeded:
            return result
        current = transaction.conflicts(result)[0].revision
        raise _not_as_expected(
            f"the key was last written at revision {current}" if current else "the key does not exist",
            f'If-Match: "{current}"' if current else "If-None-Match: *",
            headers=revision_headers(result.revision, current or None),
            revision=current,
        )

    async def _write_all(self, transaction: Transaction) -> web.Response:
        result = await self._commit(transaction)
        if result.succeeded:
            return revised({"revision": result.revision, "deleted": result.deleted}, result.revision)
        conflicts = transaction.conflicts(result)
        raise _not_as_expected(
            "nothing was written: the transaction's conditions were not met",
            "retry with the revisions listed in conflicts; revision 0 means that the key does not exist",
            headers=revision_headers(result.revision),
            revision=result.revision,
            conflicts=[
                {"key": key_encoding.encode(each.key), "revision": each.revision} for each in conflicts
            ],
        )

    async def _commit(self, transaction: Transaction) -> TxnResult:
        with self._requests.asking(writes=True):
            if self._space.full and transaction.puts:
                raise HttpError(
                    HTTPStatus.INSUFFICIENT_STORAGE,
                    "not written: the etcd database is full",
                    "only reads and deletions are accepted until space is freed",
                    retry_after=1,
                    outcome=responses.NOT_DONE,
                )
            for each in transaction.deletions:
                if each.prefix:
                    await self._check_few(each.key)
            begun = time.monotonic()
            try:
                result = await self._etcd.txn(*transaction.request())
            except EtcdError as error:
                self._space.write_failed(error)
                raise
            self._committed(time.monotonic() - begun)
            return result

    async def _check_few(self, prefix: bytes) -> None:
        """Raises HttpError if more keys begin with `prefix` than are deleted at once."""
        start, end = key_encoding.below(prefix)
        request = {"key": start, "range_end": end, "count_only": True}
        count = (await self._etcd.call("/v3/kv/range", request, RangeResult)).count
        if count > transactions.MOST_DELETED:
            raise HttpError(
                HTTPStatus.UNPROCESSABLE_ENTITY,
                f"nothing was deleted: {count} keys begin with {key_encoding.encode(prefix)}",
                f"at most {transactions.MOST_DELETED} keys per request; use longer prefixes",
                outcome=responses.NOT_DONE,
            )


_not_as_expected: Final = partial(HttpError, HTTPStatus.PRECONDITION_FAILED, outcome=responses.NOT_DONE)


def _key_and_condition(request: web.Request) -> tuple[bytes, int | None]:
    headers = request.headers
    return (
        request_parsing.path_key(request.raw_path),
        request_parsing.expected_revision(headers.get("If-Match"), headers.get("If-None-Match")),
    )
