"""Kubernetes resource quantities, with exact arithmetic and the canonical form that the API server stores.

If a manifest writes a quantity in another form, the stored object differs from Git, and a deployment tool may
report drift forever.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable
from dataclasses import dataclass
from fractions import Fraction
from functools import lru_cache

_PARTS = re.compile(r"([+-]?(?:[0-9]+\.?[0-9]*|\.[0-9]+))(?:[eE]([+-]?[0-9]{1,3})|([KMGTPE]i|[numkMGTPE]?))")
"""A number, and an exponent or a suffix. The exponent is limited, because the arithmetic is exact."""
_NANO = 10**9
_BINARY = {"Ki": 1, "Mi": 2, "Gi": 3, "Ti": 4, "Pi": 5, "Ei": 6}
_DECIMAL = {"n": -3, "u": -2, "m": -1, "": 0, "k": 1, "M": 2, "G": 3, "T": 4, "P": 5, "E": 6}


@dataclass(frozen=True, kw_only=True, order=True)
class Quantity:
    """An exact amount, such as `500m` of CPU or `1Gi` of memory."""

    nano: int
    """The amount in billionths of the unit."""
    binary: bool
    """Whether it is formatted with binary suffixes (`Ki`, `Mi`) instead of decimal ones (`k`, `M`)."""

    @property
    def units(self) -> int:
        """The amount in whole units, such as bytes, rounded down."""
        return self.nano // _NANO

    def times(self, factor: int | Fraction) -> Quantity:
        """Return this amount multiplied by `factor`, rounded up to a billionth."""
        return Quantity(nano=math.ceil(self.nano * Fraction(factor)), binary=self.binary)

    def rounded_up(self) -> Quantity:
        """Round up to a readable amount: whole MiB for a binary amount above 1 MiB, otherwise whole units."""
        step = 1024**2 * _NANO if self.binary and self.nano > 1024**2 * _NANO else _NANO
        return Quantity(nano=-(-self.nano // step) * step, binary=self.binary)

    def __str__(self) -> str:
        """Return the canonical form, which uses the largest suffix that leaves an integer."""
        if self.binary and self.nano >= 1024 * _NANO and self.nano % _NANO == 0:
            return _format_with_largest_suffix(self.nano // _NANO, 1024, ("", *_BINARY))
        return _format_with_largest_suffix(self.nano, 1000, tuple(_DECIMAL))


@lru_cache(maxsize=4096)
def parse(text: str) -> Quantity:
    """Parse a quantity in Kubernetes' grammar, or raise ValueError.

    The fleet schema allows only the subset `patterns.QUANTITY`, but manifests and clusters use all of it.
    """
    parts = _PARTS.fullmatch(text)
    if parts is None:
        raise ValueError(
            f"{text!r} is not a valid quantity: expected a number with an optional suffix, such as 500m, "
            "16 or 32Gi"
        )
    number, exponent, suffix = Fraction(parts[1]), parts[2], parts[3]
    if exponent:
        factor = Fraction(10) ** int(exponent)
    elif suffix in _BINARY:
        factor = Fraction(1024) ** _BINARY[suffix]
    else:
        factor = Fraction(1000) ** _DECIMAL[suffix]
    nano = math.ceil(abs(number) * factor * _NANO)
    return Quantity(nano=-nano if number < 0 else nano, binary=suffix in _BINARY)


def canonical(text: str) -> str:
    """Return `text` as the API server stores it: `1000m` is `1`, `0.5` is `500m`, and `1024Mi` is `1Gi`."""
    return str(parse(text))


def total(quantities: Iterable[Quantity]) -> Quantity:
    """Return the sum. It has binary suffixes if any of the quantities does."""
    parts = list(quantities)
    return Quantity(nano=sum(part.nano for part in parts), binary=any(part.binary for part in parts))


def _format_with_largest_suffix(amount: int, base: int, suffixes: tuple[str, ...]) -> str:
    position = 0
    while amount and amount % base == 0 and position < len(suffixes) - 1:
        amount //= base
        position += 1
    return f"{amount}{suffixes[position]}" if amount else "0"


def parse_quantity(value: object) -> int | None:
    """Return a Kubernetes quantity in billionths of its unit, or None if the value is not a quantity."""
    try:
        return parse(str(value).strip()).nano
    except ValueError:
        return None


def is_smaller(new: object, old: object) -> bool:
    """Return whether both values are quantities and the new one is smaller."""
    after, before = parse_quantity(new), parse_quantity(old)
    return after is not None and before is not None and after < before
