"""Progress output: a single updating line on a terminal, and plain lines in logs and pipes."""

from __future__ import annotations

import shutil
import sys
from typing import TextIO

from charts_py.synth.streams import print_diagnostic


class Progress:
    """Reports the steps of a run on a stream.

    Without a stream it is silent, for `--json` and library callers.

    On a terminal (`columns` is not 0), one line with the phase, count and item is rewritten in place, and
    permanent messages are printed above it. Logs and pipes get one line per phase, because a line per item
    would flood them.
    """

    _CLEAR = "\r\x1b[2K"

    def __init__(self, stream: TextIO | None = None, columns: int = 0) -> None:
        self._stream = stream
        self._columns = columns
        self._phase = ("", 0)
        self._completed = 0

    def phase(self, name: str, total: int, scope: str) -> None:
        """Start a phase that processes `total` items. `scope` names them in a log, as in `3 regions`."""
        self._phase, self._completed = (name, total), 0
        if self._columns:
            self._draw("")
        else:
            self.log(f"{name} ({scope})")

    def __enter__(self) -> Progress:
        return self

    def __exit__(self, *_: object) -> None:
        self.finish()

    def advance(self, item: str) -> None:
        self._completed += 1
        if self._columns:
            self._draw(item)

    def log(self, line: str) -> None:
        """Print a permanent line."""
        if self._stream:
            print_diagnostic(line, self._stream, codes=self._CLEAR if self._columns else "")

    def finish(self) -> None:
        """Clear the progress line from the terminal."""
        if self._columns:
            print_diagnostic("", self._stream, end="", codes=self._CLEAR)

    def _draw(self, item: str) -> None:
        name, total = self._phase
        line = f"{name} {self._completed}/{total} {item}"
        print_diagnostic(line[: self._columns - 1], self._stream, end="", codes=self._CLEAR)


def stderr_progress(*, as_json: bool) -> Progress:
    """Return a `Progress` for standard error, or a silent one for JSON output."""
    if as_json:
        return Progress()
    return Progress(sys.stderr, shutil.get_terminal_size().columns if sys.stderr.isatty() else 0)
