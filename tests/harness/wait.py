"""Poll for conditions that other processes bring about, such as an open port or a healthy endpoint.

Use `wait_until` in synchronous code. In a coroutine, use `until`, or `eventually` if the probe is a coroutine
too. A suite may wrap them to set its timeout or add diagnostics.
"""

from __future__ import annotations

import asyncio
import socket
import ssl
import time
import urllib.request
from collections.abc import Awaitable, Callable

POLL_INTERVAL_SECONDS = 0.25
TIMEOUT_SECONDS = 180.0
"""Long enough for a busy computer, and shorter than the limit that `conftest.py` gives an async test."""


class WaitTimeoutError(TimeoutError):
    """A condition was not met in time. The message includes the last observed state."""


def wait_until[Result](
    description: str,
    probe: Callable[[], Result | None],
    *,
    seconds: float = TIMEOUT_SECONDS,
    details: Callable[[], object] = lambda: "",
    interval: float = POLL_INTERVAL_SECONDS,
) -> Result:
    """Call `probe` until it returns a value other than None or False, and return that value.

    Raises:
        WaitTimeoutError: `seconds` have passed. The message contains `description` and the result of
            `details`.
    """
    deadline = time.monotonic() + seconds
    while True:
        result = probe()
        if result is not None and result is not False:
            return result
        if time.monotonic() >= deadline:
            last_state = details()
            raise WaitTimeoutError(
                f"{description}: not within {seconds:.0f} s" + (f"\n{last_state}" if last_state else "")
            )
        time.sleep(interval)


async def until[Result](
    condition: Callable[[], Result], description: str = "the condition", *, seconds: float = TIMEOUT_SECONDS
) -> Result:
    """Let other tasks run until `condition` returns a true value, and return that value."""
    clock = asyncio.get_running_loop().time
    deadline = clock() + seconds
    while not (result := condition()):
        if clock() >= deadline:
            raise WaitTimeoutError(f"{description}: not within {seconds:.0f} s")
        await asyncio.sleep(0.01)
    return result


async def eventually(probe: Callable[[], Awaitable[object]], *, seconds: float = TIMEOUT_SECONDS) -> None:
    """Wait until `probe` returns True. Any other value describes the state for the timeout's message."""
    clock = asyncio.get_running_loop().time
    deadline = clock() + seconds
    while (state := await probe()) is not True:
        if clock() >= deadline:
            raise WaitTimeoutError(f"not within {seconds:.0f} s: {state}")
        await asyncio.sleep(0.1)


def responds_ok(url: str, *, token: str = "", context: ssl.SSLContext | None = None) -> bool:
    """Return whether a GET request for `url` returns status 200."""
    request = urllib.request.Request(url, headers={"Authorization": f"Bearer {token}"} if token else {})
    try:
        with urllib.request.urlopen(request, timeout=3, context=context) as response:
            return bool(response.status == 200)
    except OSError:
        return False


def is_listening(port: int, host: str = "127.0.0.1") -> bool:
    with socket.socket() as probe:
        probe.settimeout(1)
        return probe.connect_ex((host, port)) == 0
