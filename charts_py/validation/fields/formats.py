"""Checks of single values. A value of the wrong type passes, because the schema check reports it."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable
from functools import lru_cache
from typing import Final

from charts_py.contract.schema import patterns
from charts_py.contract.schema.quantity import is_smaller, parse_quantity
from charts_py.validation.fields.table import Refusal, ValueCheck

MAX_INT32: Final = 2**31 - 1


def text_format(noun: str, advice: str, is_valid: Callable[[str], object]) -> ValueCheck:
    """The message quotes the value, so do not use the result for a field that can hold a secret."""
    is_valid = lru_cache(maxsize=1024)(is_valid)

    def check(value: object) -> Refusal | None:
        if isinstance(value, str) and not is_valid(value):
            return Refusal(f"{value!r} is not a valid {noun}", advice)
        return None

    return check


def matching(pattern: str, max_length: int = 253) -> Callable[[str], object]:
    return lambda value: len(value) <= max_length and re.fullmatch(pattern, value, re.ASCII)


def or_empty(check: ValueCheck) -> ValueCheck:
    """For a field in which Kubernetes cannot tell an empty string or zero from an absent value."""
    return lambda value: check(value) if value else None


def one_of(*allowed: str) -> ValueCheck:
    return text_format("value", f"use {' or '.join(allowed)}", lambda value: value in allowed)


def _out_of_range(value: object, allowed: str) -> Refusal:
    return Refusal(f"{value} is out of range", f"use {allowed}")


def between(low: int, high: int = MAX_INT32) -> ValueCheck:
    def check(value: object) -> Refusal | None:
        if not isinstance(value, int) or low <= value <= high:
            return None
        return _out_of_range(value, f"at least {low}" if value < low else f"at most {high}")

    return check


def positive_quantity(value: object) -> Refusal | None:
    nano = parse_quantity(value)
    return _out_of_range(value, "more than 0") if nano is not None and nano <= 0 else None


def non_negative_quantity(value: object) -> Refusal | None:
    return _out_of_range(value, "at least 0") if is_smaller(value, 0) else None


def parse_network(value: str) -> ipaddress.IPv4Network | ipaddress.IPv6Network | None:
    try:
        return ipaddress.ip_network(value.strip(), strict=False)
    except ValueError:
        return None


def is_ip(value: str) -> bool:
    return "/" not in value and parse_network(value) is not None


is_dns_name: Final = matching(patterns.DNS_NAME)


def _is_label_key(value: str) -> bool:
    prefix, slash, name = value.rpartition("/")
    return bool(name and re.fullmatch(patterns.LABEL_VALUE, name) and (not slash or is_dns_name(prefix)))


NOT_NEGATIVE: Final = between(0)
POSITIVE: Final = between(1)
INT32: Final = between(-MAX_INT32 - 1)
SECONDS: Final = between(0, 2**63 - 1)
PORT: Final = between(1, 65535)

_ENDS: Final = "and start and end with a letter or digit"
NAME: Final = text_format("name", f"use lower-case letters, digits, `-` and `.`, {_ENDS}", is_dns_name)
DNS_LABEL: Final = text_format(
    "name", f"use up to 63 lower-case letters, digits and `-`, {_ENDS}", matching(patterns.DNS_LABEL)
)
_LABEL_ADVICE: Final = f"use up to 63 letters, digits, `-`, `_` and `.`, {_ENDS}"
LABEL_KEY: Final = text_format("qualified name", f"{_LABEL_ADVICE}, after an optional DOMAIN/", _is_label_key)
LABEL_VALUE: Final = text_format("label value", _LABEL_ADVICE, matching(patterns.LABEL_VALUE))
DATA_KEY: Final = text_format(
    "data key", "use letters, digits, `-`, `_` and `.`", matching(r"(?!\.$|\.\.)[-.\w]+")
)
PATH_SEGMENT: Final = text_format("name", "use a name without `/` and `%`", matching("[^/%]+", MAX_INT32))
RELATIVE_PATH: Final = text_format(
    "path", "use a relative path without `..`", lambda path: path[:1] != "/" and ".." not in path.split("/")
)
ABSOLUTE_PATH: Final = text_format("path", "start it with `/`", lambda path: path.startswith("/"))
IP: Final = text_format("IP address", "use a form such as 192.0.2.1", is_ip)
CIDR: Final = text_format(
    "network", "use a form such as 192.0.2.0/24", lambda value: "/" in value and parse_network(value)
)
PORT_NAME: Final = text_format(
    "port name",
    "include a letter, and use `-` only between letters or digits",
    matching(r"(?!-|.*--|.*-$|[-\d]*$).*"),
)


def port_or_name(value: object) -> Refusal | None:
    return PORT_NAME(value) or POSITIVE(value)
