"""A key-value store as clients see it: through a member's own gateway, or through our API.

An EtcdError says by `outcome_unknown` whether the operation may have taken place, or may yet.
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
from dwcp_runtime.consensus.etcd.errors import NoAnswerError, UnreachableError
from dwcp_runtime.consensus.etcd.formats.messages import delete_op, mod_is, put_op


@dataclass(frozen=True, kw_only=True)
class Answer:
    """What was answered; see `history.Operation`."""

    revision: int
    value: str | None = None
    swapped: bool = False


Op = Literal["get", "put", "cas", "delete"]


class Store(Protocol):
    async def do(self, address: str, op: Op, key: str, value: str = "", expect: int = 0) -> Answer:
        """One operation at one member; `expect` is the revision that a cas asks for. Raises EtcdError when it
        was not acknowledged."""


class Etcd:
    """The members themselves, by address. Close it."""

    def __init__(self) -> None:
        self._clients: dict[str, EtcdClient] = {}

    def at(self, address: str) -> EtcdClient:
        url = f"http://{address}:{ports.ETCD_CLIENT.number}"
        return self._clients.setdefault(address, EtcdClient(url))

    async def close(self) -> None:
        for client in self._clients.values():
            await client.close()

    async def do(self, address: str, op: Op, key: str, value: str = "", expect: int = 0) -> Answer:
        etcd, at = self.at(address), key.encode()
        if op == "get":
            found = (await etcd.range(at)).kvs
            return Answer(
                revision=found[0].mod_revision if found else 0,
                value=found[0].value.decode() if found else None,
            )
        write = delete_op(at) if op == "delete" else put_op(at, value.encode())
        done = await etcd.txn([mod_is(at, expect)] if op == "cas" else [], [write])
        return Answer(revision=done.revision, swapped=done.deleted > 0 if op == "delete" else done.succeeded)


class Api:
    def __init__(self, session: aiohttp.ClientSession) -> None:
        self._session = session
        # It would send a PUT again by itself when its connection breaks. Where the member is gone by then,
        # that looks like a write that was never sent, though the first one may have taken effect.
        session._retry_connection = False

    async def do(self, address: str, op: Op, key: str, value: str = "", expect: int = 0) -> Answer:
        if op == "delete":
            said = json.loads((await self._call("DELETE", address, key))[2])
            return Answer(revision=said["revision"], swapped=said["deleted"])
        if op == "get":
            status, headers, body = await self._call("GET", address, key)
        else:
            condition = {"If-Match": f'"{expect}"'} if expect else {"If-None-Match": "*"}
            asked = condition if op == "cas" else {}
            status, headers, body = await self._call("PUT", address, key, data=value.encode(), headers=asked)
        if status != HTTPStatus.OK:
            return Answer(revision=0)
        revision = int(headers["ETag"].strip('"'))
        return Answer(revision=revision, value=body.decode() if op == "get" else None, swapped=op != "get")

    async def _call(
        self, method: str, address: str, key: str, **options: Any
    ) -> tuple[int, Mapping[str, str], bytes]:
        """Status, headers and body; every failure sorted by what the answer says of the outcome."""
        url = f"http://{address}:{ports.CONSENSUS_HTTP.number}{http_paths.CONSENSUS_KEYS}/{key}"
        try:
            async with self._session.request(method, url, **options) as response:
                status, body = response.status, await response.read()
        except aiohttp.ClientConnectorError as error:
            raise UnreachableError(str(error)) from None
        except (aiohttp.ClientError, OSError, TimeoutError) as error:
            raise NoAnswerError(repr(error)) from None
        if status in (HTTPStatus.OK, HTTPStatus.NOT_FOUND, HTTPStatus.PRECONDITION_FAILED):
            return status, response.headers, body
        said = f"{status} {body[:300].decode(errors='replace')}"
        raise UnreachableError(said) if b'"outcome":"not done"' in body else NoAnswerError(said)


class BothWays:
    """Every other operation through our API, the rest past it: both must show the same keys."""

    def __init__(self, api: Api, etcd: Etcd) -> None:
        self._turns = itertools.cycle(((api, ""), (etcd, PREFIX.decode())))

    async def do(self, address: str, op: Op, key: str, value: str = "", expect: int = 0) -> Answer:
        store, before = next(self._turns)
        return await store.do(address, op, before + key, value, expect)
