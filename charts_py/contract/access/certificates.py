"""The certificates by which members and agents know each other: whose, for which names, in which Secret.

cert-manager's Certificates are made from this, and the operator issues from the same where cert-manager is
not used.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import Final, Literal, cast, get_args

from charts_py.contract import names
from charts_py.contract.external import ExternalObject
from charts_py.contract.region import Region

CLUSTER_DOMAIN: Final = "cluster.local"

LIFETIME: Final = timedelta(days=90)
"""Of each certificate, whoever signs it."""

RENEW_BEFORE: Final = timedelta(days=30)
"""How long before its end a certificate is renewed."""

REDIS_SERVICES: Final = tuple(f"{names.REDIS}-{role}" for role in ("leader", "follower", "master"))
"""Its certificate is for these, and no other is."""

OPERATOR: Final = "operator"
"""Owner of the Secrets that our own operator makes once it runs."""


@dataclass(frozen=True, kw_only=True)
class CertificateRequest:
    """One certificate, for a workload that is both server and client.

    It has no common name: that may have 64 characters at most, and TLS ignores it where there are DNS names.
    """

    app: str
    secret: str
    dns_names: tuple[str, ...]
    namespace: str = names.NAMESPACE
    """Where the workload and the Secret are."""
    required: bool = True
    """Whether pods wait for the Secret."""


def service_dns_names(service: str, namespace: str) -> tuple[str, ...]:
    """How pods of the cluster may spell a Service."""
    return (
        service,
        f"{service}.{namespace}",
        f"{service}.{namespace}.svc",
        f"{service}.{namespace}.svc.{CLUSTER_DOMAIN}",
    )


Role = Literal["api", "consensus", "dwcp", "host"]
"""What a certificate of the platform is for. `host`: a host that brings copies of its machines."""

_ROLE_NAME: Final = re.compile(
    rf"([^.]+)\.([^.]+)\.({'|'.join(get_args(Role))})\.{re.escape(names.API_GROUP)}"
)


@dataclass(frozen=True)
class Identity:
    """Whose certificate it is, by one of the names in it."""

    environment: str
    region: str
    role: Role

    @property
    def name(self) -> str:
        """With the environment and the region in it, one authority may sign for all of them without mixing
        them. Programs of users have no such name."""
        return f"{self.region}.{self.environment}.{self.role}.{names.API_GROUP}"


def parse_identities(dns_names: Iterable[str]) -> frozenset[Identity]:
    """What of the platform has a certificate with these names. None for a program of users, for Redis, and
    for what got its certificate before there were such names; agents always had theirs."""
    name_matches = filter(None, map(_ROLE_NAME.fullmatch, dns_names))
    return frozenset(Identity(match[2], match[1], cast(Role, match[3])) for match in name_matches)


def is_reserved(name: str) -> bool:
    """Whether a certificate with this DNS name could pass for a component of the platform."""
    if name.endswith(tuple(f".{role}.{names.API_GROUP}" for role in get_args(Role))):
        return True
    services = (
        *(names.API, names.CONSENSUS_CLIENT, names.CONSENSUS_HEADLESS, names.DWCP, names.DWCP_GATEWAY),
        *REDIS_SERVICES,
        *(f"{service}-headless" for service in REDIS_SERVICES),
    )
    spellings = (each for service in services for each in service_dns_names(service, names.NAMESPACE))
    return any(f".{name}".endswith(f".{spelling}") for spelling in spellings)


def agent_name(environment: str, region: str) -> str:
    """The name by which agents of other regions recognise a region's agents, whatever address they dial."""
    return Identity(environment, region, "dwcp").name


def vm_host_name(environment: str, region: str, namespace: str) -> str:
    """The name by which the copies of a namespace's machines come to another region."""
    return f"{namespace}.{Identity(environment, region, 'host').name}"


