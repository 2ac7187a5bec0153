"""Key-value clients for the load generator, which use etcd's gateway, the consensus API or both.

`EtcdError.outcome_unknown` shows whether a failed operation may have taken effect, or may still do so.
"""

from __future__ import annotations

import itertools
import json
from collections.abc import Mapping
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any, Literal, Protocol

import aiohttp

from charts_py.contract.access import http_paths, ports
from dwcp_runtime.consensus.api.key_encoding import PREFIX
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import NoResponseError, UnreachableError
from dwcp_runtime.consensus.etcd.formats.messages import compare_revision, delete_op, put_op


@dataclass(frozen=True, kw_only=True)
class StoreResult:
    """The result of an operation; see `history.Operation`."""

    revision: int
    value: str | None = None
    swapped: bool = False


Op = Literal["get", "put", "cas", "delete"]


class Store(Protocol):
    async def do(self, address: str, op: Op, key: str, value: str = "", expect: int = 0) -> StoreResult:
        """Run one operation on one member. `expect` is the revision that a cas requires.

        Raises:
            EtcdError: The operation was not acknowledged.
        """


class EtcdStore:
    """Accesses the etcd members directly, by address. Close it after use."""

    def __init__(self) -> None:
        self._clients: dict[str, EtcdClient] = {}

    def client_for(self, address: str) -> EtcdClient:
        url = f"http://{address}:{ports.ETCD_CLIENT.number}"
        return self._clients.setdefault(address, EtcdClient(url))

    async def close(self) -> None:
        for client in self._clients.values():
            await client.close()

    async def do(self, address: str, op: Op, key: str, value: str = "", expect: int = 0) -> StoreResult:
        etcd, raw_key = self.client_for(address), key.encode()
        if op == "get":
            kvs = (await etcd.range(raw_key)).kvs
            return StoreResult(
                revision=kvs[0].mod_revision if kvs else 0,
                value=kvs[0].value.decode() if kvs else None,
            )
        write = delete_op(raw_key) if op == "delete" else put_op(raw_key, value.encode())
        result = await etcd.txn([compare_revision(raw_key, expect)] if op == "cas" else [], [write])
        return StoreResult(
            revision=result.revision, swapped=result.deleted > 0 if op == "delete" else result.succeeded
        )


class ApiStore:
    """Accesses the keys through the consensus API."""

    def __init__(self, session: aiohttp.ClientSession) -> None:
        self._session = session
        # aiohttp would retry a PUT when its connection breaks. If the member is down by then, the write would
        # appear to be unsent, although the first attempt may have taken effect.
        session._retry_connection = False

    async def do(self, address: str, op: Op, key: str, value: str = "", expect: int = 0) -> StoreResult:
        if op == "delete":
            fields = json.loads((await self._call("DELETE", address, key))[2])
            return StoreResult(revision=fields["revision"], swapped=fields["deleted"])
        if op == "get":
            status, headers, body = await self._call("GET", address, key)
        else:
            condition = {"If-Match": f'"{expect}"'} if expect else {"If-None-Match": "*"}
            request_headers = condition if op == "cas" else {}
            status, headers, body = await self._call(
                "PUT", address, key, data=value.encode(), headers=request_headers
            )
        if status != HTTPStatus.OK:
            return StoreResult(revision=0)
        revision = int(headers["ETag"].strip('"'))
        return StoreResult(
            revision=revision, value=body.decode() if op == "get" else None, swapped=op != "get"
        )

    async def _call(
        self, method: str, address: str, key: str, **options: Any
    ) -> tuple[int, Mapping[str, str], bytes]:
        """Return the status, headers and body, or raise the EtcdError that matches the request's outcome."""
        url = f"http://{address}:{ports.CONSENSUS_HTTP.number}{http_paths.CONSENSUS_KEYS}/{key}"
        try:
            async with self._session.request(method, url, **options) as response:
                status, body = response.status, await response.read()
        except aiohttp.ClientConnectorError as error:
            raise UnreachableError(str(error)) from None
        except (aiohttp.ClientError, OSError, TimeoutError) as error:
            raise NoResponseError(repr(error)) from None
        if status in (HTTPStatus.OK, HTTPStatus.NOT_FOUND, HTTPStatus.PRECONDITION_FAILED):
            return status, response.headers, body
        message = f"{status} {body[:300].decode(errors='replace')}"
        raise UnreachableError(message) if b'"outcome":"not done"' in body else NoResponseError(message)


class AlternatingStore:
    """Alternates between the consensus API and etcd's gateway, which must show the same keys."""

    def __init__(self, api: ApiStore, etcd: EtcdStore) -> None:
        self._stores = itertools.cycle(((api, ""), (etcd, PREFIX.decode())))

    async def do(self, address: str, op: Op, key: str, value: str = "", expect: int = 0) -> StoreResult:
        store, prefix = next(self._stores)
        return await store.do(address, op, prefix + key, value, expect)
