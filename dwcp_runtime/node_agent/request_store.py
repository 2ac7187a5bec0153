"""Persist transfer requests and outcomes in the data directory, so that they survive an agent restart.

The request of a running transfer is stored as a file, and the next agent that uses the directory resumes it.
The file is locked while the transfer runs, so only one of several agents that share a directory owns it.

The outcome of a transfer with a client-chosen ID is stored too. Repeating the request returns that outcome
instead of starting a second transfer, even on another agent that uses the directory.

The next agent that uses the same data directory resumes interrupted transfers under their original IDs, for
up to 7 days.
"""

from __future__ import annotations

import fcntl
import json
import os
import re
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from dwcp_runtime.node_agent.transfer_request import TransferRequest
from dwcp_runtime.transport.file_version import OLDER
from dwcp_runtime.transport.target_name import RECEIVER_DIR

PENDING_DIR: Final = f"{RECEIVER_DIR}/outgoing"
_OUTCOME_DIR: Final = f"{RECEIVER_DIR}/ended"

RETENTION_SECONDS: Final = 7 * 24 * 3600.0
"""How long unclaimed requests and outcomes are kept. A receiver keeps partial files for the same time."""

CLIENT_ID: Final = re.compile(r"[0-9a-f]{16}-[1-9][0-9]{0,8}")
"""A client-chosen transfer ID: a request ID and an attempt number. IDs that agents generate contain no
`-`.
"""


class RequestStore:
    def __init__(self, root: Path) -> None:
        self._pending_dir = root / PENDING_DIR
        self._outcome_dir = root / _OUTCOME_DIR
        self._locks: dict[str, int] = {}

    def save(self, key: str, request: TransferRequest) -> None:
        """Write and lock the request of a new transfer. Do nothing if this agent has already claimed it."""
        if key in self._locks:
            return
        self._pending_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
        temporary = self._pending_dir / f".{key}.new"
        lock = os.open(temporary, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC | os.O_NOFOLLOW, 0o600)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX)
            os.write(lock, _serialize(request))
            os.fsync(lock)
            temporary.rename(self._pending_dir / key)
        except OSError:
            os.close(lock)
            temporary.unlink(missing_ok=True)
            raise
        self._locks[key] = lock

    def claim_orphaned(self) -> dict[str, bytes]:
        """Claim the requests that no agent owns, and return their JSON bodies by transfer ID.

        This agent owns them until it calls `delete` or `release`.
        """
        claimed: dict[str, bytes] = {}
        with suppress(FileNotFoundError):
            for path in sorted(self._pending_dir.iterdir()):
                if path.name not in self._locks and (lock := _try_lock(path)) is not None:
                    self._locks[path.name] = lock
                    if path.name.startswith(".") or _is_expired(path):
                        self.delete(path.name)
                    else:
                        claimed[path.name] = path.read_bytes()
        return claimed

    def delete(self, key: str) -> None:
        """Delete the request of a finished transfer."""
        with suppress(OSError):
            (self._pending_dir / key).unlink()
        self.release(key)

    def release(self, key: str) -> None:
        """Unlock a request, so that another agent can claim it."""
        if (lock := self._locks.pop(key, None)) is not None:
            os.close(lock)

    def save_outcome(self, key: str, entry: dict[str, Any]) -> None:
        self._outcome_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
        temporary = self._outcome_dir / f".{key}.new"
        with temporary.open("w") as file:
            json.dump(entry, file)
            file.flush()
            os.fsync(file.fileno())
        temporary.rename(self._outcome_dir / key)
        for path in list(self._outcome_dir.iterdir()):
            with suppress(FileNotFoundError):
                if _is_expired(path):
                    path.unlink()

    def load_outcome(self, key: str) -> dict[str, Any] | None:
        try:
            entry: dict[str, Any] = json.loads((self._outcome_dir / key).read_bytes())
        except FileNotFoundError:
            return None
        return entry


def _is_expired(path: Path) -> bool:
    return time.time() - path.stat().st_mtime > RETENTION_SECONDS


def _serialize(request: TransferRequest) -> bytes:
    """Serialize a request as the JSON body that a client would send."""
    target = {"endpoint": request.endpoint} if request.region is None else {"peer": request.region}
    baseline = {} if request.baseline is None else {"baseline": str(request.baseline)}
    # Omit the default, because older agents reject requests with unknown fields.
    guard = {} if request.replaces == OLDER else {"replaces": request.replaces}
    return json.dumps(
        {"path": str(request.path), "name": request.name, **target, **baseline, **guard}
    ).encode()


def _try_lock(path: Path) -> int | None:
    """Lock a request file and return its descriptor, or None if another agent owns it or just deleted it."""
    try:
        lock = os.open(path, os.O_RDWR | os.O_CLOEXEC | os.O_NOFOLLOW)
    except FileNotFoundError:
        return None
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        if os.fstat(lock).st_nlink:
            return lock
    except BlockingIOError:
        pass
    os.close(lock)
    return None
