"""The file of a page, whose sections are measured one by one."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

_BREAK: Final = "\n\n## "


def write(path: Path, text: str) -> None:
    """All of it or nothing: an interruption leaves the page as it was."""
    fresh = path.with_name(f".{path.name}.new")
    fresh.write_text(text)
    fresh.replace(path)


def text(*head: str, sections: Mapping[str, str] | None = None) -> str:
    """Paragraphs, and sections by their titles. What is empty is left out."""
    parts = [f"{title}\n\n{body}" for title, body in (sections or {}).items() if body]
    return _BREAK.join(["\n\n".join(filter(None, head)), *parts]) + "\n"


def sections(page: str) -> dict[str, str]:
    """What `text` was given."""
    pieces = (piece.partition("\n\n") for piece in page.rstrip("\n").split(_BREAK)[1:])
    return {title: body for title, _, body in pieces}
