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
from dwcp_runtime.transport.target_name import RECEIVER_FOLDER

OPEN: Final = f"{RECEIVER_FOLDER}/outgoing"
_ENDED: Final = f"{RECEIVER_FOLDER}/ended"

KEEP_SECONDS: Final = 7 * 24 * 3600.0
"""How long a request waits for an agent, and an outcome for somebody who asks. A receiver keeps what has
arrived for as long."""

CLIENT_ID: Final = re.compile(r"[0-9a-f]{16}-[1-9][0-9]{0,8}")
"""An id of a client's own: a request and the number of the try. Those of agents have no `-`."""


class RequestStore:
    def __init__(self, root: Path) -> None:
        self._open = root / OPEN
        self._ended = root / _ENDED
        self._locks: dict[str, int] = {}

    def keep(self, key: str, wanted: TransferRequest) -> None:
        """Write a request that begins. One that was taken up is there already."""
        if key in self._locks:
            return
        self._open.mkdir(mode=0o700, parents=True, exist_ok=True)
        new = self._open / f".{key}.new"
        lock = os.open(new, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC | os.O_NOFOLLOW, 0o600)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX)
            os.write(lock, _body(wanted))
            os.fsync(lock)
            new.rename(self._open / key)
        except OSError:
            os.close(lock)
            new.unlink(missing_ok=True)
            raise
        self._locks[key] = lock

    def take_up(self) -> dict[str, bytes]:
        """Requests that no agent has, as they were given, by the id of their transfer. From now on this agent
        has them, until `drop` or `leave`."""
        found: dict[str, bytes] = {}
        with suppress(FileNotFoundError):
            for path in sorted(self._open.iterdir()):
                if path.name not in self._locks and (lock := _lock(path)) is not None:
                    self._locks[path.name] = lock
                    if path.name.startswith(".") or _is_old(path):
                        self.drop(path.name)
                    else:
                        found[path.name] = path.read_bytes()
        return found

    def drop(self, key: str) -> None:
        """Its transfer has ended."""
        with suppress(OSError):
            (self._open / key).unlink()
        self.leave(key)

    def leave(self, key: str) -> None:
        """Let another agent have it."""
        if (lock := self._locks.pop(key, None)) is not None:
            os.close(lock)

    def note_outcome(self, key: str, entry: dict[str, Any]) -> None:
        self._ended.mkdir(mode=0o700, parents=True, exist_ok=True)
        new = self._ended / f".{key}.new"
        with new.open("w") as file:
            json.dump(entry, file)
            file.flush()
            os.fsync(file.fileno())
        new.rename(self._ended / key)
        for path in list(self._ended.iterdir()):
            with suppress(FileNotFoundError):
                if _is_old(path):
                    path.unlink()

    def outcome(self, key: str) -> dict[str, Any] | None:
        try:
            found: dict[str, Any] = json.loads((self._ended / key).read_bytes())
        except FileNotFoundError:
            return None
        return found


def _is_old(path: Path) -> bool:
    return time.time() - path.stat().st_mtime > KEEP_SECONDS


def _body(wanted: TransferRequest) -> bytes:
    """As somebody would give it."""
    target = {"endpoint": wanted.endpoint} if wanted.region is None else {"peer": wanted.region}
    baseline = {} if wanted.baseline is None else {"baseline": str(wanted.baseline)}
    # An agent of an older version takes no request with words that it doesn't know.
    guard = {} if wanted.replaces == OLDER else {"replaces": wanted.replaces}
    return json.dumps({"path": str(wanted.path), "name": wanted.name, **target, **baseline, **guard}).encode()


def _lock(path: Path) -> int | None:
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
