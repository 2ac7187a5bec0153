"""cert-manager Certificates for the workloads that bring their own mutual TLS."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import certificates
from charts_py.contract.access.certificates import CertificateRequest
from charts_py.contract.labels import NO_BACKUP
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Issuer
from charts_py.resources.objects import add_on, manifest

ISSUER_GROUP: Final = "cert-manager.io"

_PRIVATE_KEY: Final = {"algorithm": "ECDSA", "size": 256, "rotationPolicy": "Always"}


def for_requests(region: Region, *requests: CertificateRequest, component: str) -> list[Manifest]:
    """The Certificates for these requests; none where the operator issues.

    Every renewal has a new key. One certificate serves both sides of a connection, hence both usages.
    """
    issuer = region.security.issuer
    if region.security.certificates != "cert-manager" or issuer is None:
        return []
    return [_certificate(request, issuer, component) for request in requests]


def for_app(region: Region, app: str, *, component: str) -> list[Manifest]:
    """The same for that of `app`."""
    return for_requests(region, certificates.workload_certificate(region, app), component=component)


def for_gateway(secret: str, hosts: Sequence[str], issuer: Issuer, *, component: str) -> Manifest:
    """The Certificate of public hosts, which the mesh's gateway serves. How long it holds is the issuer's
    choice: public ones have their own. It comes with the gateway's own objects, because nothing else waits
    for it."""
    spec = {
        "secretName": secret,
        "privateKey": _PRIVATE_KEY,
        "usages": ["digital signature", "server auth"],
        "dnsNames": list(hosts),
        "issuerRef": _reference(issuer),
    }
    return add_on(
        "cert-manager.io/v1",
        "Certificate",
        secret,
        namespace=names.ISTIO_NAMESPACE,
        app=names.API,
        component=component,
        spec=spec,
    )


def _certificate(request: CertificateRequest, issuer: Issuer, component: str) -> Manifest:
    spec = {
        "secretName": request.secret,
        # cert-manager makes it anew, and a backup would show the key to whoever reads its bucket.
        "secretTemplate": {"labels": {NO_BACKUP: "true"}},
        "duration": _hours(certificates.LIFETIME),
        "renewBefore": _hours(certificates.RENEW_BEFORE),
        "privateKey": _PRIVATE_KEY,
        "usages": ["digital signature", "server auth", "client auth"],
        "dnsNames": list(request.dns_names),
        "issuerRef": _reference(issuer),
    }
    return manifest(
        "cert-manager.io/v1",
        "Certificate",
        request.secret,
        namespace=request.namespace,
        app=request.app,
        component=component,
        spec=spec,
    )


def _reference(issuer: Issuer) -> dict[str, str]:
    return {"group": ISSUER_GROUP, "kind": issuer.kind, "name": issuer.name}


def _hours(duration: timedelta) -> str:
    """In the spelling that cert-manager stores."""
    return f"{duration // timedelta(hours=1)}h0m0s"
