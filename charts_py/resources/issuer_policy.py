"""Keep teams from getting NovaCron's identities from the ClusterIssuer that every namespace can use.

A member's certificate gives access to every etcd key, and an agent's to the other regions' replica stores.
"""

from __future__ import annotations

import json
from typing import Final

from charts_py.contract import names
from charts_py.contract.access.certificates import RESERVED_NAME, Identity
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy
from charts_py.resources.certificates import ISSUER_GROUP

NAME_MESSAGE: Final = "a DNS name of this Certificate identifies a component of NovaCron; use another name"
CA_MESSAGE: Final = "a CA below NovaCron's issuer could sign NovaCron's identities; use another issuer"
REQUEST_MESSAGE: Final = (
    "NovaCron's issuer takes requests only from cert-manager; create a Certificate instead"
)

_IS_CERTIFICATE: Final = "request.resource.resource == 'certificates'"
_SPEC: Final = "dyn(object).spec"


def manifests(region: Region) -> list[Manifest]:
    issuer = region.security.issuer
    if region.security.certificates != "cert-manager" or issuer is None or issuer.kind != "ClusterIssuer":
        return []

    reference = f"{_SPEC}.issuerRef"
    uses_issuer = (
        f"{reference}.name == '{issuer.name}' && {reference}.?kind.orValue('') == 'ClusterIssuer' "
        f"&& {reference}.?group.orValue('') in ['', '{ISSUER_GROUP}']"
    )
    is_reserved = f"variables.names.exists(name, name.lowerAscii().matches('{RESERVED_NAME.pattern}'))"
    host_role = Identity(region.environment, region.name, "host").name
    vm_namespaces = sorted({each.select.namespace for each in region.vms or ()})
    is_vm_sender = (
        f"request.namespace in {json.dumps(vm_namespaces)} "
        f"&& variables.names == [request.namespace + '.{host_role}', '{host_role}']"
    )
    # CEL cannot read the names in a request. cert-manager's own account can create one in every namespace.
    may_request_for_novacron = (
        f"authorizer.group('{ISSUER_GROUP}').resource('certificaterequests')"
        f".namespace('{names.NAMESPACE}').check('create').allowed()"
    )
    return validating_policy(
        names.ISSUER_POLICY,
        component="security",
        requests=match_writes(f"{ISSUER_GROUP}/v1", "certificates", "certificaterequests"),
        # istio-csr may create requests only in Istio's namespace.
        exempt_namespaces=(names.NAMESPACE, names.ISTIO_NAMESPACE),
        conditions={
            "uses-the-issuer": uses_issuer,
            # An object that is older than this policy must be able to lose its finalizers.
            "is-not-deleted": "!has(object.metadata.deletionTimestamp)",
        },
        variables={"names": f"{_SPEC}.?dnsNames.orValue([])"},
        validations=[
            forbid_unless(f"!{is_reserved} || ({is_vm_sender})", NAME_MESSAGE),
            forbid_unless(f"!{_SPEC}.?isCA.orValue(false)", CA_MESSAGE),
            forbid_unless(f"{_IS_CERTIFICATE} || {may_request_for_novacron}", REQUEST_MESSAGE),
        ],
    )
