"""Generate the objects that keep a client from choosing the identity that an etcd member sees.

In a mesh, members trust the `X-Forwarded-Client-Cert` header that their sidecar sends.
The sidecar must therefore write that header on every request that it forwards.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.access import ports
from charts_py.contract.accessors import mappings, texts
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.resources.mesh.envoy_filter import http_settings
from charts_py.resources.objects import add_on

NAME: Final = f"{names.CONSENSUS}-client-identity"

BUILT_IN_CLIENTS: Final = frozenset(
    {
        names.mesh_client(names.NAMESPACE, names.API),
        names.mesh_client(names.NAMESPACE, names.CONSENSUS),
        names.mesh_client(names.SYSTEM_NAMESPACE, names.OPERATOR),
    }
)
"""The ServiceAccounts that need no entry in `consensus.rights`."""

_REPLACE_HEADER: Final = {
    "forward_client_cert_details": "SANITIZE_SET",
    "set_current_client_cert_details": {"uri": True},
}
"""Istio's `proxyHeaders` can make sidecars forward the client's header unchanged. These settings override it,
whether it is set for the mesh or in a pod annotation.
"""


def manifests() -> list[Manifest]:
    members = labels.selector(names.CONSENSUS)
    return [
        http_settings(_REPLACE_HEADER, NAME, names.NAMESPACE, members, "SIDECAR_INBOUND"),
        _deny_tunnels(),
    ]


def is_trusted_by(members: Manifest | None) -> bool:
    """Return whether the pods of the consensus StatefulSet identify their clients by the header."""
    containers = mappings(members, "spec", "template", "spec", "containers")
    return any(commands.MESH_RIGHTS_OPTION in texts(container, "args") for container in containers)


def _deny_tunnels() -> Manifest:
    """Return a policy that denies the connections whose bytes the sidecar would forward without parsing.

    One kind is a protocol upgrade. The other is a connection that the sidecar treats as TCP, because a
    Service declares the port so, or because the pod is not yet in a Service. On such a connection, Istio
    drops the HTTP conditions of a DENY rule, so this rule denies the whole port.
    """
    rule = {
        "to": [{"operation": {"ports": [str(ports.CONSENSUS_HTTP.number)]}}],
        "when": [{"key": "request.headers[upgrade]", "values": ["*"]}],
    }
    spec = {"selector": labels.match_labels(names.CONSENSUS), "action": "DENY", "rules": [rule]}
    return add_on(
        "security.istio.io/v1",
        "AuthorizationPolicy",
        NAME,
        component="mesh",
        namespace=names.NAMESPACE,
        spec=spec,
    )
