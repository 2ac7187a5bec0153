"""Report values that identify one region, but that a copied region or fleet file has kept."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from charts_py.contract.accessors import text
from charts_py.contract.finding import Cause, Finding
from charts_py.contract.region import Region
from charts_py.fleet.check import FleetSource
from charts_py.fleet.merge import setting_path
from charts_py.fleet.problem import format_path
from charts_py.inputs.positions import KeyPath


@dataclass(frozen=True, kw_only=True)
class _Claim:
    """A region's use of something that must be unique in the fleet."""

    subject: str
    """Such as `the host name api.example.com`. Claims with the same subject conflict."""
    setting: KeyPath
    advice: str
    """The consequence of a conflict, and its fix."""
    shared_in: str | None = None
    """The environment whose regions may all make this claim."""
    breaks_failover: bool = False
    """Whether a conflict within one environment certainly breaks its DNS failover."""


@dataclass(frozen=True)
class _Use:
    file: FleetSource
    region: Region
    claim: _Claim

    @property
    def path(self) -> KeyPath:
        return setting_path(self.file.root, self.region.position, self.claim.setting)


def copied_value_errors(file: FleetSource) -> Iterator[Finding]:
    """Yield the conflicts with which the regions of one environment cannot work."""
    return (_conflict(first, use) for first, use in _conflicts([file]) if use.claim.breaks_failover)


def copied_value_warnings(sources: Iterable[FleetSource]) -> Iterator[Finding]:
    return (_conflict(first, use) for first, use in _conflicts(sources))


def _conflicts(sources: Iterable[FleetSource]) -> Iterator[tuple[_Use, _Use]]:
    """Yield the first use and the repeat for each setting whose value is in use in any of the files."""
    first_uses: dict[str, _Use] = {}
    for file in sources:
        reported: set[KeyPath] = set()
        for use in _uses(file):
            first = first_uses.setdefault(use.claim.subject, use)
            is_shared = use.claim.shared_in is not None and use.claim.shared_in == first.claim.shared_in
            if use is first or is_shared or use.path in reported:
                continue
            reported.add(use.path)
            yield first, use


def _conflict(first: _Use, second: _Use) -> Finding:
    # Either of the two can be the copy, so the message has both lines.
    mark = first.file.root.mark_of(first.path)
    other = Cause(file=mark.file or first.file.source.file, line=mark.line)
    message = (
        f"{second.region.path} uses {second.claim.subject}, which is also "
        f"{format_path(first.claim.setting)} of {first.region.path}. {second.claim.advice}"
    )
    return replace(second.file.problem(second.path, message), related=other)


def _uses(file: FleetSource) -> Iterator[_Use]:
    for region in file.environment.regions:
        for claim in (*_shared_name_claims(region), *_address_claims(region), *_dns_owner_claims(region)):
            yield _Use(file, region, claim)


def _address_claims(region: Region) -> Iterator[_Claim]:
    if region.api.host is not None:
        yield _Claim(
            subject=f"the host name {region.api.host}",
            setting=("api", "host"),
            advice="Clients and health checks cannot address this region. Give each region its own "
            "api.host, and put a name for several regions only in dns.shared.host",
        )

    endpoint = region.network.dwcp_endpoint
    if endpoint is None or not region.dwcp.enabled:
        return
    setting = ("network", "dwcpEndpoint")
    advice = "Senders can reach the wrong load balancer. Give each dwcpEndpoint its own host name"
    yield _Claim(subject=f"the endpoint {endpoint}", setting=setting, advice=advice)
    if region.dns is not None:  # A DNS record has no port, whereas the user's own proxy can route by port.
        yield _Claim(subject=f"the host name {endpoint.rpartition(':')[0]}", setting=setting, advice=advice)


def _shared_name_claims(region: Region) -> Iterator[_Claim]:
    if region.dns is None or region.dns.shared is None:
        return
    shared = region.dns.shared
    yield _Claim(
        subject=f"the host name {shared.host}",
        setting=("dns", "shared", "host"),
        advice="Clients can reach the wrong API. Choose a shared name that only this environment uses, "
        "and only in dns.shared.host",
        shared_in=region.environment,
    )

    if region.dns.provider != "route53":
        return
    yield _Claim(
        subject=f"the health check {shared.health_check}",
        setting=("dns", "shared", "healthCheck"),
        advice="Route 53 cannot fail over between them. Create a health check for each region's api.host",
        breaks_failover=True,
    )
    if shared.by == "latency":
        yield _Claim(
            subject=f"the AWS region {shared.aws_region or region.name} for {shared.host}",
            setting=("dns", "shared", "awsRegion"),
            advice="Route 53 accepts only one latency record per name and AWS region. Set another "
            "awsRegion, or route by weight",
            breaks_failover=True,
        )


def _dns_owner_claims(region: Region) -> Iterator[_Claim]:
    if region.add_ons is None or not region.add_ons.external_dns.managed:
        return
    if owner := text(region.add_ons.external_dns.values, "external-dns", "txtOwnerId"):
        yield _Claim(
            subject=f"the owner ID {owner}",
            setting=("addOns", "externalDns", "values", "external-dns", "txtOwnerId"),
            advice="In a shared zone, each cluster deletes the other's DNS records. Keep txtOwnerId only "
            "in the region that created records with it",
        )
