"""What the Secret with the certificates of all hosts gets next. Each is renewed as that of a workload is.

Hosts trust whom the region's agents trust. So the authority of the agents' certificate is always among them,
also while it is replaced.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Final

from charts_py.contract import names
from dwcp_runtime.operator.decisions.certificate_plan import (
    IssueCertificate,
    TlsSecret,
    UpdateCaBundle,
    Wait,
    next_step,
    parse_certificate,
)

CA_DISTRIBUTION_SECONDS: Final = 86400.0
"""How long hosts have to fetch a new authority until the agents show a certificate of it. They look once an
hour. One that is off for longer has to be let in anew."""


@dataclass(frozen=True, kw_only=True)
class HostCertificatePlan:
    steps: Mapping[str, IssueCertificate | UpdateCaBundle] = field(default_factory=dict)
    """By host."""
    stale_keys: tuple[str, ...] = ()
    """Keys of the Secret that belong to no host of the region."""
    until: float | None = None
    """When to look again, in seconds since 1970. None: when another Secret has changed."""


def plan_host_certificates(
    data: Mapping[str, bytes],
    dns_names_by_host: Mapping[str, Collection[str]],
    *,
    agent_secret: TlsSecret,
    ca: bytes,
    now: float,
) -> HostCertificatePlan:
    """data: what the Secret holds. wanted: the names in each host's certificate. agents: what theirs holds.
    authority: the region's, in PEM."""
    steps: dict[str, IssueCertificate | UpdateCaBundle] = {}
    check_times = []
    for host, dns_names in dns_names_by_host.items():
        certificate, key, trusted = (data.get(names.host_file(host, file)) for file in names.TLS_FILES)
        host_secret = replace(agent_secret, certificate=certificate, key=key or b"") if certificate else None
        step = next_step(host_secret, ca=ca, dns_names=dns_names, now=now, ca_trusted=True)
        if isinstance(step, IssueCertificate):
            steps[host] = replace(step, ca_bundle=agent_secret.ca_bundle)
        elif trusted != agent_secret.ca_bundle:
            steps[host] = UpdateCaBundle(
                ca_bundle=agent_secret.ca_bundle, reason="the CAs that the agents trust have changed"
            )
        elif isinstance(step, Wait):
            check_times.append(step.until)
    expected_keys = {names.host_file(host, file) for host in dns_names_by_host for file in names.TLS_FILES}
    return HostCertificatePlan(
        steps=steps,
        stale_keys=tuple(sorted(data.keys() - expected_keys)),
        until=min(check_times, default=None),
    )


def all_hosts_trust(ca: bytes, data: Mapping[str, bytes], hosts: Collection[str], now: float) -> bool:
    """Whether all hosts have had the time to fetch an authority. Then agents may show its certificates."""
    if not hosts:
        return True
    certificate, ca_pem = parse_certificate(ca), ca.strip()
    return (
        certificate is not None
        and now - certificate.not_valid_before_utc.timestamp() >= CA_DISTRIBUTION_SECONDS
        and all(ca_pem in data.get(names.host_file(host, "ca.crt"), b"") for host in hosts)
    )
