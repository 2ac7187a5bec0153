"""Warn about an unreachable registry before the build, which takes minutes.

This is never an error: the builder can have its own proxy, or run in a VM with another network. The check
only opens a TCP connection, because CAs and credentials are part of the builder's configuration.
"""

from __future__ import annotations

import queue
import socket
import threading
import urllib.request
from typing import Final

from charts_py.synth.streams import print_diagnostic

_TIMEOUT_SECONDS: Final = 3
_HTTPS_PORT: Final = 443


def warn_if_unreachable(registry: str) -> None:
    address = registry.partition("/")[0]
    host, _, port = address.partition(":")
    if "." not in host and not port and host != "localhost":
        return  # Builders read such a name as a Docker Hub account.
    if "https" in urllib.request.getproxies() and not urllib.request.proxy_bypass(address):
        return

    if problem := _connection_problem(host, int(port or _HTTPS_PORT)):
        print_diagnostic(
            f"warning: cannot connect to the registry {address}: {problem}. Building anyway, because the "
            "builder may have another route to it. If --publish is wrong, press Ctrl+C"
        )


def _connection_problem(host: str, port: int) -> str | None:
    outcome: queue.SimpleQueue[str | None] = queue.SimpleQueue()

    def connect() -> None:
        try:
            socket.create_connection((host, port), _TIMEOUT_SECONDS).close()
        except (OSError, UnicodeError) as error:
            outcome.put(getattr(error, "strerror", None) or str(error))
        else:
            outcome.put(None)

    # A socket's timeout does not limit the DNS lookup.
    threading.Thread(target=connect, daemon=True).start()
    try:
        return outcome.get(timeout=_TIMEOUT_SECONDS)
    except queue.Empty:
        return "timed out"
