from datetime import timedelta

import pytest

from charts_py.contract.settings.backup_schedules import BackupSchedules, HourlyBackup
from charts_py.resources.backup.plans import resolve_plans


def test_default_schedules_start_at_distinct_minutes_within_a_region_and_across_60_regions():
    regions = [resolve_plans(BackupSchedules(), position) for position in range(60)]
    for plans in regions:
        assert len({plan.cron.split()[0] for plan in plans.all}) == 3
    assert len({plans.cross_region.cron for plans in regions}) == 60


def test_frequent_schedule_is_staggered_and_moves_the_others_to_a_free_minute():
    plans = resolve_plans(BackupSchedules(hourly=HourlyBackup(schedule="*/20 * * * *")), position=3)
    assert [plan.cron for plan in plans.all] == ["1,21,41 * * * *", "42 2 * * *", "2 3 * * *"]


@pytest.mark.parametrize(
    ("schedule", "hours"), [("0 * * * *", 2), ("0 */6 * * *", 7.5), ("0 2 * * *", 30), ("0 2 * * 0", 174)]
)
def test_backup_is_overdue_one_to_six_hours_after_the_longest_gap(schedule, hours):
    plans = resolve_plans(BackupSchedules(hourly=HourlyBackup(schedule=schedule)), position=0)
    assert plans.hourly.overdue_after == timedelta(hours=hours)
