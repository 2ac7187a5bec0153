"""Warn about a construct that a user created and that has no objects."""

from __future__ import annotations

import sys
import traceback
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

import constructs

_REPORT: Final[ContextVar[Callable[[str], None] | None]] = ContextVar("report", default=None)


@contextmanager
def reporting_empty(report: Callable[[str], None]) -> Iterator[None]:
    """Pass each message to `report` instead of issuing a UserWarning."""
    token = _REPORT.set(report)
    try:
        yield
    finally:
        _REPORT.reset(token)


def warn_empty(construct: constructs.Construct, reason: str) -> None:
    """Issue a UserWarning at the line that created the construct. Call this from its constructor."""
    message = f"{type(construct).__name__} {construct.node.path} has no objects: {reason}."
    if report := _REPORT.get():
        report(message)
        return

    # Between here and that line are the constructors of any subclasses, and jsii's metaclass.
    level = 2
    for frame, _ in traceback.walk_stack(sys._getframe(1)):
        is_jsii = frame.f_globals.get("__name__", "").startswith("jsii.")
        if not is_jsii and frame.f_locals.get("self") is not construct:
            break
        level += 1

    warnings.warn(message, stacklevel=level)
