"""Decide which waiver accepts a finding or a risk, in a fleet or in any other repository."""

from __future__ import annotations

import datetime
from collections.abc import Iterable
from typing import Final

from charts_py.contract.settings.waiver import Waiver

EXPIRED: Final = "waiver-expired"
UNUSED: Final = "waiver-unused"
UNWAIVABLE: Final = frozenset(
    ["duplicate-object", "object-unidentified", "object-count-mismatch", EXPIRED, UNUSED]
)
"""With a finding of one of these rules, the manifests cannot be written or trusted."""


def find_waiver(waivers: Iterable[Waiver], rule: str, *names: str, today: datetime.date) -> Waiver | None:
    """Return the first waiver that accepts a rule today for one of the names of an object."""
    if rule in UNWAIVABLE:
        return None

    for waiver in waivers:
        if waiver.matches(rule, *names) and not waiver.is_expired(today):
            return waiver
    return None


def utc_today() -> datetime.date:
    """Return the date in UTC, so that a waiver expires at the same time on every computer."""
    return datetime.datetime.now(tz=datetime.UTC).date()
