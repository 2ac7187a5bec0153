"""Requests of transfers on disk, below one data folder.

Those of transfers that run: the next agent that has the folder goes on with them. Each is a file, locked for
as long as its transfer runs. So of agents that share a folder only one has it.

And how transfers ended that were asked for under a client's own id: the same request again gets that outcome
and no second transfer, also from the next agent."""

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
"""How long a request waits for an agent, and an outcome for somebody who asks. A receiver keeps what has
arrived for as long."""

CLIENT_ID: Final = re.compile(r"[0-9a-f]{16}-[1-9][0-9]{0,8}")
"""An id of a client's own: a request and the number of the try. Those of agents have no `-`."""


class RequestStore:
    def __init__(self, root: Path) -> None:
        self._pending_dir = root / PENDING_DIR
        self._outcome_dir = root / _OUTCOME_DIR
        self._locks: dict[str, int] = {}

    def save(self, key: str, request: TransferRequest) -> None:
        """Write a request that begins. One that was taken up is there already."""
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
        """Requests that no agent has, as they were given, by the id of their transfer. From now on this agent
        has them, until `drop` or `leave`."""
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
        """Its transfer has ended."""
        with suppress(OSError):
            (self._pending_dir / key).unlink()
        self.release(key)

    def release(self, key: str) -> None:
        """Let another agent have it."""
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
    """As somebody would give it."""
    target = {"endpoint": request.endpoint} if request.region is None else {"peer": request.region}
    baseline = {} if request.baseline is None else {"baseline": str(request.baseline)}
    # An agent of an older version takes no request with words that it doesn't know.
    guard = {} if request.replaces == OLDER else {"replaces": request.replaces}
    return json.dumps(
        {"path": str(request.path), "name": request.name, **target, **baseline, **guard}
    ).encode()


def _try_lock(path: Path) -> int | None:
    """None where another agent has it, or has just ended it."""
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
