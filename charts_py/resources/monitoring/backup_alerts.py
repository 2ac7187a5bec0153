"""Define the alerts whose thresholds follow the backup schedules."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta
from typing import Final

from charts_py.contract import names
from charts_py.contract.grouping import group_by
from charts_py.resources.backup.plans import BackupPlan, BackupPlans
from charts_py.resources.monitoring import triage_command
from charts_py.resources.monitoring.alert import Alert
from charts_py.resources.monitoring.promql import select

_HOUR: Final = timedelta(hours=1)
_FAILURES: Final = "velero_backup_failure_total"
_ALL_SCHEDULES: Final = f'schedule=~"{names.PRODUCT}-.+"'
_LAST_SUCCESS: Final = "velero_backup_last_successful_timestamp"
_FAILED_BACKUPS, _FAILED_BEFORE = (
    "sum by (schedule) ({})".format(
        " + ".join(
            select(f"velero_backup_{how}_total", _ALL_SCHEDULES) + since
            for how in ("failure", "partial_failure", "validation_failure")
        )
    )
    for since in ("", " offset 1m")
)
_SCHEDULED: Final = f"max by (schedule) ({select(_FAILURES, _ALL_SCHEDULES)})"
"""The schedules that currently exist. Velero keeps exporting the last success of a removed schedule for as
long as one of its backups exists.
"""


def schedule_alerts(plans: BackupPlans) -> tuple[Alert, ...]:
    return (
        Alert(
            name="NovaCronBackupFailed",
            app=names.CONSENSUS_BACKUP,
            expression=_failed(plans),
            for_duration="5m",
            summary="The latest backup failed or partially failed",
            description="The latest backup of Velero schedule {{ $labels.schedule }} is incomplete. A "
            "restore might have to use an older backup.",
            triage_args=triage_command.get_velero(
                "backups.velero.io -l velero.io/schedule-name=$SCHEDULE",
                STATUS="phase",
                ERRORS="errors",
                HOOKS="hookStatus.hooksFailed",
                WHY="failureReason",
            ),
        ),
        Alert(
            name="NovaCronBackupLate",
            app=names.CONSENSUS_BACKUP,
            severity="critical",
            expression=_late(plans),
            for_duration="90m",
            summary="There is no recent successful backup",
            description="Velero schedule {{ $labels.schedule }} has no recent successful backup. A "
            "restore would lose all changes since its last one.",
            triage_args=f"get pods,schedules.velero.io,backupstoragelocations -n {names.VELERO_NAMESPACE}",
        ),
    )


def _failed(plans: BackupPlans) -> str:
    """Match the schedules whose last failure is later than their last success.

    Velero also has a gauge of the last status, but resets it to success every minute.
    """
    window = _duration(max(plan.longest_gap for plan in plans.all) + _HOUR)
    last_failure = f"max_over_time((time() * ({_FAILED_BACKUPS} > bool {_FAILED_BEFORE}))[{window}:1m])"
    return f"{last_failure} > ({_last_success(_ALL_SCHEDULES)} or 0 * {_FAILED_BACKUPS})"


def _late(plans: BackupPlans) -> str:
    """Match the overdue schedules. The rule `backup-alert-mismatch` reads the thresholds from this text."""
    terms = [
        f"time() - {_last_success(_matcher(group))} > {age.total_seconds():.0f}"
        for age, group in group_by(plans.all, lambda plan: plan.overdue_after).items()
    ]

    # A schedule that has never succeeded has no time to compare. The alert's delay covers the wait for a
    # first hourly backup. Any other schedule is overdue only when it has existed for long enough.
    is_hourly = plans.hourly.longest_gap <= _HOUR
    terms.append(f"absent({select(_LAST_SUCCESS if is_hourly else _FAILURES, _matcher([plans.hourly]))})")
    others = (plans.daily, plans.cross_region) if is_hourly else plans.all
    for age, group in group_by(others, lambda plan: plan.overdue_after).items():
        existed = f"max by (schedule) ({select(_FAILURES, _matcher(group))} offset {_duration(age)})"
        terms.append(f"({_SCHEDULED} and {existed} unless {_last_success(_ALL_SCHEDULES)})")
    return " or ".join(terms)


def _last_success(schedules: str) -> str:
    return f"(max by (schedule) ({select(_LAST_SUCCESS, schedules)}) and {_SCHEDULED})"


def _matcher(plans: Sequence[BackupPlan]) -> str:
    operator = "=" if len(plans) == 1 else "=~"
    return f'schedule{operator}"{"|".join(plan.name for plan in plans)}"'


def _duration(duration: timedelta) -> str:
    return f"{duration.total_seconds():.0f}s" if duration % _HOUR else f"{duration // _HOUR}h"