def vm_sender_certificate(region: Region, namespace: str) -> CertificateRequest:
    """That of the pods that send copies of a namespace's machines. It lies beside those, where others may
    read it: so it is good for their copies, and nothing else."""
    sender_name = vm_host_name(region.environment, region.name, namespace)
    role_name = Identity(region.environment, region.name, "host").name
    return CertificateRequest(
        app=names.VMS,
        secret=names.tls_secret(names.VMS),
        dns_names=(sender_name, role_name),
        namespace=namespace,
    )


def region_certificates(region: Region) -> tuple[CertificateRequest, ...]:
    services = [names.CONSENSUS_CLIENT, names.CONSENSUS_HEADLESS]
    certificates = [
        _with_identity(
            region, "consensus", _service_certificate(names.CONSENSUS, services, [names.CONSENSUS_HEADLESS])
        )
    ]
    if not region.service_mesh.enabled:
        # Consensus knows it by these names. In a mesh the sidecars show theirs.
        certificates.append(
            replace(
                _with_identity(region, "api", _service_certificate(names.API, [names.API])), required=False
            )
        )
    if region.redis is not None:
        # It tells its clients the names of its pods, and they go on there.
        headless = [f"{service}-headless" for service in REDIS_SERVICES[:2]]
        certificates.append(_service_certificate(names.REDIS, REDIS_SERVICES, headless))
    if region.dwcp.enabled:
        endpoint = region.network.dwcp_endpoint
        external_names = [endpoint.rpartition(":")[0]] if endpoint and not _is_ipv4_endpoint(endpoint) else []
        dwcp = _with_identity(
            region, "dwcp", _service_certificate(names.DWCP, [names.DWCP, names.DWCP_GATEWAY])
        )
        certificates.append(replace(dwcp, dns_names=(*dwcp.dns_names, *external_names)))
    return tuple(certificates)


def host_certificates(region: Region) -> tuple[CertificateRequest, ...]:
    """Those of the hosts that bring copies of their machines. People take the first one there, and the store
    gives the host each further one."""
    role_name = Identity(region.environment, region.name, "host").name
    return tuple(
        CertificateRequest(
            app=names.DWCP_STORE, secret=names.host_secret(host.name), dns_names=(host.name, role_name)
        )
        for host in region.store.hosts
    )


def _with_identity(region: Region, role: Role, request: CertificateRequest) -> CertificateRequest:
    """The same for a certificate that says whose it is."""
    identity_name = Identity(region.environment, region.name, role).name
    return replace(request, dns_names=(identity_name, *request.dns_names))


def _service_certificate(
    app: str, services: Sequence[str], headless: Sequence[str] = ()
) -> CertificateRequest:
    """headless: Services whose pods are called by their own names."""
    pod_names = [f"*.{name}" for service in headless for name in service_dns_names(service, names.NAMESPACE)]
    service_names = [name for service in services for name in service_dns_names(service, names.NAMESPACE)]
    dns_names = (*service_names, *pod_names, *(["localhost"] if headless else []))
    return CertificateRequest(app=app, secret=names.tls_secret(app), dns_names=dns_names)


def workload_certificate(region: Region, app: str) -> CertificateRequest:
    """The request of one workload; StopIteration for a workload without a certificate."""
    return next(request for request in region_certificates(region) if request.app == app)


def operator_issued_secrets(region: Region) -> tuple[ExternalObject, ...]:
    """The Secrets that the tree refers to and that the operator makes: none with cert-manager."""
    if region.security.certificates == "cert-manager":
        return ()
    secrets = {
        (request.secret, request.namespace): request.required for request in region_certificates(region)
    }
    if region.dwcp.enabled:
        secrets[names.DWCP_HOSTS, names.NAMESPACE] = False
    return tuple(
        ExternalObject.create("Secret", secret, OPERATOR, namespace=namespace, needed=required)
        for (secret, namespace), required in secrets.items()
    )


def _is_ipv4_endpoint(endpoint: str) -> bool:
    return endpoint.rpartition(":")[0].replace(".", "").isdigit()
