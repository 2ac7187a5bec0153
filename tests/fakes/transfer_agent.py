"""Helpers for node agent tests: run an agent, call its admin API, issue certificates and read metrics."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import aiohttp
import trustme

from dwcp_runtime.node_agent.agent import Agent, AgentOptions, ShutdownOutcome
from dwcp_runtime.node_agent.config import load_config
from dwcp_runtime.process.options import Address

LOOPBACK = Address(host="127.0.0.1", port=0)


@asynccontextmanager
async def running_agent(agent: Agent) -> AsyncIterator[asyncio.Task[ShutdownOutcome]]:
    """Run the agent as a task. When the context is entered, the agent is either serving or has failed."""
    task = asyncio.create_task(agent.run(signals=False))
    try:
        while agent.admin.phase == "starting" and not task.done():
            await asyncio.sleep(0)
        yield task
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


@asynccontextmanager
async def running_store(tmp_path: Path, data: Path, settings: str = "") -> AsyncIterator[Agent]:
    """Run a replica store without TLS on `data`. `settings` are additional lines of its configuration."""
    config = tmp_path / "dwcp.yaml"
    config.write_text(f"environment: lab\nregion: lab-1\n{settings}")
    options = AgentOptions(config=config, listen=LOOPBACK, admin=LOOPBACK, tls=None, data=data, grace=1.0)
    agent = Agent(options, load_config(config))
    async with running_agent(agent):
        yield agent


async def admin_request(port: int, method: str, path: str, **options: Any) -> tuple[int, Any]:
    """Send a request to an admin port, and return the status and the body."""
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
    """Write `tls.key`, `tls.crt` and `ca.crt` for an agent with these names, and return `directory`.

    `ca.crt` has the certificate of `trusted` if it is given, and of the issuer otherwise.
    """
    directory.mkdir(exist_ok=True)
    not_before = None if not_after is None else datetime(2000, 1, 1, tzinfo=UTC)
    leaf = ca.issue_cert(*names, not_before=not_before, not_after=not_after)
    leaf.private_key_pem.write_to_path(directory / "tls.key")
    (directory / "tls.crt").write_bytes(b"".join(blob.bytes() for blob in leaf.cert_chain_pems))
    (trusted or ca).cert_pem.write_to_path(directory / "ca.crt")
    return directory


def metric(text: str, series: str) -> float:
    """Return the value of `series` in a Prometheus text exposition."""
    (line,) = (line for line in text.splitlines() if line.startswith(series + " "))
    return float(line.rpartition(" ")[2])
