"""The mutual TLS certificates of a region: their DNS names, lifetimes and Secrets.

The generator turns these definitions into cert-manager Certificates. In a region without cert-manager, the
operator issues the certificates from the same definitions.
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
"""Lifetime of every certificate, whether cert-manager or the operator issues it."""

RENEW_BEFORE: Final = timedelta(days=30)

REDIS_SERVICES: Final = tuple(f"{names.REDIS}-{role}" for role in ("leader", "follower", "master"))
"""The Services that the Redis certificate covers. No other certificate covers them."""

OPERATOR: Final = "operator"
"""The `owner` of the Secrets that the NovaCron operator creates at run time."""


@dataclass(frozen=True, kw_only=True)
class CertificateRequest:
    """A certificate to issue for a workload, which uses it both as a server and as a client.

    It has no common name, because a common name is limited to 64 characters and TLS ignores it when DNS names
    are present.
    """

    app: str
    secret: str
    dns_names: tuple[str, ...]
    namespace: str = names.NAMESPACE
    """Namespace of the workload and of the Secret."""
    required: bool = True
    """Whether the pods wait for the Secret before they start."""


def service_dns_names(service: str, namespace: str) -> tuple[str, ...]:
    """Return every DNS name by which pods in the cluster can address a Service."""
    return (
        service,
        f"{service}.{namespace}",
        f"{service}.{namespace}.svc",
        f"{service}.{namespace}.svc.{CLUSTER_DOMAIN}",
    )


Role = Literal["api", "consensus", "dwcp", "host"]
"""The role that a platform certificate grants. `host` is a hypervisor host that replicates its VMs."""

_ROLE_NAME: Final = re.compile(
    rf"([^.]+)\.([^.]+)\.({'|'.join(get_args(Role))})\.{re.escape(names.API_GROUP)}"
)


@dataclass(frozen=True)
class Identity:
    """The environment, region and role that a platform certificate states in one of its DNS names."""

    environment: str
    region: str
    role: Role

    @property
    def name(self) -> str:
        """The DNS name that encodes this identity.

        It includes the environment and the region, so one CA can sign for all regions without confusing them.
        Certificates of user applications have no such name.
        """
        return f"{self.region}.{self.environment}.{self.role}.{names.API_GROUP}"


def parse_identities(dns_names: Iterable[str]) -> frozenset[Identity]:
    """Return the platform identities among a certificate's DNS names.

    The result is empty for user applications, for Redis, and for certificates that were issued before
    identity names existed. Agent certificates have always had one.
    """
    name_matches = filter(None, map(_ROLE_NAME.fullmatch, dns_names))
    return frozenset(Identity(match[2], match[1], cast(Role, match[3])) for match in name_matches)


_RESERVED_SERVICES: Final = (
    *(names.API, names.CONSENSUS_CLIENT, names.CONSENSUS_HEADLESS, names.DWCP, names.DWCP_GATEWAY),
    *REDIS_SERVICES,
    *(f"{service}-headless" for service in REDIS_SERVICES),
)
_IN_NAMESPACE: Final = f".{names.NAMESPACE}(.svc(.{CLUSTER_DOMAIN})?)?"

RESERVED_NAME: Final = re.compile(
    (
        f"(.({'|'.join(get_args(Role))}).{names.API_GROUP}"
        f"|(^|.)({'|'.join(_RESERVED_SERVICES)})({_IN_NAMESPACE})?"
        f"|^[*]{_IN_NAMESPACE})$"
    ).replace(".", "[.]")
)
"""Finds a DNS name that could pass for a component of the platform. CEL can use the same pattern."""


def is_reserved(name: str) -> bool:
    return RESERVED_NAME.search(name) is not None


def agent_name(environment: str, region: str) -> str:
    """Return the DNS name that identifies a region's agents to other regions, whatever address they dial."""
    return Identity(environment, region, "dwcp").name


