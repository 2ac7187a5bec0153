"""Decide which entry of `waivers` accepts a finding, in a fleet or in any other repository.

Such an entry stands until it expires. The waivers of single changes are in `charts_py/review/waivers.py`.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable
from typing import Final

from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId
from charts_py.contract.repository import WAIVERS
from charts_py.contract.risks import RISK_DOCS, RiskRule
from charts_py.contract.settings.waiver import Waiver

EXPIRED: Final = "waiver-expired"
UNUSED: Final = "waiver-unused"
UNWAIVABLE: Final = frozenset(
    ["duplicate-object", "object-unidentified", "object-count-mismatch", EXPIRED, UNUSED]
)
"""With a finding of one of these rules, the manifests cannot be written or trusted."""

_STANDING_RISKS: Final = frozenset([RiskRule.NOT_EVALUATED, RiskRule.OBJECT_REFUSED, RiskRule.VALUE_UNUSED])
"""These can describe a source that NovaCron misjudges in every change, so they accept a standing waiver."""

CHANGE_RISK_MESSAGE: Final = (
    "this is a risk of one change, which an entry of `waivers` does not accept. Remove the entry. If its "
    f"change is not merged yet, novacron diff prints a waiver for {WAIVERS}/"
)


def is_for_one_change(waiver: Waiver) -> bool:
    """Return whether an entry names a risk that only the waiver of a change accepts."""
    if waiver.rule == RiskRule.OBJECT_REFUSED:
        return ObjectId.read(waiver.object) is not None  # Otherwise it names a source.
    return waiver.rule in RISK_DOCS and waiver.rule not in _STANDING_RISKS


def find_waiver(waivers: Iterable[Waiver], rule: str, *names: str, today: datetime.date) -> Waiver | None:
    """Return the first waiver that accepts a rule today for one of the names of an object."""
    if rule in UNWAIVABLE:
        return None

    for waiver in waivers:
        if waiver.matches(rule, *names) and not waiver.is_expired(today) and not is_for_one_change(waiver):
            return waiver
    return None


def waive_file_risk(risk: Finding, waivers: Iterable[Waiver], today: datetime.date) -> Finding:
    """Apply the waivers to a risk that has no object. A waiver names the file of its cause instead."""
    waiver = risk.cause and find_waiver(waivers, risk.rule, risk.cause.file, today=today)
    return risk.waived(waiver.expires, waiver.reason) if waiver else risk


def utc_today() -> datetime.date:
    """Return the date in UTC, so that a waiver expires at the same time on every computer."""
    return datetime.datetime.now(tz=datetime.UTC).date()
