"""Who was not let in: counted each time, and in the log as often as is of use.

A client may ask a thousand times a second, and each line takes room on the node's disk. So there is one line
for each reason and caller at once, and one with a count after each REST_SECONDS in which more of them came.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import asdict, dataclass, replace
from enum import StrEnum
from typing import Final

from dwcp_runtime.process import logs

LOG_INTERVAL_SECONDS: Final = 600.0
"""Between two lines about the same."""

MAX_CALLERS: Final = 100
"""That are told apart. Those beyond share a line for each reason: clients can make up addresses."""

OTHERS: Final = "others"

_log: Final = logs.logger("api")


class RefusalReason(StrEnum):
    NO_TOKEN = "no-token"
    UNKNOWN = "unknown-token"
    EXPIRED = "ended-token"
    ROLE = "role"


@dataclass(frozen=True, kw_only=True)
class RefusedRequest:
    """A request that was not let in, with what finds its sender."""

    reason: RefusalReason
    source: str
    """The address that the connection came from: a gateway's, if there is one."""
    forwarded_for: str = ""
    """For whom it says that it asks. Anybody can write that."""
    name: str = ""
    """The name in the token. With the reasons `unknown-token` and `no-token` it may be made up."""
    agent: str = ""
    method: str = ""
    path: str = ""


@dataclass(kw_only=True)
class _Window:
    """The last line about a caller, and who came since."""

    until: float
    newest: RefusedRequest
    count: int = 0


def log_refusal(refused: RefusedRequest, count: int) -> None:
    """A line of the log: how many came since the last one, and the newest of them."""
    fields = {key: value for key, value in asdict(refused).items() if value}
    logs.event(_log, "request-refused", level=logging.WARNING, count=count, **fields)


class RefusalLog:
    """Those of one process. Times are of any clock that only goes forward."""

    def __init__(self, write: Callable[[RefusedRequest, int], None] = log_refusal) -> None:
        self._write = write
        self._windows: dict[tuple[RefusalReason, str, str, str], _Window] = {}

    def add(self, refused: RefusedRequest, now: float) -> None:
        """The first of its kind has its line at once."""
        key = _key(refused)
        if key not in self._windows and len(self._windows) >= MAX_CALLERS:
            refused = replace(refused, source=OTHERS, forwarded_for="", name="")
            key = _key(refused)
        window = self._windows.get(key)
        if window is None:
            self._windows[key] = _Window(until=now + LOG_INTERVAL_SECONDS, newest=refused)
            self._write(refused, 1)
        else:
            window.newest = refused
            window.count += 1

    def flush(self, now: float) -> None:
        """Write the lines about those who came again, once their time has come. At the end of the process
        that is at once: `now` is infinite."""
        for key, window in list(self._windows.items()):
            if now < window.until:
                continue
            if window.count:
                self._write(window.newest, window.count)
                self._windows[key] = _Window(until=now + LOG_INTERVAL_SECONDS, newest=window.newest)
            else:
                del self._windows[key]


def _key(refused: RefusedRequest) -> tuple[RefusalReason, str, str, str]:
    return refused.reason, refused.source, refused.forwarded_for, refused.name
