"""Check the duration that an option gives, and format durations for display."""

from __future__ import annotations

import math

from charts_py.contract.durations import SECONDS_PER_UNIT, duration_seconds


def parse_duration(text: str, *, maximum: float, minimum: float = 0, option: str | None = None) -> float:
    """Parse a duration such as `30s`, `5m`, `1h30m` or `7d` into seconds. A number without a unit is seconds.

    Raises:
        ValueError: The text is not a duration from `minimum` to `maximum` seconds. The message names
            `option`.
    """
    try:
        value = duration_seconds(text) if text.endswith(tuple(SECONDS_PER_UNIT)) else float(text)
    except ValueError:
        value = math.nan
    if not minimum <= value <= maximum:
        raise ValueError(
            f"invalid value {text!r}{f' for {option}' if option else ''}: expected a duration from "
            f"{_with_unit(minimum)} to {_with_unit(maximum)}, for example 30s, 5m or 2h"
        )
    return value


def _with_unit(value: float) -> str:
    unit = next((unit for unit, length in SECONDS_PER_UNIT.items() if value and value % length == 0), "s")
    return f"{value / SECONDS_PER_UNIT[unit]:g}{unit}"


def format_duration(seconds: float) -> str:
    """Format a duration as `42 s`, `3:05` or `2:03:04`."""
    if seconds < 60:
        return f"{seconds:.0f} s"
    minutes, remainder = divmod(round(seconds), 60)
    hours, minutes = divmod(minutes, 60)
    return f"{hours}:{minutes:02d}:{remainder:02d}" if hours else f"{minutes}:{remainder:02d}"
