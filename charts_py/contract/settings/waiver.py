"""An entry of `waivers`. `novacron diff` reads it without loading the other settings."""

from __future__ import annotations

import datetime
from dataclasses import dataclass

from charts_py.contract.schema.patterns import DATE, RULE_ID
from charts_py.contract.schema.setting import setting


@dataclass(frozen=True, kw_only=True)
class Waiver:
    """A finding that is accepted for a while."""

    rule: str = setting("ID of the rule to waive, as printed in the finding.", pattern=RULE_ID)
    object: str = setting(
        "Object that the waiver applies to, as printed in the finding: `Kind.group namespace/name`.",
        max_length=600,
    )
    reason: str = setting("Why the finding is accepted.", max_length=400)
    expires: str = setting("Last day on which the waiver applies, as YYYY-MM-DD.", pattern=DATE)

    @property
    def last_day(self) -> datetime.date | None:
        """The expiry date, or None if it is not a calendar date."""
        return parse_date(self.expires)

    def is_expired(self, today: datetime.date) -> bool:
        return self.last_day is None or self.last_day < today

    def matches(self, rule: str, *names: str) -> bool:
        return self.rule == rule and self.object in names


def parse_date(text: str) -> datetime.date | None:
    try:
        return datetime.date.fromisoformat(text)
    except ValueError:
        return None
