import re
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.cli.shared.progress_line import bar, line, summary
from dwcp_runtime.transport.progress import Limit, Progress, State

HALF_DONE = Progress(
    transfer="00",
    name="vm.img",
    peer="h:1",
    direction="out",
    state=State.RUNNING,
    size=1 << 30,
    durable=1 << 29,
    wire=1 << 28,
    rate=float(1 << 27),
    streams=3,
    limit=Limit.LINK,
)


@pytest.mark.parametrize(
    ("changes", "pattern"),
    [
        ({}, "vm.img:  50% of 1 GiB  128 MiB/s  3 streams  ratio 2.0  limit: link  4 s left"),
        ({"source_changed": True}, "vm.img: the source has changed: send it again afterwards"),
        # A stalled transfer shows no remaining time.
        ({"rate": 1e-9}, "ratio 2.0  limit: link$"),
        ({"size": 0, "durable": 0, "state": State.DONE}, "vm.img: 100% of 0 B"),
        ({"state": State.CONNECTING, "error": "connection refused"}, "connecting: connection refused"),
    ],
)
def test_line_shows_progress_rate_limit_and_remaining_time(changes, pattern):
    assert re.search(pattern, line(replace(HALF_DONE, **changes)))


def test_bar_is_half_full_at_fifty_percent():
    inside = bar(HALF_DONE, width=120).partition("]")[0]
    assert abs(inside.count("=") - inside.count(" ")) <= 1


@given(st.integers(1, 200))
def test_bar_and_ctrl_c_echo_fit_on_one_terminal_line(width):
    assert len(bar(HALF_DONE, width=width) + "^C") < max(width, 3)


@pytest.mark.parametrize(
    ("state", "changes", "pattern"),
    [
        (State.DONE, {}, "complete and verified$"),
        (State.DONE, {"refused": 3}, "verified; 3 of its files could not be stored as sent$"),
        (State.FAILED, {"error": "no space left"}, "^vm.img: failed: no space left$"),
        (State.CANCELLED, {}, "run the command again to resume$"),
        # A transfer that was abandoned starts from the beginning, so there is no advice to resume it.
        (State.CANCELLED, {"error": "it was cancelled here"}, "^vm.img: cancelled: it was cancelled here$"),
    ],
)
def test_summary_shows_outcome_and_next_step(state, changes, pattern):
    assert re.search(pattern, summary(replace(HALF_DONE, state=state, **changes)))
