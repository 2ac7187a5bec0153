"""Let the cluster protect the hosts of `expose` and of the API, as the rule `host-taken` does in synth.

The policy reads the hosts from their live Gateways, so it covers a host for exactly as long as it is served.
It admits wildcards, because Envoy prefers the owner's exact name.

Only synth refuses what takes several objects, such as two TLS servers for one host, which would stop port 443
for all hosts.
"""

from __future__ import annotations

import json
from typing import Final

from charts_py.contract import names
from charts_py.contract.exposure import ISTIO_GROUP, SHARED_PORTS
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.admission import forbid_unless, match_writes, select_namespaces, validating_policy
from charts_py.resources.mesh.exposures import COMPONENT
from charts_py.resources.mesh.ingress import gateway_labels
from charts_py.resources.network.dns import api_hosts
from charts_py.resources.patch import patched

NAME: Final = names.PUBLIC_HOSTS_POLICY
API_BINDING: Final = f"{NAME}-api"
HOST_MESSAGE: Final = (
    "a host of this object belongs to NovaCron's API or to a call of expose; use another host, or share an "
    "exposed one by calling app.core.mesh.expose with a path of your own"
)
PORT_MESSAGE: Final = (
    "this Gateway would take port 80 or 443 from the ingress gateway's other hosts; use HTTP on port 80 and "
    "HTTPS or TLS on port 443, without bind, or select gateway pods of your own by the label istio"
)
_API_VERSION: Final = f"{ISTIO_GROUP}/v1"
_SPEC: Final = "dyn(object).?spec"
_SERVERS: Final = f"{_SPEC}.?servers.orValue([])"


def manifests(region: Region) -> list[Manifest]:
    """Return the policy, and a binding for each namespace that can have Gateways of NovaCron."""
    owners = {}
    if region.dns is not None and region.dns.issuer is not None:  # `expose` needs the issuer.
        owners[NAME] = _gateways(names.ISTIO_NAMESPACE, COMPONENT)
    if api_hosts(region):
        owners[API_BINDING] = _gateways(names.NAMESPACE, "mesh")
    if not owners:
        return []

    # The policy has this selector, because it ignores its binding until the API server knows Istio's CRD.
    of_teams = select_namespaces("NotIn", [names.ISTIO_NAMESPACE, names.NAMESPACE])
    policy, binding = validating_policy(
        NAME,
        component="mesh",
        namespaces=(),
        requests={**match_writes(_API_VERSION, "gateways", "virtualservices"), **of_teams},
        # An object that is older than the host must be able to lose its finalizers.
        conditions={"changes-the-spec": "oldObject == null || object.?spec != oldObject.?spec"},
        param_kind={"apiVersion": _API_VERSION, "kind": "Gateway"},
        validations=[
            forbid_unless(f"!({_serves_host()})", HOST_MESSAGE),
            forbid_unless(f"!({_routes_host()})", HOST_MESSAGE),
            forbid_unless(f"!({_takes_port(region)})", PORT_MESSAGE),
        ],
    )
    changes = [{"metadata": {"name": name}, "spec": {"paramRef": each}} for name, each in owners.items()]
    return [policy, *(patched(binding, change) for change in changes)]


def _gateways(namespace: str, component: str) -> Manifest:
    selector = {"matchLabels": {"app.kubernetes.io/component": component}}
    return {"namespace": namespace, "selector": selector, "parameterNotFoundAction": "Allow"}


def _names_host(entries: str) -> str:
    """An entry is `HOST` or `NAMESPACE/HOST`, and those of NovaCron's Gateways are `./HOST`."""
    own_form = "'./' + entry.substring(entry.indexOf('/') + 1).lowerAscii()"
    return f"{entries}.orValue([]).exists(entry, params.spec.servers.exists(own, {own_form} in own.hosts))"


def _serves_host() -> str:
    return f"{_SERVERS}.exists(server, {_names_host('server.?hosts')})"


def _routes_host() -> str:
    """Behind any passthrough server, a repeated SNI name makes Envoy reject the whole listener."""
    has_gateway = f"{_SPEC}.?gateways.orValue([]).exists(name, name != 'mesh')"
    matches = f"route.?match.orValue([]).exists(condition, {_names_host('condition.?sniHosts')})"
    by_sni = f"{_SPEC}.?tls.orValue([]).exists(route, {matches})"
    return f"{has_gateway} && ({_names_host(f'{_SPEC}.?hosts')} || {by_sni})"


def _takes_port(region: Region) -> str:
    """This is `exposure.may_select` and `exposure.SHARED_PORTS` in CEL."""
    pods = json.dumps(gateway_labels(region))
    own_value = f"{_SPEC}.?selector[?key].orValue({pods}[key])"
    conflicts = " || ".join(
        f"server.?port.?number.orValue(0) == {port} && (server.?bind.orValue('') != '' || "
        f"!(server.port.?protocol.orValue('').upperAscii() in {json.dumps(protocols)}))"
        for port, protocols in SHARED_PORTS.items()
    )
    return f"{_SERVERS}.exists(server, {conflicts}) && {pods}.all(key, {own_value} == {pods}[key])"
