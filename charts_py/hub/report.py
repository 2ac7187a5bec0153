"""Format rollouts as text and as JSON."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict
from datetime import datetime
from typing import Any, Final

from charts_py.contract import labels
from charts_py.contract.program.wording import align_columns, short_duration
from charts_py.hub.application import LiveApplication, RolloutBlocker
from charts_py.hub.approval import PendingChange
from charts_py.hub.commits import COMMIT
from charts_py.hub.diagnosis.result import Diagnosis
from charts_py.hub.layer_history import FETCH_ADVICE
from charts_py.hub.override_status import Override, Start
from charts_py.hub.progress import Rollout
from charts_py.hub.reachability import connection_error

_MAX_CAUSES: Final = 8
_MAX_OBJECTS: Final = 20
_UNRESOLVED: Final = "*"

_OVERRIDE_STATES: Final = {
    "pending": "is not in effect yet",
    "active": "is in effect",
    "removed": "is removed, and the region keeps that commit until its turn",
}


def to_json(rollout: Rollout, now: datetime) -> dict[str, Any]:
    return {
        "environment": rollout.identity.environment or None,
        "layer": rollout.identity.layer,
        "waiting_for": asdict(rollout.obstacle) if rollout.obstacle else None,
        "freeze": rollout.frozen.to_json() if rollout.frozen else None,
        "regions": [_region_json(rollout, region) for region in rollout.regions],
        "overrides": [_override_json(override, now) for override in rollout.overrides],
        "skipped_regions": list(dict.fromkeys(region.region for region in rollout.skipped)),
        "affected_regions": [exposure.to_json() for exposure in rollout.exposures],
        "rollback_command": rollout.rollback_command,
        "approval": rollout.change.to_json() if rollout.change else None,
    }


def _override_json(override: Override, now: datetime) -> dict[str, Any]:
    start = override.start
    return {
        "region": override.application.region,
        "commit": override.commit,
        "state": override.state,
        "since": f"{start.time:%Y-%m-%dT%H:%M:%SZ}" if start else None,
        "age_seconds": _age_seconds(start, now) if start else None,
        "age_is_exact": bool(start and start.is_exact),
        "holds": override.holds,
        "manual_step": override.manual_step,
    }


def _region_json(rollout: Rollout, region: LiveApplication) -> dict[str, Any]:
    return {
        "region": region.region,
        "application": region.name,
        "revision": region.applied or None,
        "release": rollout.releases.get(region.name),
        "sync": region.status("sync", "status") or "Unknown",
        "health": region.health,
        "lost": region.is_lost,
    }


def region_table(rollouts: Sequence[Rollout]) -> str:
    rows = [["LAYER", "REGION", "RUNS", "SYNC", "HEALTH"]]
    for rollout in rollouts:
        rows += [_row(rollout, region) for region in rollout.regions]
    lines = align_columns(rows)
    if any(row[2].endswith(_UNRESOLVED) for row in rows):
        lines.append(
            f"{_UNRESOLVED} The layer's release can be older than this commit. To find it, {FETCH_ADVICE}."
        )
    return "\n".join(lines)


def _row(rollout: Rollout, region: LiveApplication) -> list[str]:
    environment = region.label(labels.ENVIRONMENT)
    layer = rollout.identity.layer
    if region.is_add_on:
        layer += "/" + region.name.partition(f"-{environment}-{region.region}-")[2]
    revision = region.applied
    if region.name in rollout.releases:
        revision = rollout.releases[region.name][:8]
    elif COMMIT.fullmatch(revision):
        revision = revision[:8] + ("" if region.is_add_on else _UNRESOLVED)
    remark = _remark(region)
    health = f"{region.health} ({remark})" if remark else region.health
    sync = region.status("sync", "status") or "Unknown"
    return [layer, f"{environment}/{region.region}", revision or "-", sync, health]


def _remark(region: LiveApplication) -> str:
    if region.is_lost:
        return "lost region"
    if region.held_by:
        return f"held by {', '.join(region.held_by)}"
    if region.desired_override or region.override:
        return "override"
    if not region.exists:
        return "not created yet"
    return "unreachable" if region.is_unreachable else ""


def override_lines(rollouts: Sequence[Rollout], now: datetime) -> list[str]:
    lines = []
    for rollout in rollouts:
        for override in rollout.overrides:
            line = (
                f"{_name(rollout)} in {override.application.region}: the override {override.commit[:8]} "
                f"({_age(override.start, now)}) {_OVERRIDE_STATES[override.state]}."
            )
            if override.holds:
                line += f" It holds {', '.join(override.holds)}."
            lines.append(line)
        lines += [f"{_name(rollout)} in {exposure}." for exposure in rollout.exposures]
        if rollout.rollback_command:
            lines.append(f"  To roll back there too, run: {rollout.rollback_command}")
    return lines


def approval_lines(rollouts: Sequence[Rollout]) -> list[str]:
    """Return an entry for each change that needs an approval, even if it also waits for something else."""
    entries = []
    for rollout in rollouts:
        if (change := rollout.change) is None:
            continue
        subject = f"{_name(rollout)}: change {change.id} (commit {change.commit[:8]})"
        if change.is_approved:
            entries.append(f"{subject} is approved.")
        else:
            heading = f"{subject} has needed an approval since {change.since}."
            entries.append(
                "\n".join([heading, *object_lines(change), f"  To approve it, run: {change.command}"])
            )
    return entries


def object_lines(change: PendingChange, limit: int | None = _MAX_OBJECTS) -> list[str]:
    lines = [f"  {identity}: {effect}" for identity, effect in change.objects.items()]
    if limit is not None and lines[limit:]:
        return [*lines[:limit], f"  --json lists {len(lines) - limit} more."]
    return lines or ["  It changes no object."]


def _age_seconds(start: Start, now: datetime) -> int:
    return max(0, int((now - start.time).total_seconds()))  # The committer's clock can be ahead.


def _age(start: Start | None, now: datetime) -> str:
    if start is None:
        return "age unknown"
    age = short_duration(_age_seconds(start, now))
    return f"{age} old" if start.is_exact else f"at least {age} old"


def skipped_lines(rollouts: Sequence[Rollout]) -> list[str]:
    """Return one line for each layer of a region that the awaited commit does not reach."""
    lines = []
    for rollout in rollouts:
        for region in rollout.skipped:
            line = f"  {_name(rollout)} in {region.region} ({_remark(region)})"
            lines.append(line if region.health == "Healthy" else f"{line}, whose health is {region.health}")
    return list(dict.fromkeys(lines))  # Each add-on has its own Application.


def _name(rollout: Rollout) -> str:
    return "/".join(filter(None, rollout.identity))


def waiting_lines(rollouts: Sequence[Rollout], *, full_errors: bool = False) -> list[str]:
    """Return an entry for each incomplete rollout, including its causes, and one for each manual step."""
    lines = []
    for rollout in rollouts:
        if obstacle := rollout.obstacle:
            name = _name(rollout)
            since = f" since {obstacle.since}" if obstacle.since else ""
            reason = obstacle.reason if full_errors else _short_reason(obstacle)
            heading = f"{name} waits for {obstacle.application}{since}: {reason}"
            details = _diagnosis_lines(obstacle.diagnosis) if obstacle.diagnosis else []
            if obstacle.advice:
                details.append(obstacle.advice)
            lines.append("\n  ".join([heading, *details]))
            for override in rollout.overrides:
                if step := override.manual_step:
                    lines.append(f"The override in {override.application.region} needs a manual step: {step}")
    return lines


def _diagnosis_lines(diagnosis: Diagnosis) -> list[str]:
    lines = [str(cause) for cause in diagnosis.causes[:_MAX_CAUSES]]
    if omitted := diagnosis.causes[_MAX_CAUSES:]:
        lines.append(f"--json lists {len(omitted)} more.")
    if diagnosis.error:
        extent = "all of " if diagnosis.causes else ""
        lines.append(f"Could not inspect {extent}{diagnosis.region}: {diagnosis.error}")
    elif not diagnosis.causes:
        lines.append(f"Found no cause in {diagnosis.region} yet.")
    return lines + [f"Run: {command}" for command in diagnosis.commands]


def _short_reason(obstacle: RolloutBlocker) -> str:
    """Argo CD puts the cause of a failed connection at the end of several hundred characters."""
    if cause := connection_error(obstacle.reason):
        return f"Argo CD could not reach the cluster: {cause}"
    return obstacle.reason.removesuffix(":")
