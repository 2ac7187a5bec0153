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

REST_SECONDS: Final = 600.0
"""Between two lines about the same."""

MOST_CALLERS: Final = 100
"""That are told apart. Those beyond share a line for each reason: clients can make up addresses."""

OTHERS: Final = "others"

_log: Final = logs.logger("api")


class Reason(StrEnum):
    NO_TOKEN = "no-token"
    UNKNOWN = "unknown-token"
    ENDED = "ended-token"
    ROLE = "role"


@dataclass(frozen=True, kw_only=True)
class Refused:
    """A request that was not let in, with what finds its sender."""

    reason: Reason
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
class _Since:
    """The last line about a caller, and who came since."""

    until: float
    newest: Refused
    count: int = 0


def write(refused: Refused, count: int) -> None:
    """A line of the log: how many came since the last one, and the newest of them."""
    told = {key: value for key, value in asdict(refused).items() if value}
    logs.event(_log, "request-refused", level=logging.WARNING, count=count, **told)


class RefusedRequests:
    """Those of one process. Times are of any clock that only goes forward."""

    def __init__(self, write: Callable[[Refused, int], None] = write) -> None:
        self._write = write
        self._since: dict[tuple[Reason, str, str, str], _Since] = {}

    def add(self, refused: Refused, now: float) -> None:
        """The first of its kind has its line at once."""
        key = _key(refused)
        if key not in self._since and len(self._since) >= MOST_CALLERS:
            refused = replace(refused, source=OTHERS, forwarded_for="", name="")
            key = _key(refused)
        since = self._since.get(key)
        if since is None:
            self._since[key] = _Since(until=now + REST_SECONDS, newest=refused)
            self._write(refused, 1)
        else:
            since.newest = refused
            since.count += 1

    def flush(self, now: float) -> None:
        """Write the lines about those who came again, once their time has come. At the end of the process
        that is at once: `now` is infinite."""
        for key, since in list(self._since.items()):
            if now < since.until:
                continue
            if since.count:
                self._write(since.newest, since.count)
                self._since[key] = _Since(until=now + REST_SECONDS, newest=since.newest)
            else:
                del self._since[key]


def _key(refused: Refused) -> tuple[Reason, str, str, str]:
    return refused.reason, refused.source, refused.forwarded_for, refused.name
