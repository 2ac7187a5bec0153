"""Compute a unified diff of two objects as YAML. Each hunk starts with the path of its first change."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import chain
from typing import Any, Final, NamedTuple

from charts_py.contract.accessors import named_entries
from charts_py.contract.program import terminal
from charts_py.output import canonical
from charts_py.review.line_matcher import LineMatcher

CONTEXT_LINES: Final = 3


class Line(NamedTuple):
    sign: str
    """`+`, `-`, a space for context, or `@` for the header of a hunk."""
    text: str
    path: str = ""
    """The path of the mapping, list or multi-line string that contains the line."""

    def __str__(self) -> str:
        return terminal.escape_text(
            f"@@ {terminal.escape_line(self.text)} @@" if self.sign == "@" else self.sign + self.text
        )


def object_diff(old: Any, new: Any, context: int = CONTEXT_LINES) -> tuple[Line, ...]:
    """Return the diff of two objects. If one is None, every line of the other is added or removed."""
    if old is None or new is None:
        sign = "+" if old is None else "-"
        lines = _yaml_lines(new if old is None else old, "", "", "")
        return tuple(Line(sign, line.text, line.path) for line in lines)
    # Both versions share the values that do not change, such as `spec`, which are then formatted once.
    old_fields = {key: list(_yaml_lines({key: value}, "", "", "")) for key, value in old.items()}
    after: list[Line] = []
    for key, value in new.items():
        is_shared = key in old and old[key] is value
        after += old_fields[key] if is_shared else _yaml_lines({key: value}, "", "", "")
    return tuple(_diff(list(chain.from_iterable(old_fields.values())), after, context))


def text_diff(old: str, new: str) -> tuple[Line, ...]:
    """Return the diff of two texts. Each hunk starts with its line number."""
    before, after = (
        [Line(" ", text, f"line {number}") for number, text in enumerate(side.split("\n") if side else (), 1)]
        for side in (old, new)
    )
    return tuple(_diff(before, after, CONTEXT_LINES))


def _diff(old: Sequence[Line], new: Sequence[Line], context: int) -> Iterator[Line]:
    before, after = ([line.text for line in side] for side in (old, new))
    for group in LineMatcher(before, after).get_grouped_opcodes(context):
        hunk: list[Line] = []
        for tag, old_start, old_end, new_start, new_end in group:
            if tag != "equal":
                hunk += (line._replace(sign="-") for line in old[old_start:old_end])
            hunk += (line._replace(sign=" " if tag == "equal" else "+") for line in new[new_start:new_end])
        yield Line("@", next(line.path for line in hunk if line.sign != " ") or "top level")
        yield from hunk


def _yaml_lines(value: Any, first: str, indent: str, path: str) -> Iterator[Line]:
    """Yield the lines of a non-empty mapping or list.

    The first starts with `first`, the others with `indent`.
    """
    deeper = f"{indent}  "
    if isinstance(value, dict):
        for key, entry in value.items():
            head, child_path = f"{first}{_scalar(key)}:", f"{path}.{key}" if path else key
            if entry and isinstance(entry, dict | list):
                yield Line(" ", head, path)
                margin = deeper if isinstance(entry, dict) else indent
                yield from _yaml_lines(entry, margin, margin, child_path)
            else:
                yield from _leaf_lines(entry, head, deeper, path, child_path)
            first = indent
        return
    for name, entry in named_entries(value):
        if entry and isinstance(entry, dict | list):
            yield from _yaml_lines(entry, f"{first}- ", deeper, f"{path}[{name}]")
        else:
            yield from _leaf_lines(entry, f"{first}-", deeper, path, f"{path}[{name}]")
        first = indent


def _leaf_lines(value: Any, head: str, indent: str, path: str, child_path: str) -> Iterator[Line]:
    """Yield the lines of a scalar or an empty collection.

    A multi-line string becomes a literal block even if the file quotes it, so that it is compared line by
    line.
    """
    if not isinstance(value, str) or "\n" not in value:
        yield Line(" ", f"{head} {_scalar(value)}", path)
        return
    chomping = "+" if value.endswith("\n\n") else "" if value.endswith("\n") else "-"
    yield Line(" ", f"{head} |{chomping}", path)
    yield from (Line(" ", indent + text, child_path) for text in value.removesuffix("\n").split("\n"))


def _scalar(value: Any) -> str:
    """Format a value on one line. Control characters become numeric escapes, as in all other output."""
    return _string(value) if isinstance(value, str) else json.dumps(value)


@lru_cache(maxsize=1 << 14)
def _string(text: str) -> str:
    return canonical.format_string(text) if terminal.escape_line(text) == text else json.dumps(text)
