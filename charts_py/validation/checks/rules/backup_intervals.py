"""Rules that compare the intervals of NovaCron's Velero Schedules with their alert and their retention."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import timedelta
from typing import Final, NamedTuple

from charts_py.contract import labels, names
from charts_py.contract.accessors import text, value_at
from charts_py.contract.cron import longest_gap
from charts_py.contract.durations import GO_UNITS, duration_seconds
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId, object_id
from charts_py.contract.program.wording import short_duration
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rule import RuleSeverity, rule, violation

_ALERT: Final = "NovaCronBackupLate"
_SETTINGS: Final = {
    names.HOURLY_BACKUP: "backup.schedules.hourly",
    names.DAILY_BACKUP: "backup.schedules.daily",
    names.CROSS_REGION_BACKUP: "backup.schedules.crossRegion",
}
_AGE_COMPARISON: Final = r'time\(\) - [^>{]*\{schedule=~?"([^"]+)"\}[^>]*> ([0-9]{1,9})(?= or |\s*$)'
"""A term of the alert, with its schedules and its threshold in seconds."""
_ABSENCE: Final = r'absent\(\w+\{schedule="([^"]+)"\}\)'
"""A term that fires without its schedule. The other terms ignore a schedule that does not exist."""


class _Alert(NamedTuple):
    owner: ObjectId
    field: str
    expression: str


@rule("backup-alert-mismatch", RuleSeverity.ADVICE)
def backup_alert_mismatch(view: ClusterView) -> Iterator[Finding]:
    """Each of NovaCron's backup schedules runs as often as the alert `NovaCronBackupLate` expects."""
    yield from _missing_schedules(view)

    thresholds = _alert_thresholds(view)
    for identity, manifest in _schedules(view):
        try:
            gap = longest_gap(text(manifest, "spec", "schedule"))
        except ValueError as error:
            fix = f"remove the patch, and set {_SETTINGS[identity.name]}.schedule"
            yield violation(identity, "spec.schedule", f"Velero cannot run this schedule ({error})", fix)
            continue

        threshold = thresholds.get(identity.name)
        if threshold is None:
            continue
        conflict = (
            f"but {_ALERT} expects a backup within {_format(threshold)}. Remove the patch and set "
            f"{_SETTINGS[identity.name]}.schedule, which also adjusts the alert."
        )

        is_recovering = text(manifest, "metadata", "annotations", labels.RECOVERING) == "true"
        if value_at(manifest, "spec", "paused") is True and not is_recovering:
            yield violation(identity, "spec.paused", f"the schedule is paused, {conflict}")
        if gap > threshold:
            yield violation(identity, "spec.schedule", f"backups are up to {_format(gap)} apart, {conflict}")


@rule("backup-retention-too-short", RuleSeverity.ERROR)
def backup_retention_too_short(view: ClusterView) -> Iterator[Finding]:
    """Each of NovaCron's backup schedules retains a backup for longer than the wait for the next one."""
    for identity, manifest in _schedules(view):
        ttl = text(manifest, "spec", "template", "ttl")
        try:
            retention = timedelta(seconds=0 if ttl in ("", "0") else duration_seconds(ttl, GO_UNITS))
        except ValueError as error:
            fix = f"remove the patch, and set {_SETTINGS[identity.name]}.retentionDays"
            yield violation(identity, "spec.template.ttl", f"the retention cannot be read ({error})", fix)
            continue
        try:
            gap = longest_gap(text(manifest, "spec", "schedule"))
        except ValueError:
            continue  # `backup-alert-mismatch` reports the schedule.
        # Velero replaces a retention of zero with its own default.
        if retention and retention <= gap:
            problem = (
                f"backups expire after {_format(retention)} but are up to {_format(gap)} apart, so at times "
                "this schedule has none"
            )
            fix = f"set {_SETTINGS[identity.name]}.retentionDays to at least {gap.days + 1}"
            yield violation(identity, "spec.template.ttl", problem, fix)


def _schedules(view: ClusterView) -> Iterator[tuple[ObjectId, Manifest]]:
    for identity, manifest in view.of_kinds("Schedule.velero.io"):
        if identity.namespace == names.VELERO_NAMESPACE and identity.name in _SETTINGS:
            yield identity, manifest


def _alerts(view: ClusterView) -> Iterator[_Alert]:
    for owner, field, alert in view.fields("PrometheusRule.monitoring.coreos.com", "spec.groups[].rules[]"):
        if text(alert, "alert") == _ALERT:
            yield _Alert(owner, f"{field}.expr", text(alert, "expr"))


def _missing_schedules(view: ClusterView) -> Iterator[Finding]:
    for alert in _alerts(view):
        for name in re.findall(_ABSENCE, alert.expression):
            schedule = object_id("Schedule.velero.io", names.VELERO_NAMESPACE, name)
            if name in _SETTINGS and not view.exists(schedule):
                problem = f"{_ALERT} fires permanently without the Schedule {name}"
                fix = f"keep the Schedule, and set {_SETTINGS[name]}.schedule to back up less often"
                yield violation(alert.owner, alert.field, problem, fix)


def _alert_thresholds(view: ClusterView) -> dict[str, timedelta]:
    """Read each schedule's threshold from the alert itself, because a patch may have adjusted it too."""
    thresholds = {}
    for alert in _alerts(view):
        for schedules, seconds in re.findall(_AGE_COMPARISON, alert.expression):
            for name in schedules.split("|"):
                thresholds[name] = timedelta(seconds=int(seconds))
    return thresholds


def _format(duration: timedelta) -> str:
    return short_duration(int(duration.total_seconds()))
