"""Request handlers for keys: linearizable reads, listings, conditional writes and transactions.

etcd's revision increases with every write, so the revision of a lock key is a fencing token. The holder sends
it with its requests, and the protected resource rejects any token that is lower than one it has already seen.

`If-Match` and `If-None-Match` apply to a single key, so a transaction or a prefix deletion rejects them with
400.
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
from dwcp_runtime.consensus.api.leader_change import abandon_after_leader_change
from dwcp_runtime.consensus.api.listing import MAX_PAGE_KEYS, MAX_PAGE_KEYS_WITH_VALUES, KeyLister
from dwcp_runtime.consensus.api.request_context import RequestContext
from dwcp_runtime.consensus.api.responses import json_response, json_with_revision, revision_headers
from dwcp_runtime.consensus.api.transactions import (
    MAX_VALUE_BYTES,
    Condition,
    Delete,
    Put,
    Transaction,
)
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.etcd.formats import messages
from dwcp_runtime.consensus.etcd.formats.messages import RangeResult, TxnResult
from dwcp_runtime.consensus_client.wire import MAX_BODY_BYTES
from dwcp_runtime.process.http_error import HttpError, bad_request, not_found

DEFAULT_PAGE_KEYS: Final = 100
"""The default page size of a listing without values."""

ALARM_POLL_INTERVAL_SECONDS: Final = 0.5
"""How often etcd's status is polled while its database is full."""


class QuotaMonitor:
    """Tracks whether the etcd database has space for puts. Use it from one event loop, and close it.

    When the database is full, etcd returns "no space" both for a put that it rejected and for the put that
    exceeded the quota, which it did write. The two cannot be distinguished, so only a put that was never sent
    is known not to be written. After the first "no space" error, no put is sent until etcd has space again.
    """

    def __init__(self, etcd: EtcdClient) -> None:
        self.full = False
        self._etcd = etcd
        self._poll_task: asyncio.Task[None] | None = None

    def write_failed(self, error: EtcdError) -> None:
        if messages.NO_SPACE in str(error) and not self.full:
            self.full = True
            self._poll_task = asyncio.get_running_loop().create_task(self._poll_alarm())

    def close(self) -> None:
        if self._poll_task is not None:
            self._poll_task.cancel()

    async def _poll_alarm(self) -> None:
        while self.full:
            # No response does not mean that there is space.
            with suppress(EtcdError):
                self.full = messages.NO_SPACE_ALARM in str((await self._etcd.status()).errors)
            if self.full:
                await asyncio.sleep(ALARM_POLL_INTERVAL_SECONDS)


