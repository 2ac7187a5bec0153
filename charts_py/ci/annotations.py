"""Mark warnings in the files of a GitHub pull request. This needs no token, so it also works for forks."""

from __future__ import annotations

import posixpath
from collections.abc import Iterator, Sequence
from typing import Final

from charts_py.synth.warning_entries import WarningEntry

_MAX_ANNOTATIONS: Final = 10
"""GitHub drops any further warnings of a step."""
_MESSAGE_ESCAPES: Final = str.maketrans({"%": "%25", "\r": "%0D", "\n": "%0A"})
_PROPERTY_ESCAPES: Final = _MESSAGE_ESCAPES | str.maketrans({":": "%3A", ",": "%2C"})


def annotation_commands(warnings: Sequence[WarningEntry], directory: str) -> Iterator[str]:
    """Yield the lines to print for the fleet whose path in the Git repository is `directory`."""
    if len(warnings) > _MAX_ANNOTATIONS:
        shown = warnings[: _MAX_ANNOTATIONS - 1]
        count = f"The summary of this job lists {len(warnings) - len(shown)} more new warnings."
        warnings = [*shown, WarningEntry(count, count)]

    for warning in warnings:
        path, line = warning.annotated_line()
        file = posixpath.normpath(posixpath.join(directory, path)).translate(_PROPERTY_ESCAPES)
        message = warning.text.translate(_MESSAGE_ESCAPES)
        yield f"::warning file={file},line={line},title=novacron synth::{message}"
