"""What a run says while it works: one line that moves on a terminal, plain lines elsewhere."""

from __future__ import annotations

import shutil
import sys
from typing import TextIO

from charts_py.synth.streams import print_diagnostic


class Progress:
    """Tells of the steps of a run on a stream. Without one it says nothing: for `--json` and for callers of
    the library.

    A terminal, which has columns, gets one line that is rewritten in place: phase, position, item. What stays
    is printed above it. Logs and pipes get a line for each phase: single items would flood them.
    """

    _CLEAR = "\r\x1b[2K"

    def __init__(self, stream: TextIO | None = None, columns: int = 0) -> None:
        self._stream = stream
        self._columns = columns
        self._phase = ("", 0)
        self._completed = 0

    def phase(self, name: str, total: int) -> None:
        """A phase begins, which works through so many items."""
        self._phase, self._completed = (name, total), 0
        if self._columns:
            self._draw("")
        else:
            self.log(f"{name} ({total})")

    def advance(self, item: str) -> None:
        """One item of the phase is done."""
        self._completed += 1
        if self._columns:
            self._draw(item)

    def log(self, line: str) -> None:
        """A line that stays."""
        if self._stream:
            print_diagnostic(line, self._stream, codes=self._CLEAR if self._columns else "")

    def finish(self) -> None:
        """Nothing more will come: leave the terminal clean."""
        if self._columns:
            print_diagnostic("", self._stream, end="", codes=self._CLEAR)

    def _draw(self, item: str) -> None:
        name, total = self._phase
        line = f"{name} {self._completed}/{total} {item}"
        print_diagnostic(line[: self._columns - 1], self._stream, end="", codes=self._CLEAR)


def stderr_progress(*, as_json: bool) -> Progress:
    """On standard error, as it is."""
    if as_json:
        return Progress()
    return Progress(sys.stderr, shutil.get_terminal_size().columns if sys.stderr.isatty() else 0)
