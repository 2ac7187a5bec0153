"""The loader's fast path: read a document that has no anchors, tags, special keys or mistakes.

It records no positions and explains nothing. `complete_yaml.py` reads every document that it declines.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from yaml import AliasEvent, MappingEndEvent, MappingStartEvent, ScalarEvent, SequenceEndEvent, StreamEndEvent

from charts_py.inputs.yaml_scalars import plain_scalar

NextEvent = Callable[[], Any]
"""Returns the next event of libyaml's parser."""


class NotSimpleError(Exception):
    """The document needs the complete reader."""


def read_simple(next_event: NextEvent, max_depth: int) -> tuple[int, Any]:
    """Return the first line and the value of the only document.

    Raises:
        NotSimpleError: The document is not simple, or is nested deeper than `max_depth`.
        yaml.YAMLError, ValueError: The document is invalid.
    """
    next_event()  # the start of the stream
    if type(next_event()) is StreamEndEvent:
        return 1, None
    first = next_event()
    value = _read_value(first, next_event, max_depth)
    next_event()  # the end of the document
    if type(next_event()) is not StreamEndEvent:
        raise NotSimpleError
    return first.start_mark.line + 1, value


def _read_value(event: Any, next_event: NextEvent, levels_left: int) -> Any:
    """Return the value that starts with `event`, and consume the events of its children."""
    kind = type(event)
    if kind is AliasEvent or event.anchor is not None or event.tag is not None:
        raise NotSimpleError
    if kind is ScalarEvent:
        if event.style:
            return event.value
        value, is_ambiguous = plain_scalar(event.value)
        if is_ambiguous:
            raise NotSimpleError
        return value
    if levels_left <= 0:
        raise NotSimpleError
    if kind is MappingStartEvent:
        return _read_mapping(next_event, levels_left - 1)
    items = []
    while type(event := next_event()) is not SequenceEndEvent:
        items.append(_read_value(event, next_event, levels_left - 1))
    return items


def _read_mapping(next_event: NextEvent, levels_left: int) -> dict[str, Any]:
    fields: dict[str, Any] = {}
    while type(event := next_event()) is not MappingEndEvent:
        key = _read_value(event, next_event, levels_left)
        if type(key) is not str or key in fields or key == "<<":
            raise NotSimpleError
        fields[key] = _read_value(next_event(), next_event, levels_left)
    return fields
