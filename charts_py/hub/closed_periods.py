"""Report the freezes and the sync windows that keep a commit from a region. No I/O."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Final

from charts_py.contract.accessors import text
from charts_py.contract.argocd import sync_windows
from charts_py.hub.application import LiveApplication
from charts_py.hub.progress import Rollout

_BLOCKED: Final = "Sync operation blocked by sync window"


def freeze_lines(rollouts: Sequence[Rollout]) -> list[str]:
    """Return one line for each frozen environment, even if nothing waits."""
    frozen = {each.identity.environment: each.frozen for each in rollouts if each.frozen}
    return [f"{environment} is {freeze}. Only overrides pass." for environment, freeze in frozen.items()]


def with_sync_window(rollout: Rollout, read_project: Callable[[str], object], now: datetime) -> Rollout:
    """Name the sync window that stops the awaited Application. Argo CD does not report it in the status."""
    obstacle = rollout.obstacle
    applications = [each for each in (rollout.parent, *rollout.regions) if each]
    awaited = next((each for each in applications if obstacle and each.name == obstacle.application), None)
    if obstacle is None or awaited is None or not _could_sync(awaited):
        return rollout

    project = text(awaited.manifest, "spec", "project")
    try:
        closed = sync_windows.closed_at(read_project(project), awaited.manifest, now)
    except ValueError as error:
        reason = f"NovaCron cannot evaluate a sync window of the AppProject {project} ({error})"
        return replace(rollout, obstacle=replace(obstacle, reason=f"{obstacle.reason}; {reason}"))
    if closed is None:
        return rollout

    end = f"until {closed.until:%Y-%m-%dT%H:%M:%SZ}" if closed.until else "without an end"
    reason = f"a sync window of the AppProject {project} stops its sync {end}: {', '.join(closed.windows)}"
    return replace(rollout, obstacle=replace(obstacle, reason=reason))


def _could_sync(application: LiveApplication) -> bool:
    """Return whether only a sync window can explain why the Application does not sync."""
    if application.comparison_obstacle():
        return False
    if application.status("operationState", "phase") == "Running":
        return application.status("operationState", "message").startswith(_BLOCKED)
    return application.is_automated and application.status("sync", "status") == "OutOfSync"
