"""An HTTP proxy for a consensus member that delays transactions, or loses their responses."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field

import aiohttp
from aiohttp import web
from yarl import URL

from charts_py.contract.access import http_paths


@dataclass(kw_only=True)
class Fault:
    """What happens to one transaction. Its sender never receives the member's response."""

    applied: bool = False
    """Whether the member receives it at once. Otherwise it waits for `DelayingProxy.deliver`."""
    silent: bool = False
    """Whether the sender receives no response at all, instead of the proxy's 504."""
    happened: asyncio.Event = field(default_factory=asyncio.Event)


class DelayingProxy:
    def __init__(self, session: aiohttp.ClientSession, member_url: str) -> None:
        self.port = 0
        self.faults: list[Fault | None] = []
        """The fate of the next transactions, in order. None lets one pass."""
        self._session = session
        self._member_url = member_url
        self._delayed: list[bytes] = []

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    async def deliver(self) -> list[int]:
        """Send the delayed transactions to the member, and return the status of each."""
        delayed, self._delayed = self._delayed, []
        return [await self._commit(body) for body in delayed]

    async def _commit(self, body: bytes) -> int:
        async with self._session.post(
            self._member_url + http_paths.CONSENSUS_TRANSACTIONS, data=body
        ) as sent:
            return sent.status

    async def handle(self, request: web.BaseRequest) -> web.StreamResponse:
        body = await request.read()
        is_transaction = request.path == http_paths.CONSENSUS_TRANSACTIONS
        fault = self.faults.pop(0) if is_transaction and self.faults else None
        if fault is None:
            return await self._forward(request, body)
        if fault.applied:
            await self._commit(body)
        else:
            self._delayed.append(body)
        fault.happened.set()
        if fault.silent:
            await asyncio.Event().wait()
        return web.Response(status=504, text="upstream request timeout")

    async def _forward(self, request: web.BaseRequest, body: bytes) -> web.StreamResponse:
        url = URL(self._member_url + request.raw_path, encoded=True)
        async with self._session.request(request.method, url, data=body or None) as upstream:
            response = web.StreamResponse(status=upstream.status, headers=upstream.headers)
            with suppress(ConnectionError):
                await response.prepare(request)
                async for chunk in upstream.content.iter_any():
                    await response.write(chunk)
            return response


@asynccontextmanager
async def delaying_proxy(member_url: str) -> AsyncIterator[DelayingProxy]:
    async with aiohttp.ClientSession() as session:
        proxy = DelayingProxy(session, member_url)
        runner = web.ServerRunner(web.Server(proxy.handle, handler_cancellation=True), shutdown_timeout=0.1)
        await runner.setup()
        try:
            await web.TCPSite(runner, "127.0.0.1", 0).start()
            proxy.port = runner.addresses[0][1]
            yield proxy
        finally:
            await runner.cleanup()
