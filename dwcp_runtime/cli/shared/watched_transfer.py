"""A transfer that a person waits for: it shows how far it is, and ends with Ctrl-C."""

from __future__ import annotations

import argparse
import asyncio
import shutil
import signal
import sys
from collections.abc import Awaitable, Callable
from typing import Final

from charts_py.contract.program.terminal import line
from dwcp_runtime.cli.shared import console

CLEAR: Final = "\r\x1b[K"

_BAR_SECONDS: Final = 0.2

LINE_SECONDS: Final = 10.0
"""How often a line is printed where standard error is no terminal."""


def add_quiet(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("-q", "--quiet", action="store_true", help="print only errors")


def tell(text: str) -> None:
    """A line about something else than how far a transfer is, which may be shown meanwhile."""
    console.err(line(f"dwcp: {text}"), codes=CLEAR if sys.stderr.isatty() else "")


async def watch(
    transfer: Awaitable[object],
    *,
    bar: Callable[[int], str],
    line: Callable[[], str],
    quiet: bool = False,
) -> None:
    """Run `transfer` to its end, or until SIGINT or SIGTERM cancels it. Meanwhile show `bar(columns)` on a
    terminal, and `line()` now and then elsewhere, if it says anything. With `quiet` nothing is shown."""
    running = asyncio.ensure_future(transfer)
    loop = asyncio.get_running_loop()
    for number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, running.cancel)
    showing = asyncio.ensure_future(asyncio.sleep(0) if quiet else _show(bar, line))
    try:
        await running
    except asyncio.CancelledError:
        pass
    finally:
        showing.cancel()
        if sys.stderr.isatty() and not quiet:
            console.err("", end="", codes=CLEAR)


async def _show(bar: Callable[[int], str], line: Callable[[], str]) -> None:
    terminal = sys.stderr.isatty()
    while True:
        await asyncio.sleep(_BAR_SECONDS if terminal else LINE_SECONDS)
        if terminal:
            console.err(bar(shutil.get_terminal_size().columns), end="", codes=CLEAR)
        elif text := line():
            console.err(text)
