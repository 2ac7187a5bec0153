"""Judge what the clients recorded. No I/O. Times are seconds on the monotonic clock."""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from tests.acp.history import Operation

ENDPOINT_DELAY_SECONDS: Final = 5
"""How long the proxies may need to learn that the replica store's pod has stopped or started."""


@dataclass(frozen=True, kw_only=True)
class Period:
    start: float
    end: float

    def contains(self, moment: float) -> bool:
        return self.start <= moment <= self.end


@dataclass(frozen=True, kw_only=True)
class Request:
    """One attempt of a client. `failure` is empty if it succeeded."""

    route: str
    needs_store: bool
    period: Period
    failure: str = ""


@dataclass(frozen=True, kw_only=True)
class Timing:
    """A time that is reported but not asserted, because it depends on the load of the computer."""

    name: str
    seconds: float
    goal: int | None = None

    def describe_goal(self) -> str:
        if self.goal is None:
            return "None"
        return f"{self.goal} s, {'met' if self.seconds <= self.goal else 'missed'}"


def longest_pause(successes: Iterable[float], period: Period) -> float:
    """Return the longest time within the period that has no success."""
    moments = [period.start, *sorted(filter(period.contains, successes)), period.end]
    return max(later - earlier for earlier, later in itertools.pairwise(moments))


def unexcused_failures(requests: Iterable[Request], store_down: Sequence[float]) -> list[Request]:
    """Return the failed requests, except those that needed the replica store while its pod was down."""
    failures = []
    for request in requests:
        widened = Period(
            start=request.period.start - ENDPOINT_DELAY_SECONDS,
            end=request.period.end + ENDPOINT_DELAY_SECONDS,
        )
        if request.failure and not (request.needs_store and any(map(widened.contains, store_down))):
            failures.append(request)
    return failures


def failed_share(requests: Sequence[Request]) -> float:
    """Return the share of the requests that failed, from the first failure to the last one."""
    failed_at = [request.period.end for request in requests if request.failure]
    if not failed_at:
        return 0.0
    failing = Period(start=min(failed_at), end=max(failed_at))
    return len(failed_at) / sum(failing.contains(request.period.end) for request in requests)


def describe_failures(failures: Iterable[Request], event: Period) -> str:
    """Return one line for each kind of failure, with its times since the start of the event."""
    times: dict[str, list[float]] = {}
    for request in failures:
        times.setdefault(f"{request.route}: {request.failure}", []).append(request.period.end - event.start)
    return "\n".join(
        f"{len(at)} times, at {min(at):.0f} to {max(at):.0f} s: {kind}" for kind, at in times.items()
    )


def write_problems(operations: Iterable[Operation], watched_values: Iterable[str]) -> list[str]:
    """Compare the reported outcome of each write with what the watch saw. Every write has its own value."""
    applied = Counter(watched_values)
    problems = []
    for operation in operations:
        if operation.op == "get" or operation.value is None:
            continue
        count = applied[operation.value]
        acknowledged = is_acknowledged_write(operation)
        if count > 1:
            problems.append(f"{operation.value} was applied {count} times")
        elif count == 0 and acknowledged:
            problems.append(f"{operation.value} was acknowledged, but the watch did not see it")
        elif count == 1 and not acknowledged and operation.outcome != "unknown":
            problems.append(f"{operation.value} was reported as not written, but it was applied")
    return problems


def is_acknowledged_write(operation: Operation) -> bool:
    return operation.outcome == "ok" and (operation.op == "put" or operation.swapped)
