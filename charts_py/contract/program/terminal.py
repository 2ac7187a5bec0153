"""Escape untrusted text before it reaches a terminal.

Names and values can come from anywhere, such as a Git branch, a certificate or a file. They must not be able
to inject control sequences or change the direction of text.

Every program calls `sanitize_std_streams` at startup. From then on all its output is escaped, so individual
commands need not take care of it. Only `write_control_codes` writes control sequences, and only NovaCron's
own.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable
from typing import Any, Final, TextIO, cast

_CONTROL_CHARACTERS: Final = (
    # C0 controls except tab and line feed, DEL, and C1 controls.
    r"\x00-\x08\x0b-\x1f\x7f-\x9f"
    # Characters that change the text direction (Unicode's Bidi_Control), and Unicode's line separators.
    r"\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069"
    # Surrogates, which represent the bytes of a name that are not valid UTF-8.
    r"\ud800-\udfff"
)
_UNSAFE_IN_TEXT: Final = re.compile(f"[{_CONTROL_CHARACTERS}]")
_UNSAFE_IN_LINE: Final = re.compile(rf"[\t\n{_CONTROL_CHARACTERS}]")


def escape_text(value: str) -> str:
    """Replace control characters with escapes such as `\\x1b`. Line feeds and tabs are preserved."""
    return _UNSAFE_IN_TEXT.sub(_escape, value)


def escape_line(value: str) -> str:
    """Like `escape_text`, but also escape line feeds and tabs, so that a value cannot forge another line."""
    return _UNSAFE_IN_LINE.sub(_escape, value)


def sanitize_std_streams() -> None:
    """Pass everything that is written to stdout and stderr through `escape_text`. The call is idempotent."""
    sys.stdout, sys.stderr = _sanitized(sys.stdout), _sanitized(sys.stderr)


def write_control_codes(stream: TextIO, codes: str) -> None:
    """Write trusted control sequences to `stream` without escaping them."""
    (stream.inner if isinstance(stream, _SanitizedStream) else stream).write(codes)


def _sanitized(stream: TextIO) -> TextIO:
    return stream if isinstance(stream, _SanitizedStream) else cast(TextIO, _SanitizedStream(stream))


def _escape(match: re.Match[str]) -> str:
    if "\udc80" <= match[0] <= "\udcff":
        # Show a byte that is not valid UTF-8 in the form that shells accept in $'...'.
        return f"\\x{ord(match[0]) - 0xDC00:02x}"
    return match[0].encode("unicode_escape").decode()


class _SanitizedStream:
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
