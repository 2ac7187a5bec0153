"""Carry synth's warnings to GitHub's comment. No I/O.

Only the job that runs the pull request's code can find them. That code can write anything to the job's
output, so the job with the token accepts only lists of strings, and escapes and shortens them itself.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass
from typing import Annotated, Final

import msgspec

from charts_py.contract.program.terminal import escape_line
from charts_py.contract.program.wording import pluralize
from charts_py.review.report.markup import prose
from charts_py.synth.warning_entries import WarningEntry

VARIABLE: Final = "NOVACRON_SYNTH_WARNINGS"
"""Not an option, because the base branch's NovaCron can be older than the workflow, and would reject it."""
HEADING: Final = "#### Warnings of `novacron synth`"

_MAX_OUTPUT: Final = 48 * 1024
"""Linux starts no program with an environment variable of more than 128 KiB."""
_MAX_CHARACTERS: Final = 1000
_FRAME_BYTES: Final = 400
"""Space for the text around the lists."""


@dataclass(frozen=True, kw_only=True)
class SynthWarnings:
    new: Sequence[str] = ()
    existing: Sequence[str] = ()
    """The warnings that the base branch has too."""
    omitted: Annotated[int, msgspec.Meta(ge=0, le=10**9)] = 0


def compare(
    warnings: Sequence[WarningEntry], base_warnings: Sequence[WarningEntry]
) -> tuple[list[WarningEntry], SynthWarnings]:
    """Return the new warnings, and the text of all."""
    known = {each.description for each in base_warnings}
    new = [each for each in warnings if each.description not in known]
    existing = [each.text for each in warnings if each.description in known]
    return new, SynthWarnings(new=[each.text for each in new], existing=existing)


def to_output(warnings: SynthWarnings) -> str:
    """Return one line of JSON."""
    return json.dumps(asdict(_shorten(warnings, _MAX_OUTPUT, json.dumps)))


def from_output(output: str) -> SynthWarnings:
    try:
        return msgspec.json.decode(output or "{}", type=SynthWarnings)
    except msgspec.DecodeError, UnicodeError, RecursionError:
        return SynthWarnings(new=["The warnings are unreadable. See the summary of the job manifests."])


def to_markdown(warnings: SynthWarnings, space: int) -> str:
    """Render a section of at most `space` bytes, or nothing if there are no warnings."""
    shown = _shorten(warnings, space - _FRAME_BYTES, _list_item)
    paragraphs = []
    if shown.new:
        paragraphs.append("\n".join(map(_list_item, shown.new)))
    if shown.existing:
        title = f"{pluralize(len(shown.existing), 'warning')} that the base branch has too"
        items = "\n".join(map(_list_item, shown.existing))
        paragraphs.append(f"<details><summary>{title}</summary>\n\n{items}\n\n</details>")
    if shown.omitted:
        count = pluralize(shown.omitted, "more warning")
        paragraphs.append(f"{count} did not fit. To list all, run `novacron synth --all-warnings`.")
    return "\n\n".join([HEADING, *paragraphs]) if paragraphs else ""


def _list_item(warning: str) -> str:
    return f"- {prose(warning)}"


def _shorten(warnings: SynthWarnings, space: int, render: Callable[[str], str]) -> SynthWarnings:
    """Keep as many warnings as fit in `space` bytes when they are rendered, the new ones first."""
    candidates = [*warnings.new, *warnings.existing]
    lines = []
    for warning in candidates:
        line = escape_line(" ".join(warning.split()))
        if len(line) > _MAX_CHARACTERS:
            line = line[:_MAX_CHARACTERS] + "..."
        space -= len(render(line).encode()) + 2
        if space < 0:
            break
        lines.append(line)

    return SynthWarnings(
        new=lines[: len(warnings.new)],
        existing=lines[len(warnings.new) :],
        omitted=warnings.omitted + len(candidates) - len(lines),
    )
