"""Report a host of `expose` that is published twice. Unlike most rules, this needs the whole fleet."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from charts_py.contract import names
from charts_py.contract.exposure import exposed_host
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.resources.mesh.ingress import is_gateway
from charts_py.resources.network import dns
from charts_py.validation.checks.rule import Rule, RuleSeverity
from charts_py.validation.checks.rules.public_hosts import gateway_hosts, is_platform_gateway

RULE: Final = Rule(
    "host-published-twice",
    RuleSeverity.ERROR,
    "Only one object in one region of the fleet publishes the DNS record for a host of `expose`.",
)


_SERVERS: Final = "spec.servers"


class _Publisher(NamedTuple):
    region: str
    record: dns.Record
    hand_written: ObjectId | None
    """The object that has the record, unless NovaCron generates it."""


class Publishers:
    """The objects from which external-dns creates records. It leaves a record to the first cluster."""

    def __init__(self, regions: Sequence[Region], objects: Mapping[str, Sequence[Manifest]]) -> None:
        """`objects` are by `Region.path`."""
        self._gateways: list[tuple[str, Manifest]] = []
        self._by_host: dict[str, list[_Publisher]] = {}
        for region in regions:
            if region.dns is None:
                continue
            if region.dns.shared is not None:
                shared = dns.Record(region.dns.shared.host, _SERVERS, has_routing_policy=False)
                self._add(_Publisher(region.path, shared, None))
            for manifest in objects[region.path]:
                self._add_object(region.path, manifest)

    def _add_object(self, region: str, manifest: Manifest) -> None:
        records = list(dns.declared_records(manifest))
        if _is_published_gateway(manifest):
            self._gateways.append((region, manifest))
            has_policy = dns.has_routing_policy(manifest)
            records += (dns.Record(host, _SERVERS, has_policy) for host in gateway_hosts(manifest))
        for record in records:
            identity = ObjectId.of(manifest)
            is_generated = identity.namespace == names.NAMESPACE or is_platform_gateway(manifest)
            self._add(_Publisher(region, record, None if is_generated else identity))

    def _add(self, publisher: _Publisher) -> None:
        self._by_host.setdefault(publisher.record.host, []).append(publisher)

    def rivals(self, region: str, gateway: Manifest) -> list[_Publisher]:
        """Return the objects that compete for the record of a Gateway of `expose`."""
        host = exposed_host(gateway) if _is_published_gateway(gateway) else None
        rivals = []
        for other in self._by_host.get(host, ()) if host else ():
            if other.region == region:
                # `host-taken` reports the other Gateways of a cluster.
                competes = other.record.field != _SERVERS and other.hand_written is not None
            else:
                # With a routing policy, each region has its own record.
                competes = not (other.record.has_routing_policy and dns.has_routing_policy(gateway))
            if competes:
                rivals.append(other)
        return rivals

    def findings(self) -> Iterator[Finding]:
        for region, gateway in self._gateways:
            rivals = self.rivals(region, gateway)
            for other, record, identity in rivals:
                if identity is not None:
                    problem = f"it publishes {record.host}, which belongs to a call of expose in {region}"
                    fix = "use another host, or pass publish=False to that call"
                    yield Finding(RULE.id, problem, fix, cluster=other, object=identity, field=record.field)

            if others := {each.region for each in rivals if each.hand_written is None}:
                # Every region gets the same message, so the output has one error.
                everywhere = sorted({region, *others})
                problem = (
                    f"{', '.join(everywhere)} all publish {exposed_host(gateway)}, so the first region to "
                    "sync would get all of its clients"
                )
                fix = (
                    "give each environment or region its own host, or choose the region that clients reach: "
                    f'expose(..., publish=region.path == "{everywhere[0]}"), or '
                    "publish=region.is_postgresql_primary to follow a failover"
                )
                yield Finding(RULE.id, problem, fix, cluster=region, object=ObjectId.of(gateway))


def _is_published_gateway(manifest: Manifest) -> bool:
    return (
        manifest["kind"] == "Gateway" and is_gateway(ObjectId.of(manifest)) and not dns.is_ignored(manifest)
    )