class KeyHandlers:
    """Handles the key and transaction routes. Close it after use.

    `on_commit` is called with the duration of each write, in seconds.
    """

    def __init__(self, context: RequestContext, on_commit: Callable[[float], None]) -> None:
        self._context = context
        self._on_commit = on_commit
        self._etcd = context.agent.etcd
        self._quota = QuotaMonitor(self._etcd)
        self._lister = KeyLister(self._etcd, lambda: context.agent.status().db_in_use)

    def close(self) -> None:
        self._quota.close()

    async def get(self, request: web.Request) -> web.Response:
        """Returns the raw value of the key."""
        key = request_parsing.path_key(request.raw_path)
        revision = request_parsing.query_revision(request_parsing.parse_query(request.raw_path, "revision"))
        self._context.caller(request).require_read(key)
        with self._context.etcd_request():
            result = await self._etcd.range(key_encoding.to_etcd_key(key), revision=revision)
        read_at = revision or result.revision
        if not result.kvs:
            raise not_found(
                "no such key",
                f"create the key with PUT, or list keys with GET {http_paths.CONSENSUS_KEYS}",
                headers=revision_headers(read_at),
                revision=read_at,
            )
        return responses.value_response(
            result.kvs[0].value, revision_headers(read_at, result.kvs[0].mod_revision)
        )

    async def put(self, request: web.Request) -> web.Response:
        """Stores the request body as the value of the key."""
        key, expected = _key_and_condition(request)
        query = request_parsing.parse_query(request.raw_path, "lease")
        lease = request_parsing.parse_lease(query["lease"]) if "lease" in query else 0
        caller = self._context.caller(request)
        caller.require_write(key)
        if lease:
            caller.require_lease_access(lease)
        with self._context.reserve_memory(request, MAX_VALUE_BYTES):
            value = await self._context.read_body(request, MAX_VALUE_BYTES)
            result = await self._write(Put(key=key, value=value, lease=lease), expected)
        return json_response(
            {"revision": result.revision}, headers=revision_headers(result.revision, result.revision)
        )

    async def delete(self, request: web.Request) -> web.Response:
        """Deletes the key. `deleted` is false if the key did not exist."""
        key, expected = _key_and_condition(request)
        request_parsing.parse_query(request.raw_path)
        self._context.caller(request).require_write(key)
        result = await self._write(Delete(key=key), expected)
        return json_with_revision(
            {"revision": result.revision, "deleted": result.deleted > 0}, result.revision
        )

    async def list(self, request: web.Request) -> web.Response:
        """Lists the keys that start with `?prefix=`, in key order."""
        query = request_parsing.parse_query(
            request.raw_path, "prefix", "after", "limit", "revision", "values"
        )
        prefix = key_encoding.decode(query.get("prefix", ""), "prefix")
        self._context.caller(request).require_read(prefix)
        after = key_encoding.from_cursor(query["after"]) if "after" in query else None
        values = request_parsing.query_int(query, "values", default=0, maximum=1) == 1
        max_limit = MAX_PAGE_KEYS_WITH_VALUES if values else MAX_PAGE_KEYS
        default = max_limit if values else DEFAULT_PAGE_KEYS
        limit = request_parsing.query_int(query, "limit", default=default, maximum=max_limit, minimum=1)
        revision = request_parsing.query_revision(query)
        with self._context.etcd_request():
            page = await self._lister.page(prefix, after=after, limit=limit, revision=revision, values=values)
        more = page.more and page.entries
        next_page = {"after": key_encoding.to_cursor(page.last), "revision": page.revision} if more else None
        fields = {"revision": page.revision, "keys": page.entries, "count": page.count, "next": next_page}
        return json_with_revision(fields, page.revision)

    async def delete_prefix(self, request: web.Request) -> web.Response:
        """Atomically deletes up to 20000 keys that start with `?prefix=`."""
        query = request_parsing.parse_query(request.raw_path, "prefix")
        _refuse_conditional_headers(request)
        # An empty prefix is rejected, because it may come from an unset variable in a script.
        prefix = request_parsing.parse_key(query.get("prefix", ""))
        self._context.caller(request).require_write(prefix)
        return await self._write_all(Transaction(writes=(Delete(key=prefix, prefix=True),)))

    async def commit(self, request: web.Request) -> web.Response:
        """Applies several writes atomically if all conditions are met."""
        request_parsing.parse_query(request.raw_path)
        _refuse_conditional_headers(request)
        with self._context.reserve_memory(request, MAX_BODY_BYTES):
            transaction = transactions.parse(await self._context.read_body(request, MAX_BODY_BYTES))
            caller = self._context.caller(request)
            for condition in transaction.conditions:
                caller.require_read(condition.key)
            for write in transaction.writes:
                caller.require_write(write.key)
            for put in transaction.puts:
                if put.lease:
                    caller.require_lease_access(put.lease)
            return await self._write_all(transaction)

    async def _write(self, write: Put | Delete, expected: int | None) -> TxnResult:
        """Write one key. `expected` is the result of `request_parsing.expected_revision`."""
        conditions = () if expected is None else (Condition(key=write.key, revision=expected),)
        transaction = Transaction(conditions=conditions, writes=(write,))
        result = await self._commit(transaction)
        if result.succeeded:
            return result
        current = transaction.conflicts(result)[0].revision
        raise _precondition_failed(
            f"the key was last written at revision {current}" if current else "the key does not exist",
            f'If-Match: "{current}"' if current else "If-None-Match: *",
            headers=revision_headers(result.revision, current or None),
            revision=current,
        )

    async def _write_all(self, transaction: Transaction) -> web.Response:
        result = await self._commit(transaction)
        if result.succeeded:
            return json_with_revision(
                {"revision": result.revision, "deleted": result.deleted}, result.revision
            )
        conflicts = transaction.conflicts(result)
        raise _precondition_failed(
            "nothing was written: the transaction's conditions were not met",
            "retry with the revisions listed in conflicts; revision 0 means that the key does not exist",
            headers=revision_headers(result.revision),
            revision=result.revision,
            conflicts=[
                {"key": key_encoding.encode(each.key), "revision": each.revision} for each in conflicts
            ],
        )

    async def _commit(self, transaction: Transaction) -> TxnResult:
        with self._context.etcd_request(writes=True):
            if self._quota.full and transaction.puts:
                raise HttpError(
                    HTTPStatus.INSUFFICIENT_STORAGE,
                    "not written: the etcd database is full",
                    "only reads and deletions are accepted until space is freed",
                    retry_after=1,
                    outcome=responses.NOT_DONE,
                )
            for deletion in transaction.deletions:
                if deletion.prefix:
                    await self._check_deletion_limit(deletion.key)
            started_at = time.monotonic()
            try:
                async with abandon_after_leader_change(self._context.term):
                    result = await self._etcd.txn(*transaction.etcd_request())
            except EtcdError as error:
                self._quota.write_failed(error)
                raise
            self._on_commit(time.monotonic() - started_at)
            return result

    async def _check_deletion_limit(self, prefix: bytes) -> None:
        """Raise HttpError if `prefix` matches more keys than one request may delete."""
        start, end = key_encoding.prefix_range(prefix)
        request = {"key": start, "range_end": end, "count_only": True}
        count = (await self._etcd.call("/v3/kv/range", request, RangeResult)).count
        if count > transactions.MAX_DELETED_KEYS:
            raise HttpError(
                HTTPStatus.UNPROCESSABLE_ENTITY,
                f"nothing was deleted: {count} keys begin with {key_encoding.encode(prefix)}",
                f"at most {transactions.MAX_DELETED_KEYS} keys per request; use longer prefixes",
                outcome=responses.NOT_DONE,
            )


_precondition_failed: Final = partial(HttpError, HTTPStatus.PRECONDITION_FAILED, outcome=responses.NOT_DONE)


def _key_and_condition(request: web.Request) -> tuple[bytes, int | None]:
    headers = request.headers
    return (
        request_parsing.path_key(request.raw_path),
        request_parsing.expected_revision(headers.get("If-Match"), headers.get("If-None-Match")),
    )


def _refuse_conditional_headers(request: web.Request) -> None:
    """Raise HttpError instead of applying a write to several keys whose condition would be ignored."""
    if "If-Match" in request.headers or "If-None-Match" in request.headers:
        raise bad_request(
            "If-Match and If-None-Match apply only to a single key",
            f"conditions in the `if` field of POST {http_paths.CONSENSUS_TRANSACTIONS}",
            outcome=responses.NOT_DONE,
        )
