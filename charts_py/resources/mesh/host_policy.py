"""Let the cluster refuse a team's Gateway for a host of `expose`, as the rule `host-taken` does in synth.

The policy reads the hosts from their live Gateways, so it covers a host for exactly as long as it is served.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from charts_py.contract.exposure import ISTIO_GROUP
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.admission import forbid_unless, match_writes, select_namespaces, validating_policy
from charts_py.resources.mesh.exposures import COMPONENT

NAME: Final = "novacron-public-hosts"
MESSAGE: Final = (
    "a host of this Gateway belongs to a call of expose; use another host, or share it by calling "
    "app.core.mesh.expose with a path of your own"
)
_API_VERSION: Final = f"{ISTIO_GROUP}/v1"


def manifests(region: Region) -> list[Manifest]:
    if region.dns is None or region.dns.issuer is None:
        return []  # `expose` needs the issuer.

    # The policy has this selector, because it ignores its binding until the API server knows Istio's CRD.
    of_teams = select_namespaces("NotIn", [names.ISTIO_NAMESPACE, names.NAMESPACE])
    # An entry is `HOST` or `NAMESPACE/HOST`, and those of `expose` are `./HOST`.
    is_taken = (
        "object.?spec.?servers.orValue([]).exists(server, server.?hosts.orValue([]).exists(entry, "
        "'./' + entry.substring(entry.indexOf('/') + 1).lowerAscii() in params.spec.servers[0].hosts))"
    )
    return validating_policy(
        NAME,
        component="mesh",
        namespaces=(),
        requests={**match_writes(_API_VERSION, "gateways"), **of_teams},
        # A Gateway that is older than the host must be able to lose its finalizers.
        conditions={"changes-the-spec": "oldObject == null || object.?spec != oldObject.?spec"},
        param_kind={"apiVersion": _API_VERSION, "kind": "Gateway"},
        param_ref={
            "namespace": names.ISTIO_NAMESPACE,
            "selector": {"matchLabels": {"app.kubernetes.io/component": COMPONENT}},
            "parameterNotFoundAction": "Allow",
        },
        validations=[forbid_unless(f"!{is_taken}", MESSAGE)],
    )
