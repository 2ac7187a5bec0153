"""Parse durations, and format sizes and durations for display."""

from __future__ import annotations

import math
import re
from typing import Final

_UNITS: Final = {"d": 24 * 3600, "h": 3600, "m": 60, "s": 1}
_PART: Final = re.compile(r"([0-9]+(?:\.[0-9]+)?)([dhms])")
_DURATION: Final = re.compile(rf"(?:{_PART.pattern})+")


def parse_duration(text: str, *, maximum: float, minimum: float = 0, option: str | None = None) -> float:
    """Parse a duration such as `30s`, `5m`, `1h30m` or `7d` into seconds. A number without a unit is seconds.

    Raises:
        ValueError: The text is not a duration from `minimum` to `maximum` seconds. The message names
            `option`.
    """
    if _DURATION.fullmatch(text):
        value = sum(float(number) * _UNITS[unit] for number, unit in _PART.findall(text))
    else:
        try:
            value = float(text)
        except ValueError:
            value = math.nan
    if not minimum <= value <= maximum:
        raise ValueError(
            f"invalid value {text!r}{f' for {option}' if option else ''}: expected a duration from "
            f"{_with_unit(minimum)} to {_with_unit(maximum)}, for example 30s, 5m or 2h"
        )
    return value


def _with_unit(value: float) -> str:
    unit = next((unit for unit, length in _UNITS.items() if value and value % length == 0), "s")
    return f"{value / _UNITS[unit]:g}{unit}"


def format_size(count: float) -> str:
    """Format a byte count with a binary unit and three digits. Only TiB, the largest unit, can have more."""
    for unit in ("B", "KiB", "MiB", "GiB"):
        if count < 1000:
            return f"{count:.0f} {unit}" if unit == "B" or count >= 100 else f"{count:.3g} {unit}"
        count /= 1024
    return f"{count:.0f} TiB" if count >= 100 else f"{count:.3g} TiB"


def format_duration(seconds: float) -> str:
    """Format a duration as `42 s`, `3:05` or `2:03:04`."""
    if seconds < 60:
        return f"{seconds:.0f} s"
    minutes, remainder = divmod(round(seconds), 60)
    hours, minutes = divmod(minutes, 60)
    return f"{hours}:{minutes:02d}:{remainder:02d}" if hours else f"{minutes}:{remainder:02d}"
