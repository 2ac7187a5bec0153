"""What is to be done, by name: each name is worked on by one run at a time, and again after a failure."""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from collections.abc import Awaitable, Callable
from typing import Final

from dwcp_runtime.operator.kube.client import KubeError
from dwcp_runtime.operator.pod_client import PodError
from dwcp_runtime.process import logs

MIN_BACKOFF_SECONDS: Final = 0.25
MAX_BACKOFF_SECONDS: Final = 15.0

MAX_LOGGED_ERRORS: Final = 20
"""How many different errors of one failure are logged. Each attempt may fail in another way."""

Work = Callable[[str], Awaitable[float | None]]
"""Does what is due for a name. Returns after how many seconds to look again without being asked, or None."""

_log = logs.logger("operator")


class FailureLog:
    """Logs what goes wrong once, however often it is tried again, and once that it is over: by what was
    tried."""

    def __init__(self) -> None:
        self._logged: dict[str, set[str]] = {}

    def add(self, operation: str, error: BaseException, *, fault: bool = False) -> None:
        """Log the error, unless it was logged since the first one. fault: the error is the program's own."""
        logged, text = self._logged.setdefault(operation, set()), f"{type(error).__name__}: {error}"
        if text in logged or len(logged) >= MAX_LOGGED_ERRORS:
            return
        logged.add(text)
        if fault:
            logs.fault(_log, "fault", error, work=operation)
        else:
            logs.event(_log, "failed", level=logging.WARNING, work=operation, error=str(error))

    def resolve(self, operation: str) -> None:
        if self._logged.pop(operation, None) is not None:
            logs.event(_log, "recovered", work=operation)


class WorkQueue:
    """Runs `work` for names that were added. After an error the name is tried again, each time after a longer
    pause, whoever asks for it meanwhile. `runs` counts by outcome and kind of name."""

    def __init__(
        self, work: Work, runs: Counter[tuple[str, str]], *, kind: Callable[[str], str] = lambda name: name
    ) -> None:
        self._work = work
        self._runs = runs
        self._kind = kind
        self._failure_log = FailureLog()
        self._due: dict[str, float] = {}
        self._not_before: dict[str, float] = {}
        self._failures: Counter[str] = Counter()
        self._running: set[str] = set()
        self._changed = asyncio.Event()

    def add(self, name: str, *, after: float = 0.0) -> None:
        """Have the name worked on in `after` seconds, or earlier if that is due already. While it is worked
        on, the next run comes after the one that runs."""
        due = asyncio.get_running_loop().time() + after
        if due < self._due.get(name, float("inf")):
            self._due[name] = due
            self._changed.set()

    async def run(self) -> None:
        """Work until cancelled; what runs then is cancelled, too."""
        loop = asyncio.get_running_loop()
        async with asyncio.TaskGroup() as group:
            while True:
                self._changed.clear()
                waiting = {
                    name: max(due, self._not_before.get(name, due))
                    for name, due in self._due.items()
                    if name not in self._running
                }
                for name, due in waiting.items():
                    if due <= loop.time():
                        del self._due[name]
                        self._running.add(name)
                        group.create_task(self._process(name))
                delays = [due - loop.time() for name, due in waiting.items() if name not in self._running]
                try:
                    async with asyncio.timeout(max(0.0, min(delays)) if delays else None):
                        await self._changed.wait()
                except TimeoutError:
                    continue

    async def _process(self, name: str) -> None:
        try:
            after = await self._work(name)
        except Exception as error:
            self._runs[self._kind(name), "failed"] += 1
            backoff = min(MIN_BACKOFF_SECONDS * 2.0 ** min(self._failures[name], 16), MAX_BACKOFF_SECONDS)
            self._failures[name] += 1
            self._not_before[name] = asyncio.get_running_loop().time() + backoff
            self.add(name)
            if not (isinstance(error, KubeError) and error.is_conflict):
                self._failure_log.add(name, error, fault=not isinstance(error, KubeError | PodError))
        else:
            self._runs[self._kind(name), "done"] += 1
            self._failure_log.resolve(name)
            self._failures.pop(name, None)
            self._not_before.pop(name, None)
            if after is not None:
                self.add(name, after=after)
        finally:
            self._running.discard(name)
            self._changed.set()
