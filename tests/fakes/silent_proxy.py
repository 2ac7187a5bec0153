"""An HTTP proxy that goes silent in the middle of chosen responses, like a gateway whose backend has died."""

import asyncio
import math
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from enum import Enum, auto
from urllib.parse import unquote


class Fault(Enum):
    """What happens to a connection after the allowed part of a response."""

    SILENCE = auto()
    CLOSE = auto()


@dataclass(kw_only=True)
class SilentProxy:
    target: int
    port: int = 0
    fault: Fault = Fault.SILENCE
    cuts: dict[str, list[int]] = field(default_factory=dict)
    """Maps a method and the last segment of a path, such as `GET vda`, to the number of response bytes that
    each of the next such requests receives. The request itself always reaches the server.
    """
    bytes_per_second: float = math.inf
    forwarded_bytes: int = 0

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    def _next_cut(self, data: bytes) -> int | None:
        method, _, rest = data.decode("latin-1").partition(" ")
        target = rest.partition(" ")[0]
        name = unquote(target.partition("?")[0].rpartition("/")[2])
        cuts = self.cuts.get(f"{method} {name}")
        return cuts.pop(0) if cuts else None

    async def serve(self, from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        from_server, to_server = await asyncio.open_connection("127.0.0.1", self.target)
        allowed = None

        async def forward_responses() -> None:
            nonlocal allowed
            with suppress(ConnectionError):
                while data := await from_server.read(1 << 16):
                    data = data[:allowed]
                    to_client.write(data)
                    self.forwarded_bytes += len(data)
                    await to_client.drain()
                    await asyncio.sleep(len(data) / self.bytes_per_second)
                    if allowed is not None:
                        allowed -= len(data)
                    if allowed == 0:
                        break
            if allowed != 0 or self.fault is Fault.CLOSE:
                to_client.close()

        responses = asyncio.create_task(forward_responses())
        try:
            with suppress(ConnectionError):
                while data := await from_client.read(1 << 16):
                    if (cut := self._next_cut(data)) is not None:
                        allowed = cut
                    to_server.write(data)
        finally:
            responses.cancel()
            to_server.close()
            to_client.close()


@asynccontextmanager
async def silent_proxy(target: int) -> AsyncIterator[SilentProxy]:
    proxy = SilentProxy(target=target)
    server = await asyncio.start_server(proxy.serve, "127.0.0.1", 0)
    proxy.port = server.sockets[0].getsockname()[1]
    try:
        yield proxy
    finally:
        server.close()
