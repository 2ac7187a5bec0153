"""Warn about a construct that a user created and that has no objects."""

from __future__ import annotations

import sys
import traceback
import warnings

import constructs


def warn_empty(construct: constructs.Construct, reason: str) -> None:
    """Issue a UserWarning at the line that created the construct. Call this from its constructor."""
    # Between here and that line are the constructors of any subclasses, and jsii's metaclass.
    level = 2
    for frame, _ in traceback.walk_stack(sys._getframe(1)):
        is_jsii = frame.f_globals.get("__name__", "").startswith("jsii.")
        if not is_jsii and frame.f_locals.get("self") is not construct:
            break
        level += 1

    name = f"{type(construct).__name__} {construct.node.path}"
    warnings.warn(f"{name} has no objects: {reason}.", stacklevel=level)
