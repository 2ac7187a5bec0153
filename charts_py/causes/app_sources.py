"""The source map of a region: which line of the user's app created, patched or removed which object.

`novacron synth` keeps the map in memory, for its findings. A file would cause merge conflicts whenever a
line moves.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal, NamedTuple

from charts_py.contract.finding import Cause
from charts_py.contract.manifest import ObjectId
from charts_py.contract.repository import APP

Action = Literal["created", "patched", "removed"]


class Line(NamedTuple):
    """A line of the user's code."""

    file: str
    number: int
    callers: tuple[str, ...] = ()
    """As in `Cause.callers`."""


@dataclass(frozen=True, kw_only=True, order=True)
class AppSource:
    """One effect of the app on one object."""

    object: ObjectId
    action: Action
    field: str
    """The patched field, in the notation of findings. Empty if the action applies to the whole object."""
    file: str
    """Relative to the root of the repository."""
    line: int
    callers: tuple[str, ...] = ()

    @property
    def cause(self) -> Cause:
        return Cause(file=self.file, line=self.line, column=1, path=self.field, callers=self.callers)


def source_of(sources: Iterable[AppSource], identity: ObjectId, field: str = "") -> AppSource | None:
    """Return the entry that decides `field` of an object, or None if the app has no part in that field.

    A patch of the field, of a parent or of a child takes precedence over the line that created the object.
    """
    entries = [each for each in sources if each.object == identity]
    patches = [each for each in entries if field and each.field and overlaps(each.field, field)]
    if patches:
        return max(patches, key=lambda each: (each.field == field, len(each.field)))
    return next((each for each in entries if not each.field), None)


def overlaps(first: str, second: str) -> bool:
    """Return whether two dotted paths are equal, or one contains the other."""
    outer, inner = sorted((first, second), key=len)
    return inner.startswith(outer) and inner[len(outer) : len(outer) + 1] in ("", ".", "[")


def is_from_app(content: bytes | None) -> bool:
    """Return whether the header of a generated file says that the app created or patched its object."""
    return APP.encode() in (content or b"").partition(b"\n")[0]
