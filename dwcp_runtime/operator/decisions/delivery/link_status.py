"""Compute the status of a DWCPFederation from what the regions at both ends of each link report."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions.conditions import ComponentHealth, Health, build_conditions, format_time
from dwcp_runtime.operator.decisions.delivery.federation import Federation, linked_pairs
from dwcp_runtime.operator.decisions.delivery.platform_status import ObservedRegion

MAX_LINKS: Final = 1000
"""The status lists at most this many links, disconnected ones first. A mesh of 128 regions has eight times as
many.
"""

_MEASUREMENTS: Final = ("roundTripMicroseconds", "lossPerMille")


def build_status(
    federation: Manifest, parsed: Federation, regions: Mapping[str, ObservedRegion] | None, now: float
) -> dict[str, Any]:
    """Return the complete `status` of a DWCPFederation.

    Args:
        regions: The regions of its NovaCronCluster, or None if this operator does not deploy that cluster.
    """
    entries: list[dict[str, Any]] = []
    if parsed.rejection is not None:
        components = [ComponentHealth(Health.DEGRADED, "NotPossible", parsed.rejection)]
    elif regions is None:
        message = (
            "no NovaCronCluster with this name has management: Operator. Specify one in spec.cluster. For "
            "regions deployed from Git, set network.dwcpEndpoint in the fleet file instead"
        )
        components = [ComponentHealth(Health.DEGRADED, "ClusterMissing", message)]
    else:
        previous_links = (federation.get("status") or {}).get("links") or ()
        previous_by_pair = {(each["region"], each["peer"]): each for each in previous_links}
        links_by_region = {name: _links_by_peer(observed) for name, observed in regions.items()}
        new = {"since": format_time(now)}
        for first, second in linked_pairs(parsed.spec):
            ends = [
                _link_end(region, peer, regions.get(region), links_by_region.get(region, {}).get(peer, {}))
                for region, peer in ((first, second), (second, first))
            ]
            entry, old = (
                {"region": first, "peer": second, **_worse_end(ends)},
                previous_by_pair.get((first, second), new),
            )
            changed = old.get("connected") != entry.get("connected")
            entries.append({**entry, "since": (new if changed else old)["since"]})
        components = _link_health(entries)
    entries.sort(key=_is_connected)
    conditions = build_conditions(federation, components, now)
    return {**conditions, "links": entries[:MAX_LINKS]} if entries else conditions


def _is_connected(entry: Mapping[str, Any]) -> bool:
    return entry.get("connected") is True


def _links_by_peer(observed: ObservedRegion) -> dict[str, Mapping[str, Any]]:
    """Return the links in a region's status, keyed by the region at the other end."""
    status = (observed.region or {}).get("status") or {}
    return {each["region"]: each for each in status.get("links") or ()}


def _worse_end(ends: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """Combine the reports from both ends of a link, taking the worse values.

    The result has no `connected` key if the state is unknown.
    """
    down = next((each for each in ends if each.get("connected") is False), None)
    unknown = next((each for each in ends if "connected" not in each), None)
    measurements = {
        key: max(values) for key in _MEASUREMENTS if (values := [each[key] for each in ends if key in each])
    }
    return {**(down or unknown or ends[0]), **measurements}


def _link_end(
    region: str, peer: str, observed: ObservedRegion | None, entry: Mapping[str, Any]
) -> dict[str, Any]:
    """Return one region's view of its link to `peer`. `entry` is that link in the region's status."""
    if observed is None:
        return _unknown_end(region, "RegionMissing", "the NovaCronCluster has no such region")
    if observed.problem is not None and observed.problem.state is Health.DEGRADED:
        # The region's last status is stale.
        return _unknown_end(region, observed.problem.reason, observed.problem.message)
    if "connected" not in entry:
        return _unknown_end(
            region, "NotMeasured", entry.get("message", "the replica store has not tried to connect yet")
        )
    measurements = {key: entry[key] for key in _MEASUREMENTS if key in entry}
    if entry["connected"]:
        return {"connected": True, "reason": "Connected", "message": "connected", **measurements}
    message = f"{region} cannot reach {peer}: {entry.get('message', '')}"
    return {"connected": False, "reason": "NotConnected", "message": message, **measurements}


def _unknown_end(region: str, reason: str, message: str) -> dict[str, Any]:
    return {"reason": reason, "message": f"{region}: {message}"}


def _link_health(entries: Sequence[Mapping[str, Any]]) -> list[ComponentHealth]:
    problems = [
        ComponentHealth(
            # A replica store that has not tried to connect yet will do so without intervention.
            Health.PROGRESSING if each["reason"] == "NotMeasured" else Health.DEGRADED,
            each["reason"],
            f"{each['region']} - {each['peer']}: {each['message']}",
        )
        for each in entries
        if not _is_connected(each)
    ]
    connected = len(entries) - len(problems)
    return [
        *problems,
        ComponentHealth(Health.READY, "Connected", f"{connected} of {len(entries)} links are connected"),
    ]
