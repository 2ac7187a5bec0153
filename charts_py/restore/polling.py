"""Wait for a state of the cluster, and show the progress."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from charts_py.contract.program.poller import Poller
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions.errors import ConflictError, KubectlError, RestoreError
from charts_py.synth.streams import print_diagnostic

_MAX_POLL_SECONDS: Final = 5.0
_QUIET_SECONDS: Final = 1.0
_STALLED_SECONDS: Final = 20.0
_REMINDER_SECONDS: Final = 60.0


@dataclass(frozen=True)
class WaitReason:
    summary: str
    """One or more states, separated by semicolons."""
    details: str = ""
    """Shown when the wait stalls. Unlike a new summary, new details are not progress."""
    note: str = ""
    """A sentence that ends the error after a timeout."""


Attempt = Callable[[], WaitReason | str | None]


def poll(cluster: Cluster, attempt: Attempt) -> None:
    """Call `attempt` until it returns None. Each new result, such as a byte count, restarts the timeout."""
    seen: set[str] = set()
    printed_at: dict[str, float] = {}
    started_at = explained_at = cluster.now()
    poller = Poller(
        cluster.timeout, 0.3, max_interval=_MAX_POLL_SECONDS, now=cluster.now, sleep=cluster.sleep
    )
    for _ in poller:
        result = _call(attempt)
        if result is None:
            return
        obstacle = WaitReason(result) if isinstance(result, str) else result

        now = cluster.now()
        if obstacle.summary not in seen:
            seen.add(obstacle.summary)
            poller.restart_timeout()
        if now - started_at >= _QUIET_SECONDS:
            _print_news(obstacle, printed_at, now)
        # One download can be stuck while another makes progress.
        if not obstacle.details:
            explained_at = now
        elif obstacle.summary and now - explained_at >= _STALLED_SECONDS:
            _print_news(WaitReason(obstacle.details), printed_at, now)
            explained_at = now

    reason = ": ".join(filter(None, (obstacle.summary, obstacle.details)))
    note = f". {obstacle.note}" if obstacle.note else ""
    raise RestoreError(
        f"no progress in context {cluster.context} for {cluster.timeout:.0f} s: {reason}. Fix the cause, and "
        f"run the command again to continue{note}"
    )


def _print_news(obstacle: WaitReason, printed_at: dict[str, float], now: float) -> None:
    for state in obstacle.summary.split("; "):
        if state not in printed_at or now - printed_at[state] > _REMINDER_SECONDS:
            print_diagnostic(f"  waiting: {state or obstacle.details}")
            printed_at[state] = now


def _call(attempt: Attempt) -> WaitReason | str | None:
    try:
        return attempt()
    except ConflictError as error:
        return WaitReason("a controller is updating the same object", details=str(error))
    except KubectlError as error:
        # kubectl's errors can contain timestamps, which are not progress.
        return WaitReason("", details=str(error))
