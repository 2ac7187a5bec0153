"""Report a host of `expose` that several clusters publish. Unlike most rules, this needs the whole fleet."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from charts_py.contract.exposure import exposed_host
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.resources.mesh.ingress import is_gateway
from charts_py.resources.network import dns
from charts_py.validation.checks.rule import Rule, RuleSeverity
from charts_py.validation.checks.rules.public_hosts import gateway_hosts

RULE: Final = Rule(
    "host-published-twice",
    RuleSeverity.ERROR,
    "Only one region of the fleet publishes the DNS record for a host of `expose`.",
)


class Publishers:
    """The Gateways from which external-dns creates records. It leaves a record to the first cluster."""

    def __init__(self, regions: Sequence[Region], objects: Mapping[str, Sequence[Manifest]]) -> None:
        """`objects` are by `Region.path`."""
        self._gateways: list[tuple[str, Manifest]] = []
        self._regions_by_host: dict[str, list[tuple[str, bool]]] = {}
        for region in regions:
            if region.dns is None:
                continue
            if region.dns.shared is not None:
                self._regions_by_host.setdefault(region.dns.shared.host, []).append((region.path, False))
            for manifest in objects[region.path]:
                if _is_published_gateway(manifest):
                    self._gateways.append((region.path, manifest))
                    entry = region.path, dns.has_routing_policy(manifest)
                    for host in gateway_hosts(manifest):
                        self._regions_by_host.setdefault(host, []).append(entry)

    def rivals(self, region: str, gateway: Manifest) -> list[str]:
        """Return the other regions that compete for the record of a Gateway of `expose`."""
        host = exposed_host(gateway) if _is_published_gateway(gateway) else None
        rivals = set()
        for other, has_policy in self._regions_by_host.get(host or "", ()):
            # With a routing policy, each region has its own record.
            if other != region and not (has_policy and dns.has_routing_policy(gateway)):
                rivals.add(other)
        return sorted(rivals)

    def findings(self) -> Iterator[Finding]:
        for region, gateway in self._gateways:
            if rivals := self.rivals(region, gateway):
                # Every region gets the same message, so the output has one error.
                everywhere = sorted([region, *rivals])
                problem = (
                    f"{', '.join(everywhere)} all publish {exposed_host(gateway)}, so the first region to "
                    "sync would get all of its clients"
                )
                fix = (
                    "give each environment or region its own host, or choose the region that clients reach: "
                    f'expose(..., publish=region.path == "{everywhere[0]}")'
                )
                yield Finding(RULE.id, problem, fix, cluster=region, object=ObjectId.of(gateway))


def _is_published_gateway(manifest: Manifest) -> bool:
    return (
        manifest["kind"] == "Gateway" and is_gateway(ObjectId.of(manifest)) and not dns.is_ignored(manifest)
    )
