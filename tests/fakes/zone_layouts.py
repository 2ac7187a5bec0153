"""Build the zone layout of the etcd members from one letter for each."""

from __future__ import annotations

from charts_py.contract import names
from dwcp_runtime.operator.decisions.zone_balance import ZoneLayout


def layout(members: str, *, zones: str = "abc", max_skew: int | None = 1) -> ZoneLayout:
    """Return a layout whose letters name each member's zone. A member with `-` has no node."""
    pods = zip(names.consensus_members(len(members)), members, strict=True)
    placed = {name: zone for name, zone in pods if zone != "-"}
    return ZoneLayout(members=placed, usable_zones=frozenset(zones), max_skew=max_skew)
