"""The file of a page, whose sections are measured one by one."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

_SECTION_BREAK: Final = "\n\n## "


def write(path: Path, text: str) -> None:
    """All of it or nothing: an interruption leaves the page as it was."""
    temporary = path.with_name(f".{path.name}.new")
    temporary.write_text(text)
    temporary.replace(path)


def render(*header: str, sections: Mapping[str, str] | None = None) -> str:
    """Paragraphs, and sections by their titles. What is empty is left out."""
    parts = [f"{title}\n\n{body}" for title, body in (sections or {}).items() if body]
    return _SECTION_BREAK.join(["\n\n".join(filter(None, header)), *parts]) + "\n"


def parse_sections(report: str) -> dict[str, str]:
    """What `text` was given."""
    pieces = (piece.partition("\n\n") for piece in report.rstrip("\n").split(_SECTION_BREAK)[1:])
    return {title: body for title, _, body in pieces}
