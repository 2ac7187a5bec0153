"""Poll for conditions that other processes bring about, such as an open port or a healthy endpoint."""

from __future__ import annotations

import socket
import ssl
import time
import urllib.request
from collections.abc import Callable
from typing import TypeVar

Result = TypeVar("Result")

POLL_INTERVAL_SECONDS = 0.25


class WaitTimeoutError(TimeoutError):
    """A condition was not met in time. The message includes the last observed state."""


def wait_until(
    description: str,
    probe: Callable[[], Result | None],
    *,
    seconds: float,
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
