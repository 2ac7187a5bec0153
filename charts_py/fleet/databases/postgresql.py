"""Parse and validate a parameter as PostgreSQL does.

Free text, such as a time zone, is not checked. Neither are the parameters of extensions other than
`auto_explain`, `pg_stat_statements` and `plpgsql`.
"""

from __future__ import annotations

import math
import re
from collections.abc import Mapping
from typing import Final

from charts_py.fleet.databases.catalog import Catalog, Parameter

BYTES: Final = {"B": 1, "kB": 1024, "MB": 1024**2, "GB": 1024**3, "TB": 1024**4}
_MICROSECONDS: Final = {"us": 1, "ms": 1e3, "s": 1e6, "min": 60e6, "h": 3600e6, "d": 86400e6}
_SCALES: Final[Mapping[str, float]] = {"": 1, "8kB": 8192, **BYTES, **_MICROSECONDS}

_NUMBER: Final = re.compile(
    r"\s*(?P<number>[+-]?(0x[0-9a-f]{1,32}|(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?))\s*(?P<unit>[a-z]+)?\s*",
    re.IGNORECASE | re.ASCII,
)


def rejection(catalog: Catalog, name: str, value: str) -> str | None:
    """Return why the server rejects the parameter and how to fix it, or None if it accepts it."""
    parameter = catalog.parameters.get(name.lower())
    if parameter is None:
        return None if _is_custom(catalog, name) else catalog.unknown_name(name)
    if parameter.type == "internal":
        return f"{catalog.title} does not allow this parameter to be changed; remove it"

    parsed = parse_value(parameter, value)
    if parsed is None:
        return catalog.rejected_value(_expected(parameter, value))
    if parameter.range and not parameter.range[0] <= float(parsed) <= parameter.range[1]:
        unit = f", in units of {parameter.unit}" if parameter.unit else ""
        return catalog.rejected_value(f"a value from {parameter.range[0]} to {parameter.range[1]}{unit}")
    return None


def parse_value(parameter: Parameter, value: str) -> str | float | None:
    """Return the value in a form that is equal for all of its spellings, or None if it is malformed."""
    if parameter.type == "bool":
        return parse_boolean(value)
    if parameter.type == "enum":
        allowed = {each.lower() for each in (*parameter.values, *parameter.aliases)}
        if value.lower() not in allowed:
            return None
        switch = parse_boolean(value)
        return value.lower() if switch is None else switch
    if parameter.type in ("integer", "real"):
        return _parse_number(parameter, value)
    return value


def parse_boolean(value: str) -> bool | None:
    """PostgreSQL accepts every unambiguous prefix of these words."""
    is_true = any(word.startswith(value.lower()) for word in ("on", "true", "yes", "1"))
    is_false = any(word.startswith(value.lower()) for word in ("off", "false", "no", "0"))
    return None if is_true == is_false else is_true


def size_in_bytes(parameter: Parameter, value: str) -> float:
    return (_parse_number(parameter, value) or 0) * _SCALES[parameter.unit]


def _is_custom(catalog: Catalog, name: str) -> bool:
    """Any name with a dot is valid, unless an extension has reserved its prefix."""
    prefix, dot, _ = name.lower().partition(".")
    return bool(dot) and not any(known.startswith(f"{prefix}.") for known in catalog.parameters)


def _parse_number(parameter: Parameter, value: str) -> float | None:
    match = _NUMBER.fullmatch(value)
    if match is None:
        return None
    digits, unit = match["number"], match["unit"]

    is_octal = parameter.type == "integer" and re.fullmatch(r"[+-]?0\d{1,32}", digits)
    try:
        number = float(int(digits, 16) if "x" in digits.lower() else int(digits, 8) if is_octal else digits)
    except ValueError:
        return None

    if unit:
        if unit not in _units(parameter):
            return None
        number *= _SCALES[unit] / _SCALES[parameter.unit]
    return round(number) if parameter.type == "integer" and math.isfinite(number) else number


def _units(parameter: Parameter) -> list[str]:
    if not parameter.unit:
        return []
    return list(_MICROSECONDS if parameter.unit in _MICROSECONDS else BYTES)


def _expected(parameter: Parameter, value: str) -> str:
    if parameter.type == "bool":
        return '"on" or "off"'
    if parameter.type == "enum":
        return f"one of {', '.join(filter(None, parameter.values))}"
    units = _units(parameter)
    if not units:
        return "a number without a unit"

    expected = f"a number with one of the units {', '.join(units)}"
    match = _NUMBER.fullmatch(value)
    if match and match["unit"]:
        similar = [unit for unit in units if unit[0].lower() == match["unit"][0].lower()]
        if len(similar) == 1:
            expected += f", such as {match['number']}{similar[0]}"
    return expected
