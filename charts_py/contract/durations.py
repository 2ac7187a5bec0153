"""Parse the durations of fleet files, manifests and command-line options."""

from __future__ import annotations

import re
from typing import Final

SECONDS_PER_UNIT: Final = {"d": 24 * 3600, "h": 3600, "m": 60, "s": 1}
GO_UNITS: Final = "hms"
"""Velero and other programs that are written in Go reject days."""


def duration_seconds(text: str, units: str = "dhms") -> float:
    """Convert a duration such as `30s`, `1.5h` or `1h30m` to seconds. Raise ValueError for anything else."""
    # The limits on the digits and parts keep the result within the range of a `timedelta`.
    part = rf"([0-9]{{1,8}}(?:\.[0-9]+)?)([{units}])"
    if not re.fullmatch(f"(?:{part}){{1,4}}", text):
        raise ValueError(f"{text!r} is not a duration such as 1h30m")
    return sum(float(number) * SECONDS_PER_UNIT[unit] for number, unit in re.findall(part, text))
