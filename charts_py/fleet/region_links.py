"""Derive the fields of a region that depend on the other regions of its environment. No I/O."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from charts_py.contract.access.certificates import vm_host_name
from charts_py.contract.region import Region, local_archive
from charts_py.contract.settings.cluster_region import ClusterRegion
from charts_py.contract.settings.dwcp import Host, Peer
from charts_py.contract.settings.platform import Copies, FederatedRegion


def link_regions(regions: Sequence[Region], home: str) -> tuple[Region, ...]:
    """Return the regions with their derived fields. The region named `home` lists all of them."""
    peers = list(_dwcp_peers(regions))
    backups = list(_cross_region_backups(regions))
    vm_hosts = _vm_hosts_by_target(regions)
    archives = {region.name: archive for region in regions if (archive := local_archive(region))}
    origins = {region.postgresql.origin for region in regions if region.postgresql}
    replaced = {region.postgresql.promoted_from for region in regions if region.postgresql}

    linked = []
    for region in regions:
        if region.dwcp.enabled:
            region = replace(region, peers=tuple(peer for peer in peers if peer.region != region.name))
        if region.backup.enabled:
            region = replace(region, copies=tuple(each for each in backups if each.region != region.name))
        if region.name in vm_hosts:
            region = replace(region, vm_hosts=tuple(vm_hosts[region.name].values()))
        if region.postgresql and region.postgresql.origin:
            region = replace(region, postgresql_origin=archives.get(region.postgresql.origin))
        if region.name in origins:
            region = replace(region, is_postgresql_origin=True)
        if region.name in replaced:
            region = replace(region, is_postgresql_replaced=True)
        if region.name == home:
            region = replace(region, members=tuple(map(_cluster_member, regions)))
        linked.append(region)

    # The first region of a federation holds the others, so they must be complete by now.
    federation = [region for region in linked if region.federation is not None]
    if federation:
        first, *others = federation
        members = tuple(map(_federation_member, federation))
        linked[first.position] = replace(first, federated=members, federated_others=tuple(others))
    return tuple(linked)


def _dwcp_peers(regions: Sequence[Region]) -> Iterator[Peer]:
    for region in regions:
        network = region.network
        if region.dwcp.enabled and network.dwcp_endpoint is not None:
            yield Peer(region=region.name, endpoint=network.dwcp_endpoint, cidrs=network.dwcp_cidrs)


def _cross_region_backups(regions: Sequence[Region]) -> Iterator[Copies]:
    for region in regions:
        if region.backup.enabled and region.backup.cross_region is not None:
            yield Copies(region=region.name, provider=region.provider, bucket=region.backup.cross_region)


def _vm_hosts_by_target(regions: Sequence[Region]) -> dict[str, dict[str, Host]]:
    """Return the clients that replicate VMs, by the name of the target region and by their own name."""
    hosts: dict[str, dict[str, Host]] = {}
    for region in regions:
        for vms in region.vms or ():
            name = vm_host_name(region.environment, region.name, vms.select.namespace)
            hosts.setdefault(vms.to, {})[name] = Host(name=name, cidrs=region.network.dwcp_cidrs)
    return hosts


def _cluster_member(region: Region) -> ClusterRegion:
    return ClusterRegion(
        name=region.name,
        min_replicas=region.api.min_replicas,
        max_replicas=region.api.max_replicas,
        resources=region.api.resources,
        acp=region.dwcp.acp,
    )


def _federation_member(region: Region) -> FederatedRegion:
    return FederatedRegion(
        cluster=region.cluster, min_replicas=region.api.min_replicas, max_replicas=region.api.max_replicas
    )
