"""What tests of node agents share: where they listen, their certificates, and a look at their metrics."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

import aiohttp
import trustme

from dwcp_runtime.process.options import Address

if TYPE_CHECKING:
    from dwcp_runtime.node_agent.agent import Agent, ShutdownOutcome

LOOPBACK = Address(host="127.0.0.1", port=0)


@asynccontextmanager
async def running_agent(agent: Agent) -> AsyncIterator[asyncio.Task[ShutdownOutcome]]:
    """It serves, or has failed, when the context begins."""
    task = asyncio.create_task(agent.run(signals=False))
    try:
        while agent.admin.phase == "starting" and not task.done():
            await asyncio.sleep(0)
        yield task
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def admin_request(port: int, method: str, path: str, **options: Any) -> tuple[int, Any]:
    url = f"http://127.0.0.1:{port}{path}"
    async with aiohttp.ClientSession() as client, client.request(method, url, **options) as response:
        return response.status, await (
            response.json() if "json" in response.content_type else response.text()
        )


def write_certificate(
    ca: trustme.CA,
    directory: Path,
    *names: str,
    trusted: trustme.CA | None = None,
    not_after: datetime | None = None,
) -> Path:
    """Write the three files of an agent with these names. `trusted`: another authority than its own."""
    directory.mkdir(exist_ok=True)
    not_before = None if not_after is None else datetime(2000, 1, 1, tzinfo=UTC)
    leaf = ca.issue_cert(*names, not_before=not_before, not_after=not_after)
    leaf.private_key_pem.write_to_path(directory / "tls.key")
    (directory / "tls.crt").write_bytes(b"".join(blob.bytes() for blob in leaf.cert_chain_pems))
    (trusted or ca).cert_pem.write_to_path(directory / "ca.crt")
    return directory


def metric(text: str, series: str) -> float:
    (line,) = (line for line in text.splitlines() if line.startswith(series + " "))
    return float(line.rpartition(" ")[2])
