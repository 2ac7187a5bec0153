"""Settings of the three Velero schedules: when each one runs, and how long its backups are retained."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract.schema.setting import setting
from charts_py.contract.settings import conditions


def _field_pattern(value: str, step: str) -> str:
    span = f"{value}(-{value})?"
    return rf"(\*(/{step})?|{span}(,{span})*)"


_MINUTES: Final = _field_pattern("[0-5]?[0-9]", "([1-9]|[1-5][0-9])")
_HOURS: Final = _field_pattern("([01]?[0-9]|2[0-3])", "([1-9]|1[0-9]|2[0-3])")
_WEEKDAYS: Final = _field_pattern("[0-6]", "[1-6]")

SCHEDULE_PATTERN: Final = rf"^{_MINUTES} {_HOURS} \* \* {_WEEKDAYS}$"
"""A cron expression that Velero accepts and that runs at least weekly. The alerts look back over a whole
interval, and the Prometheus add-on retains ten days by default.
"""


def _schedule(default: str) -> Any:
    return setting(
        "Cron expression in UTC, with `*` for the day of the month and the month. NovaCron shifts the minute "
        "by seven for each earlier region in the fleet file, and further if another schedule starts then.",
        default=default,
        pattern=SCHEDULE_PATTERN,
    )


def _retention_days(default: int) -> Any:
    return setting(
        "Number of days after which Velero deletes a backup. A change applies only to new backups.",
        default=default,
        minimum=1,
        maximum=36500,
    )


@dataclass(frozen=True, kw_only=True)
class HourlyBackup:
    """The most frequent backup."""

    schedule: str = _schedule("0 * * * *")
    retention_days: int = _retention_days(7)


@dataclass(frozen=True, kw_only=True)
class DailyBackup:
    """The backup that the region's own bucket retains for longer."""

    schedule: str = _schedule("20 2 * * *")
    retention_days: int = _retention_days(30)


@dataclass(frozen=True, kw_only=True)
class CrossRegionBackup:
    """The backup in a distant bucket."""

    schedule: str = _schedule("40 3 * * *")
    retention_days: int = _retention_days(90)


@dataclass(frozen=True, kw_only=True)
class BackupSchedules:
    """Start times and retention of the Velero schedules."""

    hourly: HourlyBackup = setting(
        "The schedule `novacron-hourly-backup`, which writes to `backup.bucket`.",
        default_factory=HourlyBackup,
    )
    daily: DailyBackup = setting(
        "The schedule `novacron-daily-full-backup`, which writes to `backup.bucket`.",
        default_factory=DailyBackup,
    )
    cross_region: CrossRegionBackup = setting(
        "The schedule `novacron-cross-region-backup`, which writes to `backup.crossRegion`.",
        default_factory=CrossRegionBackup,
        only_if=(conditions.CROSS_REGION_BUCKET,),
    )
