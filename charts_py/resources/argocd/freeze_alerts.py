"""Tell the alert for stuck rollouts which parent Applications wait for a freeze."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from charts_py.contract import names
from charts_py.contract.argocd import freezes
from charts_py.contract.settings.environment import Environment
from charts_py.contract.settings.freeze import Freeze

_OFFSET_YEAR: Final = 2025
"""A past year, on whose offsets all versions of the time zone database agree."""


class FrozenApplications(NamedTuple):
    matchers: list[str]
    """The label matchers for the Applications of one environment."""
    condition: str
    """A PromQL expression that has a result during its freezes."""


def frozen_applications(environments: Sequence[Environment]) -> Iterator[FrozenApplications]:
    for environment in environments:
        if not environment.argocd.freezes:
            continue
        matchers = environment_matchers(environment, environments)
        yield FrozenApplications(matchers, " or ".join(map(_condition, environment.argocd.freezes)))


def environment_matchers(environment: Environment, environments: Sequence[Environment]) -> list[str]:
    """Return the label matchers for the Applications of one of the `environments`."""
    matchers = [f'name=~"{names.PRODUCT}-{environment.name}-.+"']
    for other in environments:
        if other.name.startswith(f"{environment.name}-"):
            matchers.append(f'name!~"{names.PRODUCT}-{other.name}-.+"')
    return matchers


def _condition(freeze: Freeze) -> str:
    """PromQL has no time zones, so the period covers the freeze in both winter and summer time."""
    zone = freezes.time_zone(freeze.time_zone)
    offsets = [datetime(_OFFSET_YEAR, month, 1, tzinfo=zone).utcoffset() or timedelta() for month in (1, 7)]
    start = int((freezes.wall_clock(freeze.start) - max(offsets)).timestamp())
    seconds = int((freezes.duration(freeze) + max(offsets) - min(offsets)).total_seconds())
    if not freeze.is_weekly:
        return f"vector(time()) >= {start} < {start + seconds}"
    week = int(freezes.WEEK.total_seconds())
    return f"vector((time() + {-start % week}) % {week}) < {seconds}"
