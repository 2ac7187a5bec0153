"""The part of the admin port that is about transfers."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable
from http import HTTPStatus
from pathlib import Path
from typing import Final

from aiohttp import web

from charts_py.contract.access import http_paths
from dwcp_runtime.node_agent.data_directory import DataFolder
from dwcp_runtime.node_agent.peers import Peers
from dwcp_runtime.node_agent.request_store import CLIENT_ID
from dwcp_runtime.node_agent.transfer_engine import NotTakenError
from dwcp_runtime.node_agent.transfer_request import TransferRequest, parse_request
from dwcp_runtime.node_agent.transfers import AlreadySentError, Entry, Transfers
from dwcp_runtime.process import logs
from dwcp_runtime.process.http_error import HttpError, bad_request, conflict, not_found

MOST_FOLLOWERS: Final = 64

WRITE_SECONDS: Final = 10.0
"""How long a follower may take to read an event."""

EVENT_SECONDS: Final = 0.5

_log = logs.logger("admin")


class TransferRoutes:
    """Those of `transfers`, which send from `folder`. `admit` raises for a request that may change nothing,
    `body` reads one within bounds."""

    def __init__(
        self,
        transfers: Transfers,
        folder: DataFolder,
        *,
        peers: Callable[[], Peers],
        admit: Callable[[web.Request], None],
        body: Callable[[web.Request], Awaitable[bytes]],
    ) -> None:
        self._transfers = transfers
        self._folder = folder
        self._peers = peers
        self._admit = admit
        self._body = body
        self._followers = asyncio.Semaphore(MOST_FOLLOWERS)
        # Held while it is decided whether a transfer with an id of a client's begins, or never does.
        self._deciding = asyncio.Lock()

    def routes(self) -> list[web.RouteDef]:
        one = http_paths.DWCP_TRANSFERS + "/{id}"
        return [
            web.get(http_paths.DWCP_TRANSFERS, self._list),
            web.post(http_paths.DWCP_TRANSFERS, self._start),
            web.get(one, self._show),
            web.put(one, self._start_once),
            web.delete(one, self._cancel),
            web.get(one + "/events", self._events, allow_head=False),
        ]

    async def _list(self, _request: web.Request) -> web.Response:
        """Lists outgoing transfers in the order in which they started, followed by incoming transfers."""
        return web.json_response({"transfers": [entry.as_json() for entry in self._transfers.entries()]})

    async def _show(self, request: web.Request) -> web.Response:
        """Returns the state and progress of a transfer."""
        return web.json_response(self._entry(request).as_json())

    async def _start(self, request: web.Request) -> web.Response:
        """Starts a transfer. Returns 201, or 409 if one to the same name at the same peer is running."""
        self._admit(request)
        return self._started(await self._wanted(await self._json(request)))

    async def _start_once(self, request: web.Request) -> web.Response:
        """Starts a transfer idempotently under an ID that you choose, such as `0123456789abcdef-1`. For one
        week, repeating the request returns 200 with the state of that transfer. With `?check`, it only
        validates the request and returns 204."""
        self._admit(request)
        body = await self._json(request)
        if "check" in request.query:
            await self._wanted(body)
            return web.Response(status=HTTPStatus.NO_CONTENT)
        key = request.match_info["id"]
        if not CLIENT_ID.fullmatch(key):
            raise bad_request(
                f"id: {key[:64]!r} is not a valid transfer ID", f"an ID that matches {CLIENT_ID.pattern}"
            )
        async with self._deciding:
            # First: the file may be gone by now.
            if (known := await self._transfers.known(key)) is not None:
                return web.json_response(known)
            return self._started(await self._wanted(body), key)

    async def _json(self, request: web.Request) -> bytes:
        if request.content_type != "application/json":
            raise HttpError(
                HTTPStatus.UNSUPPORTED_MEDIA_TYPE, "the body must be JSON", "Content-Type: application/json"
            )
        return await self._body(request)

    async def _wanted(self, body: bytes) -> TransferRequest:
        # The disk may be slow or far away, and probes must be answered meanwhile.
        return await asyncio.to_thread(self._folder.placed, parse_request(body, self._peers()))

    def _started(self, wanted: TransferRequest, key: str | None = None) -> web.Response:
        try:
            entry = self._transfers.start(wanted, key=key)
        except AlreadySentError as error:
            allowed = f"use another name, or follow the running transfer with GET {_path_of(error.transfer)}"
            raise conflict(str(error), allowed) from None
        except NotTakenError as error:
            raise HttpError(
                HTTPStatus.SERVICE_UNAVAILABLE, str(error), "retry the request later", retry_after=5
            ) from None
        headers = {"Location": _path_of(entry.id)}
        return web.json_response(entry.as_json(), status=HTTPStatus.CREATED, headers=headers)

    async def _cancel(self, request: web.Request) -> web.Response:
        """Cancels a transfer; the receiver discards the partial file. Returns 202, or 200 if the transfer
        had already finished."""
        self._admit(request)
        key = request.match_info["id"]
        if self._transfers.get(key) is None and CLIENT_ID.fullmatch(key):
            async with self._deciding:
                return web.json_response(await self._transfers.never(key))
        entry = self._entry(request)
        if entry.ended:
            return web.json_response(entry.as_json())
        if not self._transfers.cancel(entry.id):
            raise conflict(
                "this is an incoming transfer, which only its sender can cancel",
                "send the DELETE request to the sending agent",
            )
        logs.event(_log, "transfer-cancel-requested", id=entry.id)
        return web.json_response(self._entry(request).as_json(), status=HTTPStatus.ACCEPTED)

    async def _events(self, request: web.Request) -> web.StreamResponse:
        """Streams the progress of a transfer as server-sent events until it finishes."""
        entry = self._entry(request)
        if entry.ended and "Last-Event-ID" in request.headers:
            # How a browser is told not to connect again (WHATWG HTML, 9.2.3).
            return web.Response(status=HTTPStatus.NO_CONTENT)
        if self._followers.locked():
            raise HttpError(
                HTTPStatus.SERVICE_UNAVAILABLE,
                "too many event streams are open",
                f"at most {MOST_FOLLOWERS} streams; poll GET {request.path.removesuffix('/events')} instead",
                retry_after=5,
            )
        async with self._followers:
            headers = {"Content-Type": "text/event-stream", "Cache-Control": "no-store"}
            response = web.StreamResponse(headers=headers)
            number = 0
            try:
                await response.prepare(request)
                async for seen in self._transfers.follow(entry.id, every=EVENT_SECONDS):
                    number += 1
                    event = f"id: {number}\nevent: progress\ndata: {json.dumps(seen.as_json())}\n\n"
                    async with asyncio.timeout(WRITE_SECONDS):
                        await response.write(event.encode())
                await response.write_eof()
            except (ConnectionError, TimeoutError):
                # The follower has gone or does not read; its place is for another one.
                if request.transport is not None:
                    request.transport.abort()
        return response

    def _entry(self, request: web.Request) -> Entry:
        key = request.match_info["id"]
        entry = self._transfers.get(key)
        if entry is None:
            raise not_found(
                f"transfer {key[:64]!r} was not found; it may have finished too long ago",
                f"an ID listed by GET {http_paths.DWCP_TRANSFERS}",
            )
        return entry

    def sending(self, path: Path) -> str | None:
        """The path of the transfer that sends a file just now."""
        transfer = self._transfers.sending(path)
        return None if transfer is None else _path_of(transfer)


def _path_of(transfer: str) -> str:
    return f"{http_paths.DWCP_TRANSFERS}/{transfer}"
