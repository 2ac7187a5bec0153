"""Validate the directives of `redis.conf` as Redis does, and compare them with the pod's memory."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from typing import Final, NamedTuple

from charts_py.contract import third_party
from charts_py.contract.image_reference import Image
from charts_py.contract.schema.quantity import parse
from charts_py.contract.settings.databases import Redis
from charts_py.fleet.databases.catalog import Catalog, Mistake, Parameter, load_catalog

_BYTES: Final = {"b": 1, "k": 1000, "kb": 1024, "m": 1000**2, "mb": 1024**2, "g": 1000**3, "gb": 1024**3}
_SIZE: Final = f"([0-9]{{0,30}})({'|'.join(_BYTES)})?"
_ALLOCATIONS: Final = ("maxmemory", "maxmemory-clients", "repl-backlog-size")


class _Syntax(NamedTuple):
    pattern: str
    """Matches the arguments, each followed by a space."""
    expected: str


_LISTS: Final = {
    "save": _Syntax(r" |(0*[1-9]\d* \d+ )+", 'pairs of seconds and changes, such as 3600 1, or ""'),
    "client-output-buffer-limit": _Syntax(
        rf"(?i)((normal|replica|slave|pubsub) {_SIZE} {_SIZE} \d+ )+",
        "normal, replica or pubsub, followed by two sizes and seconds, such as pubsub 32mb 8mb 60",
    ),
    "latency-tracking-info-percentiles": _Syntax(
        r" |(0*(100(\.0*)?|\d\d?(\.\d*)?) )+", "numbers from 0 to 100, such as 50 99.9"
    ),
    "oom-score-adj-values": _Syntax(r"(-?(2000|1?\d{1,3}) ){3}", "three numbers from -2000 to 2000"),
    "rename-command": _Syntax(r"[A-Za-z]\S* \S* ", 'a command and its new name, such as FLUSHALL ""'),
}
"""The directives with several arguments, whose syntax the server's messages do not describe."""


def mistakes(settings: Redis) -> Iterator[Mistake]:
    catalog = load_catalog("Redis", Image.parse(settings.image).tag)
    configuration = settings.configuration or {}
    for name, value in configuration.items():
        if name not in catalog.parameters and "loadmodule" in configuration:
            continue  # A module can define further directives.
        if message := rejection(catalog, name, value):
            yield Mistake(
                name=name, message=message, is_fatal=catalog.describes(settings.image, third_party.REDIS)
            )
        elif message := _memory_problem(name, value, settings):
            yield Mistake(name=name, message=message, is_fatal=False)


def rejection(catalog: Catalog, name: str, value: str) -> str | None:
    """Return why the server rejects the directive and how to fix it, or None if it accepts it."""
    parameter = catalog.parameters.get(name)
    if parameter is None:
        return catalog.unknown_name(name)
    try:
        arguments = shlex.split(value) or [""]
    except ValueError:
        return catalog.rejected_value("balanced quotes")

    if syntax := _LISTS.get(name):
        is_valid = re.fullmatch(syntax.pattern, " ".join(arguments) + " ")
        return None if is_valid else catalog.rejected_value(syntax.expected)
    if parameter.type == "string" and len(arguments) > 1:
        return catalog.rejected_value("""inner quotes around text with spaces, as in '"a b"'""")
    expected = _expected(parameter, " ".join(arguments))
    return catalog.rejected_value(expected) if expected else None


def _expected(parameter: Parameter, value: str) -> str | None:
    """Describe the valid values, or return None if `value` is one of them."""
    listed = ", ".join(parameter.values)
    if parameter.type == "bool" and value.lower() not in ("yes", "no"):
        return '"yes" or "no"'
    if parameter.type == "enum" and value.lower() not in parameter.values:
        return f"one of {listed}"
    if parameter.type == "flags" and not set(value.lower().split(" ")).issubset(parameter.values):
        return f"one or more of {listed}"
    if parameter.type == "letters" and not set(value).issubset(parameter.values):
        return f"only the characters {''.join(parameter.values)}"
    if parameter.type in ("integer", "size", "size or percent"):
        return _expected_number(parameter, value)
    return None


def _expected_number(parameter: Parameter, value: str) -> str | None:
    if parameter.type == "size or percent" and value.endswith("%"):
        return None if re.fullmatch("(100|[1-9]?[0-9])%", value) else "a percentage from 0% to 100%"
    if parameter.type == "integer":
        number = int(value) if re.fullmatch("0|-?[1-9][0-9]{0,18}", value) else None
        expected = "a whole number without a unit"
    else:
        number = _size(value)
        expected = "a whole number with one of the units kb, mb, gb"
        if match := re.fullmatch("([0-9]+) ?([kmg])i?b?", value.lower()):
            expected += f", such as {match[1]}{match[2]}b"

    if number is None:
        return expected
    if parameter.range and not parameter.range[0] <= number <= parameter.range[1]:
        return f"a value from {parameter.range[0]} to {parameter.range[1]}"
    return None


def _size(value: str) -> int | None:
    match = re.fullmatch(_SIZE, value.lower())
    return int(match[1] or 0) * _BYTES[match[2] or "b"] if match else None


def _memory_problem(name: str, value: str, settings: Redis) -> str | None:
    size = _size("".join(shlex.split(value))) if name in _ALLOCATIONS else None
    if size is None:
        return None
    limit = settings.resources.manifest()["limits"]["memory"]
    if name == "maxmemory" and size == 0:
        return f"lets Redis grow until Kubernetes kills it at the pod's memory limit of {limit}; remove it"
    if size >= parse(limit).units:
        return (
            f"does not fit in the pod's memory limit of {limit}, so Kubernetes can kill the server; "
            "lower it, or raise the memory in redis.resources"
        )
    return None
