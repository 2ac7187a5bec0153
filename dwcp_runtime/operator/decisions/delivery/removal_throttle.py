"""What a region would lose by new settings, and whose turn it is to lose something, or to go.

A mistake in one object must not end a whole platform: that happens to one region in an hour.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from charts_py.contract.region import Region
from charts_py.contract.settings.dwcp import Acp
from dwcp_runtime.operator.decisions.conditions import ComponentHealth, Health, format_time, parse_time
from dwcp_runtime.process.clocks import MAX_SKEW_SECONDS

REMOVAL_INTERVAL_SECONDS: Final = 3600.0

REMOVAL_GRACE_SECONDS: Final = 600.0
"""How long a region that runs stays after the spec has left it out. Most often its name was misspelled."""


PENDING_REMOVAL: Final = ComponentHealth(
    Health.PROGRESSING,
    "Removing",
    f"the region is no longer in spec.regions and will be removed after {REMOVAL_GRACE_SECONDS / 60:g} "
    "minutes. Add it back to keep it",
)


def without_scale_down(region: Region, running_spec: Mapping[str, Any] | None) -> tuple[Region, str | None]:
    """The region so that it loses nothing, and what it would lose, in words; None: nothing.

    running: `spec` of the NovaCronRegion that is there. Fewer voters survive fewer failures, and without
    agents every transfer ends, and what only they have goes.
    """
    dwcp = (running_spec or {}).get("dwcp") or {}
    voters: int = (dwcp.get("acp") or {}).get("nodes", 0)
    fewer_voters = region.dwcp.acp.nodes < voters
    disables_agents = bool(dwcp) and dwcp.get("enabled", True) and not region.dwcp.enabled
    if not fewer_voters and not disables_agents:
        return region, None
    retained = [f"{voters} voters instead of {region.dwcp.acp.nodes}"] if fewer_voters else []
    retained_dwcp = replace(
        region.dwcp,
        enabled=region.dwcp.enabled or disables_agents,
        acp=Acp(nodes=voters) if fewer_voters else region.dwcp.acp,
    )
    return replace(region, dwcp=retained_dwcp), " and ".join(
        [*retained, *(["its agents"] if disables_agents else [])]
    )


def next_removal_slot(
    previous: Mapping[str, Any] | None, candidates: Sequence[str], now: float
) -> dict[str, str] | None:
    """The region whose turn it is, and since when, as the status keeps it.

    before: what it keeps. asked: regions that are to go, or to lose something.
    """
    if previous is not None:
        # One that is yet to come was written by a clock that was wrong.
        elapsed = now - parse_time(previous["at"])
        if previous["region"] in candidates or -MAX_SKEW_SECONDS <= elapsed < REMOVAL_INTERVAL_SECONDS:
            return dict(previous)
    # By name, since the API server keeps no order of what a status lists.
    return {"region": min(candidates), "at": format_time(now)} if candidates else None


def queued_reason(name: str, slot: Mapping[str, Any] | None) -> str | None:
    """Why a region stays that is to go; None if it goes."""
    if slot is None or slot["region"] != name:
        detail = f"{slot['region']} took the last slot at {slot['at']}" if slot else "its removal starts soon"
        return f"the region is queued for removal, and only one region is removed per hour: {detail}"
    return None
