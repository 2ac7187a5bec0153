"""Waiting for something that other processes bring about."""

from __future__ import annotations

import socket
import ssl
import time
import urllib.request
from collections.abc import Callable
from typing import TypeVar

Found = TypeVar("Found")

INTERVAL_SECONDS = 0.25


class NotInTimeError(TimeoutError):
    """What was waited for did not happen; the message says what was seen last."""


def until(
    what: str,
    look: Callable[[], Found | None],
    *,
    seconds: float,
    seen: Callable[[], object] = lambda: "",
    interval: float = INTERVAL_SECONDS,
) -> Found:
    """Look until there is something else than None or False, and return it. Raises NotInTimeError with what
    is waited for, and what is `seen` instead."""
    deadline = time.monotonic() + seconds
    while True:
        found = look()
        if found is not None and found is not False:
            return found
        if time.monotonic() >= deadline:
            last = seen()
            raise NotInTimeError(f"{what}: not within {seconds:.0f} s" + (f"\n{last}" if last else ""))
        time.sleep(interval)


def answers(url: str, *, token: str = "", context: ssl.SSLContext | None = None) -> bool:
    """Whether there is a 200."""
    request = urllib.request.Request(url, headers={"Authorization": f"Bearer {token}"} if token else {})
    try:
        with urllib.request.urlopen(request, timeout=3, context=context) as answer:
            return bool(answer.status == 200)
    except OSError:
        return False


def listens(port: int, host: str = "127.0.0.1") -> bool:
    with socket.socket() as probe:
        probe.settimeout(1)
        return probe.connect_ex((host, port)) == 0
