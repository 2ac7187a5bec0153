"""Wait until the responses of a terminating server have left its pod.

When the server has written the last byte of a slow download, megabytes are still buffered in the kernel and
in the sidecar. Kubernetes stops the sidecar and removes the pod's network as soon as the server exits. The
containers of a pod share one socket table, so the server can see whether the sidecar is still sending.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import Final

SIDECAR_INBOUND_PORT: Final = 15006
"""Istio redirects a pod's incoming connections to this port."""

_SOCKET_TABLES: Final = (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))
_POLL_INTERVAL_SECONDS: Final = 0.25


async def wait_until_sent(port: int, timeout_seconds: float) -> None:
    """Wait until the clients of `port` and of the sidecar have acknowledged all data, or for the timeout."""
    ports = (port, SIDECAR_INBOUND_PORT)
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_seconds):
            was_sending = True
            while True:
                is_sending = _has_queued_data(ports)
                # A queue can be empty for a moment before the sidecar refills it.
                if not is_sending and not was_sending:
                    return
                was_sending = is_sending
                await asyncio.sleep(_POLL_INTERVAL_SECONDS)


def _has_queued_data(ports: Collection[int]) -> bool:
    rows: list[str] = []
    for table in _SOCKET_TABLES:
        with suppress(OSError):  # IPv6 may be disabled.
            rows += table.read_text().splitlines()[1:]
    for row in rows:
        _slot, local_address, _remote_address, _state, queues, *_ = row.split()
        local_port = int(local_address.rpartition(":")[2], 16)
        queued_bytes = int(queues.partition(":")[0], 16)
        # An unacknowledged FIN counts as one byte.
        if local_port in ports and queued_bytes > 1:
            return True
    return False
