import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from charts_py.commands import interrupts

ROOT = Path(__file__).parents[2]

HANGING_SCRIPT = """
import os, signal, threading
from charts_py.commands import interrupts
interrupts._CLEANUP_TIMEOUT_SECONDS = {timeout}
with interrupts.graceful_shutdown():
    try:
        os.kill(os.getpid(), signal.SIGTERM)
    except KeyboardInterrupt:
        {then}
    threading.Event().wait()
"""


def run_hanging_process(timeout: float, then: str) -> subprocess.CompletedProcess[str]:
    """Run a process that swallows the exception of its first signal, executes `then`, and waits forever."""
    return subprocess.run(
        [sys.executable, "-c", HANGING_SCRIPT.format(timeout=timeout, then=then)],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )


def test_process_that_swallows_the_interrupt_exits_after_the_cleanup_timeout():
    result = run_hanging_process(0.01, "pass")

    assert (result.returncode, result.stderr) == (143, f"{interrupts.MESSAGE}\n")


def test_second_signal_exits_immediately():
    assert run_hanging_process(1e6, "os.kill(os.getpid(), signal.SIGINT)").returncode == 130


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_signal_raises_keyboard_interrupt_with_shell_exit_code(number):
    with pytest.raises(KeyboardInterrupt) as raised, interrupts.graceful_shutdown():
        os.kill(os.getpid(), number)

    assert raised.value.code == 128 + number


def test_previous_signal_handlers_are_restored():
    before = signal.getsignal(signal.SIGTERM)
    with interrupts.graceful_shutdown():
        assert signal.getsignal(signal.SIGTERM) != before

    assert signal.getsignal(signal.SIGTERM) == before


def test_ignored_signal_stays_ignored():
    before = signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        with interrupts.graceful_shutdown():
            assert signal.getsignal(signal.SIGINT) == signal.SIG_IGN
    finally:
        signal.signal(signal.SIGINT, before)
