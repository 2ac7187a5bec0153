"""What a region would lose by new settings, and whose turn it is to lose something, or to go.

A mistake in one object must not end a whole platform: that happens to one region in an hour.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from charts_py.contract.region import Region
from charts_py.contract.settings.dwcp import Acp
from dwcp_runtime.operator.decisions.conditions import Part, State, moment, stamp
from dwcp_runtime.process.clocks import DIFFER_SECONDS

BETWEEN_SECONDS: Final = 3600.0

RECONSIDER_SECONDS: Final = 600.0
"""How long a region that runs stays after the spec has left it out. Most often its name was misspelled."""


LEFT_OUT: Final = Part(
    State.CHANGING,
    "Removing",
    f"the region is no longer in spec.regions and will be removed after {RECONSIDER_SECONDS / 60:g} "
    "minutes. Add it back to keep it",
)


def spared(region: Region, running: Mapping[str, Any] | None) -> tuple[Region, str | None]:
    """The region so that it loses nothing, and what it would lose, in words; None: nothing.

    running: `spec` of the NovaCronRegion that is there. Fewer voters survive fewer failures, and without
    agents every transfer ends, and what only they have goes.
    """
    dwcp = (running or {}).get("dwcp") or {}
    voters: int = (dwcp.get("acp") or {}).get("nodes", 0)
    fewer = region.dwcp.acp.nodes < voters
    silent = bool(dwcp) and dwcp.get("enabled", True) and not region.dwcp.enabled
    if not fewer and not silent:
        return region, None
    lost = [f"{voters} voters instead of {region.dwcp.acp.nodes}"] if fewer else []
    kept = replace(
        region.dwcp,
        enabled=region.dwcp.enabled or silent,
        acp=Acp(nodes=voters) if fewer else region.dwcp.acp,
    )
    return replace(region, dwcp=kept), " and ".join([*lost, *(["its agents"] if silent else [])])


def removal(before: Mapping[str, Any] | None, asked: Sequence[str], now: float) -> dict[str, str] | None:
    """The region whose turn it is, and since when, as the status keeps it.

    before: what it keeps. asked: regions that are to go, or to lose something.
    """
    if before is not None:
        # One that is yet to come was written by a clock that was wrong.
        since = now - moment(before["at"])
        if before["region"] in asked or -DIFFER_SECONDS <= since < BETWEEN_SECONDS:
            return dict(before)
    # By name, since the API server keeps no order of what a status lists.
    return {"region": min(asked), "at": stamp(now)} if asked else None


def why_not(name: str, kept: Mapping[str, Any] | None) -> str | None:
    """Why a region stays that is to go; None if it goes."""
    if kept is None or kept["region"] != name:
        gone = f"{kept['region']} took the last slot at {kept['at']}" if kept else "its removal starts soon"
        return f"the region is queued for removal, and only one region is removed per hour: {gone}"
    return None
