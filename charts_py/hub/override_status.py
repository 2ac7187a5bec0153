"""Compare the overrides in Git with those that the regions run. No I/O."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final, Literal

from charts_py.contract.accessors import mapping, text
from charts_py.hub.application import LiveApplication

State = Literal["pending", "active", "removed"]

_NEVER_INTERRUPTED: Final = ("completion of hook", "pruning confirmation")
"""Parts of the messages of syncs that the mutating policies do not end either."""


@dataclass(frozen=True, kw_only=True)
class Start:
    """When an override was merged."""

    time: datetime
    is_exact: bool
    """False if the merge is not in the clone, so that the override can be older."""


@dataclass(frozen=True, kw_only=True)
class Override:
    application: LiveApplication
    commit: str
    state: State
    holds: list[str]
    """The later regions that get no new commits."""
    manual_step: str | None
    """The command without which the override does not take effect."""
    start: Start | None = None


def find_overrides(
    regions: Sequence[LiveApplication], parent: LiveApplication | None, *, has_mutating_policies: bool
) -> list[Override]:
    overrides = []
    for region in regions:
        commit = region.desired_override or region.override
        if not commit:
            continue
        state = _state(region)
        holds = [each.region for each in regions if region.region in each.held_by]
        step = None
        if state != "removed":
            step = _manual_step(region, parent, has_mutating_policies=has_mutating_policies)
        overrides.append(
            Override(application=region, commit=commit, state=state, holds=holds, manual_step=step)
        )
    return overrides


def _state(region: LiveApplication) -> State:
    if not region.desired_override:
        return "removed"
    is_applied = region.override == region.applied == region.desired_override
    return "active" if is_applied and not _syncs_other_commit(region) else "pending"


def _manual_step(
    region: LiveApplication, parent: LiveApplication | None, *, has_mutating_policies: bool
) -> str | None:
    if region.override != region.desired_override:
        if parent and not has_mutating_policies and _retries_self_heal(parent):
            return f"argocd app terminate-op {parent.name}"
        return None

    if _syncs_other_commit(region):
        message = region.status("operationState", "message")
        if not has_mutating_policies or any(part in message for part in _NEVER_INTERRUPTED):
            return f"argocd app terminate-op {region.name}"
    elif not has_mutating_policies and region.status("sync", "status") == "Unknown":
        return f"argocd app get --refresh {region.name}"
    return None


def _syncs_other_commit(region: LiveApplication) -> bool:
    """Only such a sync may be terminated, because Argo CD does not restart a sync of the target commit."""
    state = mapping(region.manifest, "status", "operationState")
    commit = text(state, "syncResult", "revision") or text(state, "operation", "sync", "revision")
    return text(state, "phase") == "Running" and commit not in ("", region.override)


def _retries_self_heal(parent: LiveApplication) -> bool:
    """A self-heal covers only some Applications, so its retries never apply the overridden one."""
    state = mapping(parent.manifest, "status", "operationState")
    is_partial = "resources" in mapping(state, "operation", "sync")
    return text(state, "phase") == "Running" and is_partial and bool(state.get("retryCount"))
