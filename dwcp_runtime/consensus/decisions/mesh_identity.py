"""Read the client identity that the member's Istio sidecar verified. No I/O.

Any client can send an `X-Forwarded-Client-Cert` header, so the header counts only on a connection from the
sidecar. The generated `charts_py.resources.mesh.client_identity` objects make the sidecar replace that header
on every request. Without mutual TLS, the sidecar removes it.

The regional API also has the entries for `novacron-api`. An entry without `namespace` names a certificate,
and matches no ServiceAccount. A client from another trust domain, including an alias, or without mutual TLS
can use only `/livez`, `/ready`, `/health` and `/status`.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names

HEADER: Final = "X-Forwarded-Client-Cert"

SIDECAR_ADDRESSES: Final = frozenset({"127.0.0.6", "::6"})
"""Istio's inbound connections have these source addresses, which exist only inside the pod.

A port forward comes from 127.0.0.1, and a connection that bypasses the sidecar keeps the client's address.
Istio's agent also sends the kubelet's probes from here, with the sender's headers, but only to public paths.
"""

_NAME: Final = r"[a-z0-9.-]+"
_ELEMENT: Final = re.compile(
    rf"By=spiffe://(?P<own_domain>[\w.-]+)/ns/{_NAME}/sa/{_NAME}"
    r'(?:;Hash=[0-9a-f]+)?(?:;(?:Cert|Chain|Subject)="[^"]*")*'
    rf";URI=spiffe://(?P<domain>[\w.-]+)/ns/(?P<namespace>{_NAME})/sa/(?P<name>{_NAME})"
    r"(?:;DNS=[\w.*-]+)*",
    re.ASCII,
)
"""Exactly one element, as Envoy writes it. `By` is the sidecar's own identity, and `URI` is the client's.

By default, Istio appends its element to the client's header. Such a list does not match.
"""


class UnverifiedError(Exception):
    """The request has no identity that the member can trust. The message gives the reason."""


@dataclass(frozen=True, kw_only=True)
class ServiceAccount:
    namespace: str
    name: str

    def __str__(self) -> str:
        return names.mesh_client(self.namespace, self.name)


API: Final = ServiceAccount(namespace=names.NAMESPACE, name=names.API)
FULL_ACCESS: Final = frozenset(
    {
        ServiceAccount(namespace=names.NAMESPACE, name=names.CONSENSUS),
        ServiceAccount(namespace=names.SYSTEM_NAMESPACE, name=names.OPERATOR),
    }
)
"""Without a mesh, these workloads use the members' certificate."""


def verified_account(source: str | None, headers: Sequence[str]) -> ServiceAccount:
    """Return the client of a request. Raises UnverifiedError.

    Args:
        source: The source address of the connection.
        headers: The value of each `HEADER` in the request.
    """
    if source not in SIDECAR_ADDRESSES:
        raise UnverifiedError("the request did not pass through the member's sidecar")
    if not headers:
        raise UnverifiedError("the member's sidecar reported no mutual TLS identity")
    element = _ELEMENT.fullmatch(headers[0]) if len(headers) == 1 else None
    if element is None:
        raise UnverifiedError(f"the {HEADER} header is not a single identity from the member's sidecar")
    account = ServiceAccount(namespace=element["namespace"], name=element["name"])
    # The mesh's trust domain need not be cluster.local, which Istio's policies treat as an alias for it.
    if element["domain"] != element["own_domain"]:
        raise UnverifiedError(
            f"{account} is in the trust domain {element['domain']}, but the member is in "
            f"{element['own_domain']}"
        )
    return account
