"""Write and parse a `results.md`, whose sections can be measured separately."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

_SECTION_BREAK: Final = "\n\n## "


def write(path: Path, text: str) -> None:
    """Replace the file atomically, so that an interruption leaves the old report intact."""
    temporary = path.with_name(f".{path.name}.new")
    temporary.write_text(text)
    temporary.replace(path)


def render(*header: str, sections: Mapping[str, str] | None = None) -> str:
    """Join the `header` paragraphs and the `sections`, which are keyed by title. Empty ones are omitted."""
    parts = [f"{title}\n\n{body}" for title, body in (sections or {}).items() if body]
    return _SECTION_BREAK.join(["\n\n".join(filter(None, header)), *parts]) + "\n"


def parse_sections(report: str) -> dict[str, str]:
    """Return the sections of a report by title. This is the inverse of `render`."""
    pieces = (piece.partition("\n\n") for piece in report.rstrip("\n").split(_SECTION_BREAK)[1:])
    return {title: body for title, _, body in pieces}
