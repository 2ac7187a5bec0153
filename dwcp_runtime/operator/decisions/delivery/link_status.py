"""The status of a DWCPFederation: how each of its links is, by what the regions at both ends say."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions.conditions import Part, State, judged, stamp
from dwcp_runtime.operator.decisions.delivery.federation import Federation, links
from dwcp_runtime.operator.decisions.delivery.platform_status import Seen

MOST_LINKS: Final = 1000
"""How many are listed, those that aren't connected first. A mesh of 128 regions has eight times as many."""

_FIGURES: Final = ("roundTripMicroseconds", "lossPerMille")


def status(
    federation: Manifest, rules: Federation, regions: Mapping[str, Seen] | None, now: float
) -> dict[str, Any]:
    """The whole `status`. regions: those of its NovaCronCluster; None if nothing is applied for that here."""
    entries: list[dict[str, Any]] = []
    if rules.refused is not None:
        parts = [Part(State.BROKEN, "NotPossible", rules.refused)]
    elif regions is None:
        told = (
            "no NovaCronCluster with this name has management: Operator. Specify one in spec.cluster. For "
            "regions deployed from Git, set network.dwcpEndpoint in the fleet file instead"
        )
        parts = [Part(State.BROKEN, "ClusterMissing", told)]
    else:
        before = (federation.get("status") or {}).get("links") or ()
        known = {(each["region"], each["peer"]): each for each in before}
        links_of = {name: _links_of(seen) for name, seen in regions.items()}
        new = {"since": stamp(now)}
        for one, other in links(rules.spec):
            ends = [
                _end(region, peer, regions.get(region), links_of.get(region, {}).get(peer, {}))
                for region, peer in ((one, other), (other, one))
            ]
            entry, old = {"region": one, "peer": other, **_worse(ends)}, known.get((one, other), new)
            changed = old.get("connected") != entry.get("connected")
            entries.append({**entry, "since": (new if changed else old)["since"]})
        parts = _parts(entries)
    entries.sort(key=_is_up)
    found = judged(federation, parts, now)
    return {**found, "links": entries[:MOST_LINKS]} if entries else found


def _is_up(entry: Mapping[str, Any]) -> bool:
    return entry.get("connected") is True


def _links_of(seen: Seen) -> dict[str, Mapping[str, Any]]:
    """What a region's status says of its links, by the other end."""
    status = (seen.region or {}).get("status") or {}
    return {each["region"]: each for each in status.get("links") or ()}


def _worse(ends: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """What the worse end says of a link. Without `connected` nobody knows."""
    down = next((each for each in ends if each.get("connected") is False), None)
    blind = next((each for each in ends if "connected" not in each), None)
    figures = {key: max(known) for key in _FIGURES if (known := [each[key] for each in ends if key in each])}
    return {**(down or blind or ends[0]), **figures}


def _end(region: str, peer: str, seen: Seen | None, entry: Mapping[str, Any]) -> dict[str, Any]:
    """What one region says of its way to another. entry: of its status."""
    if seen is None:
        return _blind(region, "RegionMissing", "the NovaCronCluster has no such region")
    if seen.problem is not None and seen.problem.state is State.BROKEN:
        # What its status said before is no news.
        return _blind(region, seen.problem.reason, seen.problem.message)
    if "connected" not in entry:
        return _blind(
            region, "NotMeasured", entry.get("message", "the replica store has not tried to connect yet")
        )
    figures = {key: entry[key] for key in _FIGURES if key in entry}
    if entry["connected"]:
        return {"connected": True, "reason": "Connected", "message": "connected", **figures}
    why = f"{region} cannot reach {peer}: {entry.get('message', '')}"
    return {"connected": False, "reason": "NotConnected", "message": why, **figures}


def _blind(region: str, reason: str, why: str) -> dict[str, Any]:
    return {"reason": reason, "message": f"{region}: {why}"}


def _parts(entries: Sequence[Mapping[str, Any]]) -> list[Part]:
    told = [
        Part(
            # A store that has yet to try does so by itself.
            State.CHANGING if each["reason"] == "NotMeasured" else State.BROKEN,
            each["reason"],
            f"{each['region']} - {each['peer']}: {each['message']}",
        )
        for each in entries
        if not _is_up(each)
    ]
    up = len(entries) - len(told)
    return [*told, Part(State.READY, "Connected", f"{up} of {len(entries)} links are connected")]