def vm_host_name(environment: str, region: str, namespace: str) -> str:
    """Return the host name under which a namespace's KubeVirt VMs are replicated to another region."""
    return f"{namespace}.{Identity(environment, region, 'host').name}"


def vm_sender_certificate(region: Region, namespace: str) -> CertificateRequest:
    """Return the certificate of the pods that replicate a namespace's KubeVirt VMs.

    Its Secret is in the namespace of the VMs, where others may be able to read it. The certificate is
    therefore valid only for replicating those VMs.
    """
    sender_name = vm_host_name(region.environment, region.name, namespace)
    role_name = Identity(region.environment, region.name, "host").name
    return CertificateRequest(
        app=names.VMS,
        secret=names.tls_secret(names.VMS),
        dns_names=(sender_name, role_name),
        namespace=namespace,
    )


def region_certificates(region: Region) -> tuple[CertificateRequest, ...]:
    """Return the certificates of the region's own workloads."""
    services = [names.CONSENSUS_CLIENT, names.CONSENSUS_HEADLESS]
    consensus = _service_certificate(names.CONSENSUS, services, [names.CONSENSUS_HEADLESS])
    certificates = [_with_identity(region, "consensus", consensus)]
    if not region.service_mesh.enabled:
        # The consensus members identify the API by these names. In a mesh, the sidecars present their own
        # certificates.
        api = replace(_service_certificate(names.API, [names.API]), required=False)
        certificates.append(_with_identity(region, "api", api))
    if region.redis is not None:
        # Redis redirects clients to individual pods by name, so the certificate must cover the pod names.
        headless = [f"{service}-headless" for service in REDIS_SERVICES[:2]]
        certificates.append(_service_certificate(names.REDIS, REDIS_SERVICES, headless))
    if region.dwcp.enabled:
        host = (region.network.dwcp_endpoint or "").rpartition(":")[0]
        is_ipv4 = host.replace(".", "").isdigit()
        external_names = [host] if host and not is_ipv4 else []
        dwcp = _service_certificate(names.DWCP, [names.DWCP, names.DWCP_GATEWAY])
        dwcp = replace(dwcp, dns_names=(*dwcp.dns_names, *external_names))
        certificates.append(_with_identity(region, "dwcp", dwcp))
    return tuple(certificates)


def host_certificates(region: Region) -> tuple[CertificateRequest, ...]:
    """Return the certificates of the hypervisor hosts that replicate VMs to the region.

    An administrator installs a host's first certificate. The host gets its renewals from the replica store.
    """
    role_name = Identity(region.environment, region.name, "host").name
    return tuple(
        CertificateRequest(
            app=names.DWCP_STORE, secret=names.host_secret(host.name), dns_names=(host.name, role_name)
        )
        for host in region.store.hosts
    )


def _with_identity(region: Region, role: Role, request: CertificateRequest) -> CertificateRequest:
    """Return `request` with the identity name of `role` as its first DNS name."""
    identity_name = Identity(region.environment, region.name, role).name
    return replace(request, dns_names=(identity_name, *request.dns_names))


def _service_certificate(
    app: str, services: Sequence[str], headless: Sequence[str] = ()
) -> CertificateRequest:
    """Return a certificate for `services`, and for the individual pods of the `headless` Services."""
    pod_names = [f"*.{name}" for service in headless for name in service_dns_names(service, names.NAMESPACE)]
    service_names = [name for service in services for name in service_dns_names(service, names.NAMESPACE)]
    dns_names = (*service_names, *pod_names, *(["localhost"] if headless else []))
    return CertificateRequest(app=app, secret=names.tls_secret(app), dns_names=dns_names)


def workload_certificate(region: Region, app: str) -> CertificateRequest:
    """Return the certificate of one workload. Raise StopIteration if it has none."""
    return next(request for request in region_certificates(region) if request.app == app)


def operator_issued_secrets(region: Region) -> tuple[ExternalObject, ...]:
    """Return the Secrets that the manifests refer to and the operator creates: none with cert-manager."""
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
