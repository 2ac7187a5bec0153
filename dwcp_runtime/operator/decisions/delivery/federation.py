"""Work out which regions exchange data, from the DWCPFederations of a NovaCronCluster."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import combinations

from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.schema.load import load
from charts_py.contract.settings.crds import DWCPFederationSpec, FederationPeer
from charts_py.contract.settings.dwcp import Peer


@dataclass(frozen=True, kw_only=True)
class Federation:
    """A parsed DWCPFederation."""

    name: str
    spec: DWCPFederationSpec
    rejection: str | None = None
    """Why the federation is invalid and has no effect, or None if it is valid."""

    def includes(self, region: str) -> bool:
        return any(peer.region == region for peer in self.spec.peers)


def cluster_name(federation: Manifest) -> str:
    """Return the name of the NovaCronCluster whose regions the federation connects."""
    name: str = federation["spec"].get("cluster") or federation["metadata"]["name"]
    return name


def federations_for_cluster(cluster: str, manifests: Iterable[Manifest]) -> tuple[Federation, ...]:
    """Return the federations of a NovaCronCluster, oldest first.

    A region can belong to only one federation. A newer federation that also lists it is rejected entirely,
    because it may specify a different endpoint.
    """
    matching = sorted(
        (manifest for manifest in manifests if cluster_name(manifest) == cluster),
        key=lambda manifest: (manifest["metadata"]["creationTimestamp"], manifest["metadata"]["name"]),
    )
    federation_by_region: dict[str, str] = {}
    federations = []
    for manifest in matching:
        name, spec = manifest["metadata"]["name"], load(DWCPFederationSpec, manifest["spec"])
        reason = _hierarchy_cycle(spec) or _membership_conflict(spec, federation_by_region)
        if reason is None:
            federation_by_region |= dict.fromkeys((peer.region for peer in spec.peers), name)
        federations.append(Federation(name=name, spec=spec, rejection=reason))
    return tuple(federations)


def linked_pairs(spec: DWCPFederationSpec) -> Iterator[tuple[str, str]]:
    """Yield each pair of regions that exchange data once, in the order of the spec."""
    for first, second in combinations(spec.peers, 2):
        if _are_linked(spec, first, second):
            yield first.region, second.region


def _are_linked(spec: DWCPFederationSpec, first: FederationPeer, second: FederationPeer) -> bool:
    match spec.topology:
        case "HubAndSpoke":
            return spec.hub in (first.region, second.region)
        case "Hierarchy":
            both_top_level = first.parent is None and second.parent is None
            return both_top_level or first.parent == second.region or second.parent == first.region
        case _:
            return True


def with_peers(region: Region, federations: Sequence[Federation]) -> Region:
    """Return the region with its peers and its own DWCP endpoint filled in from its federation."""
    spec = next(
        (each.spec for each in federations if each.rejection is None and each.includes(region.name)), None
    )
    if spec is None:
        return region
    (local,) = [peer for peer in spec.peers if peer.region == region.name]
    return replace(
        region,
        network=replace(region.network, dwcp_endpoint=local.endpoint, dwcp_cidrs=local.cidrs),
        peers=tuple(
            Peer(region=peer.region, endpoint=peer.endpoint, cidrs=peer.cidrs)
            for peer in spec.peers
            if peer is not local and _are_linked(spec, local, peer)
        ),
    )


def removal_blocker(region: str, federations: Iterable[Federation]) -> str | None:
    """Return why the region cannot be removed, or None if no valid federation lists it."""
    for federation in federations:
        if federation.rejection is None and federation.includes(region):
            return (
                f"the region is no longer in the spec, but DWCPFederation {federation.name} still lists it. "
                "Remove it from spec.peers there first"
            )
    return None


def _membership_conflict(spec: DWCPFederationSpec, federation_by_region: dict[str, str]) -> str | None:
    for peer in spec.peers:
        if peer.region in federation_by_region:
            return (
                f"{peer.region} already belongs to DWCPFederation {federation_by_region[peer.region]}, and a "
                "region can be in only one federation"
            )
    return None


def _hierarchy_cycle(spec: DWCPFederationSpec) -> str | None:
    parents = {peer.region: peer.parent for peer in spec.peers}
    for name in parents:
        visited, ancestor = {name}, parents[name]
        while ancestor is not None and ancestor not in visited:
            visited.add(ancestor)
            ancestor = parents.get(ancestor)
        if ancestor is not None:
            return f"{ancestor} is its own ancestor; a Hierarchy needs a top-level region that has no parent"
    return None
