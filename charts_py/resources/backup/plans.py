"""Resolve `backup.schedules` into the times at which a region's backups start and become overdue."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import Final

from charts_py.contract import names
from charts_py.contract.cron import longest_gap, overdue_after, parse_cron
from charts_py.contract.region import Region
from charts_py.contract.settings.backup_schedules import BackupSchedules, CrossRegionBackup

MINUTES_BETWEEN_REGIONS: Final = 7
"""The offset between the same schedule in consecutive regions. Backups are named by their start time and a
region can read the backups of others, so regions should not start in the same minute. 7 and 60 are coprime,
so the first 60 regions each get a different offset.
"""


@dataclass(frozen=True, kw_only=True)
class BackupPlan:
    name: str
    cron: str
    """The region's own cron expression, in UTC."""
    retention_days: int
    location: str

    @property
    def longest_gap(self) -> timedelta:
        return longest_gap(self.cron)

    @property
    def overdue_after(self) -> timedelta:
        return overdue_after(self.cron)


@dataclass(frozen=True, kw_only=True)
class BackupPlans:
    hourly: BackupPlan
    daily: BackupPlan
    cross_region: BackupPlan

    @property
    def all(self) -> tuple[BackupPlan, ...]:
        return self.hourly, self.daily, self.cross_region


def region_plans(region: Region) -> BackupPlans:
    """Return all three plans, even if the region has no bucket for one of them."""
    settings = region.backup.schedules or BackupSchedules()
    if region.backup.cross_region is None:
        # A schedule that does not run must not change the alerts.
        settings = replace(settings, cross_region=CrossRegionBackup())
    return resolve_plans(settings, region.position)


def resolve_plans(settings: BackupSchedules, position: int) -> BackupPlans:
    """Return the plans of the region at `position` in the fleet file."""
    offset = MINUTES_BETWEEN_REGIONS * position
    hourly = BackupPlan(
        name=names.HOURLY_BACKUP,
        cron=_shifted(settings.hourly.schedule, offset),
        retention_days=settings.hourly.retention_days,
        location=names.BACKUP_LOCATION,
    )
    daily = BackupPlan(
        name=names.DAILY_BACKUP,
        cron=_at_free_minute(settings.daily.schedule, offset, [hourly]),
        retention_days=settings.daily.retention_days,
        location=names.BACKUP_LOCATION,
    )
    cross_region = BackupPlan(
        name=names.CROSS_REGION_BACKUP,
        cron=_at_free_minute(settings.cross_region.schedule, offset, [hourly, daily]),
        retention_days=settings.cross_region.retention_days,
        location=names.CROSS_REGION_LOCATION,
    )
    return BackupPlans(hourly=hourly, daily=daily, cross_region=cross_region)


def _at_free_minute(schedule: str, offset: int, others: Sequence[BackupPlan]) -> str:
    """Shift a schedule by at least `offset` minutes. If none is free, `backup-minutes-collide` reports it."""
    taken = {minute for other in others for minute in parse_cron(other.cron).minutes_of_day}
    for delay in range(60):
        candidate = _shifted(schedule, offset + delay)
        if taken.isdisjoint(parse_cron(candidate).minutes_of_day):
            return candidate
    return _shifted(schedule, offset)


def _shifted(schedule: str, offset: int) -> str:
    """Add `offset` to each minute of a schedule, wrapping around within the hour."""
    minutes = sorted((minute + offset) % 60 for minute in parse_cron(schedule).minutes)
    _, other_fields = schedule.split(maxsplit=1)
    return f"{','.join(map(str, minutes))} {other_fields}"
