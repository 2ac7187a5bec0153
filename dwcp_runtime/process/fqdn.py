"""What the name service calls the own machine."""

from __future__ import annotations

import socket
import threading


def add_in_background(names: set[str]) -> None:
    """Add the machine's full name as soon as it is known. Nobody waits for a name service that is down."""
    threading.Thread(target=lambda: names.add(socket.getfqdn()), name="own-name", daemon=True).start()
