"""An entry of `argocd.freezes`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from charts_py.contract.schema.patterns import DNS_LABEL, TIME_ZONE, WALL_CLOCK_TIME
from charts_py.contract.schema.setting import setting

WEEKDAYS: Final = ("Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat")
"""In the order in which CEL numbers them."""


@dataclass(frozen=True, kw_only=True)
class Freeze:
    """A period in which no region of the environment gets a new commit or add-on version."""

    name: str = setting("Name that `novacron status` and `novacron diff` show.", pattern=DNS_LABEL)
    start: str = setting(
        "When the freeze starts: `2030-12-20 18:00` for one period, or `Fri 16:00` for every week.",
        pattern=WALL_CLOCK_TIME,
    )
    end: str = setting("When rollouts continue, in the same form as `start`.", pattern=WALL_CLOCK_TIME)
    time_zone: str = setting("Time zone of both times, such as `Europe/Berlin` or `UTC`.", pattern=TIME_ZONE)

    @property
    def is_weekly(self) -> bool:
        return self.start.startswith(WEEKDAYS)
