"""Poll rollouts until they are complete."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from charts_py.contract.program.poller import Poller
from charts_py.contract.program.user_error import UserError
from charts_py.hub.progress import Rollout
from charts_py.hub.report import approval_lines, waiting_lines
from charts_py.synth.streams import print_diagnostic

POLL_SECONDS: Final = 3


def wait_for_rollouts(read: Callable[[], list[Rollout]], timeout_seconds: int) -> list[Rollout]:
    """Print each new obstacle, and return the last state.

    A failed read is retried until the timeout, unless it is the first one.
    """
    poller = Poller(timeout_seconds, POLL_SECONDS)
    rollouts: list[Rollout] = []
    printed: list[str] = []
    for attempt, _ in enumerate(poller):
        try:
            rollouts = read()
            lines = waiting_lines(rollouts)
        except UserError as error:
            if attempt == 0 or poller.is_expired:
                raise
            lines = [f"warning: {error}"]
        if not lines or poller.is_expired:
            break
        lines += approval_lines(rollouts)
        for line in lines:
            if line not in printed:
                print_diagnostic(line)
        printed = lines
    return rollouts
