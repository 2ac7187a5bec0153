"""Resolve this host's fully qualified domain name (FQDN) without blocking."""

from __future__ import annotations

import socket
import threading


def add_in_background(names: set[str]) -> None:
    """Add the FQDN to `names` from a background thread, so that a DNS outage cannot delay the caller."""
    threading.Thread(target=lambda: names.add(socket.getfqdn()), name="own-name", daemon=True).start()
