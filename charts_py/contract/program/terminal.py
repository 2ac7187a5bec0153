"""Text on its way to people's terminals. Names and values come from anywhere: from a branch, a certificate, a
file. None of them may steer the terminal or change the order in which text is read.

Every program calls `guard` when it starts. From then on whatever it prints is shown so, and no command has to
think of it. Only `steer` writes control sequences: our own.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable
from typing import Any, Final, TextIO, cast

_CONTROL_CHARACTERS: Final = (
    # C0 without tab and line feed, DEL and C1.
    r"\x00-\x08\x0b-\x1f\x7f-\x9f"
    # What changes the direction of text (Unicode's Bidi_Control), and its other line ends.
    r"\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069"
    # Halves of characters: bytes of a name that are no UTF-8.
    r"\ud800-\udfff"
)
_UNSAFE_IN_TEXT: Final = re.compile(f"[{_CONTROL_CHARACTERS}]")
_UNSAFE_IN_LINE: Final = re.compile(rf"[\t\n{_CONTROL_CHARACTERS}]")


def escape_text(value: str) -> str:
    """With all that steers a terminal written as an escape, such as `\\x1b`. Line ends and tabs stay."""
    return _UNSAFE_IN_TEXT.sub(_escape, value)


def escape_line(value: str) -> str:
    """The same on one line: nothing in it can forge another one."""
    return _UNSAFE_IN_LINE.sub(_escape, value)


def sanitize_std_streams() -> None:
    """Let standard output and standard error show everything by `text`. Repeatable."""
    sys.stdout, sys.stderr = _sanitized(sys.stdout), _sanitized(sys.stderr)


def write_control_codes(stream: TextIO, codes: str) -> None:
    """Write control sequences of our own."""
    (stream.inner if isinstance(stream, _SanitizedStream) else stream).write(codes)


def _sanitized(stream: TextIO) -> TextIO:
    return stream if isinstance(stream, _SanitizedStream) else cast(TextIO, _SanitizedStream(stream))


def _escape(match: re.Match[str]) -> str:
    if "\udc80" <= match[0] <= "\udcff":
        # The byte of a name that is no UTF-8, as shells take it in $'...'.
        return f"\\x{ord(match[0]) - 0xDC00:02x}"
    return match[0].encode("unicode_escape").decode()


class _SanitizedStream:
    """A stream like the one inside, but for what it writes."""

    def __init__(self, inner: TextIO) -> None:
        self.inner = inner

    def write(self, value: str) -> int:
        self.inner.write(escape_text(value))
        return len(value)

    def writelines(self, lines: Iterable[str]) -> None:
        for line in lines:
            self.write(line)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.inner, name)
