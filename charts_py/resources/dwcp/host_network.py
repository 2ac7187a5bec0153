"""Support host network mode, in which agents use their node's network instead of the pod network.

Pod Security applies one level to a whole namespace, and both `restricted` and `baseline` forbid the host
network. The agents cannot move to their own namespace, because their names are a compatibility guarantee. In
this mode the namespace therefore enforces no level. Instead, an admission policy applies the rules of
`restricted` to every pod, except that pods with the agents' ServiceAccount may use the host network. The warn
and audit levels stay at `restricted`.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources import pods
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy

EXPLANATION: Final = (
    "dwcp.networking.hostNetwork is enabled. The agents share their node's network, so NetworkPolicies do "
    "not apply to them and every process on the node can reach their ports. The ValidatingAdmissionPolicy "
    f"{names.HOST_NETWORK_POLICY} enforces pod security in this namespace instead of a Pod Security level."
)

_CONTAINERS: Final = "(object.spec.containers + object.spec.?initContainers.orValue([]))"
_EPHEMERAL: Final = "object.spec.?ephemeralContainers.orValue([])"
_VOLUME_TYPES: Final = (
    "configMap",
    "csi",
    "downwardAPI",
    "emptyDir",
    "ephemeral",
    "persistentVolumeClaim",
    "projected",
    "secret",
)
"""The volume types that `restricted` allows."""

_AGENT: Final = "object.spec.?serviceAccountName.orValue('') == '" + names.DWCP + "'"

_CONTAINER_RULES: Final = {
    "containers must set allowPrivilegeEscalation: false": (
        "c.?securityContext.?allowPrivilegeEscalation.orValue(true) == false"
    ),
    "containers must drop ALL capabilities and add none but NET_BIND_SERVICE": (
        "c.?securityContext.?capabilities.?drop.orValue([]).exists(d, d == 'ALL') && "
        "c.?securityContext.?capabilities.?add.orValue([]).all(a, a == 'NET_BIND_SERVICE')"
    ),
    "containers must run as non-root": (
        "c.?securityContext.?runAsNonRoot.orValue("
        "object.spec.?securityContext.?runAsNonRoot.orValue(false)) && "
        "c.?securityContext.?runAsUser.orValue("
        "object.spec.?securityContext.?runAsUser.orValue(1)) != 0"
    ),
    "containers must use the RuntimeDefault or a Localhost seccomp profile": (
        "c.?securityContext.?seccompProfile.?type.orValue("
        "object.spec.?securityContext.?seccompProfile.?type.orValue('')) in ['RuntimeDefault', 'Localhost']"
    ),
    "containers must not be privileged or request an unmasked /proc": (
        "!c.?securityContext.?privileged.orValue(false) && "
        "c.?securityContext.?procMount.orValue('Default') == 'Default'"
    ),
    "only the DWCP agents may use host ports": (
        f"{_AGENT} || c.?ports.orValue([]).all(p, p.?hostPort.orValue(0) == 0)"
    ),
}

_POD_RULES: Final = {
    "only the DWCP agents may use the host network": f"!object.spec.?hostNetwork.orValue(false) || {_AGENT}",
    "pods must not use hostPID or hostIPC": (
        "!object.spec.?hostPID.orValue(false) && !object.spec.?hostIPC.orValue(false)"
    ),
    "volumes must not mount the node's file system or devices": (
        "object.spec.?volumes.orValue([]).all(v, "
        + " || ".join(f"has(v.{kind})" for kind in _VOLUME_TYPES)
        + ")"
    ),
    "pods must not set sysctls": "size(object.spec.?securityContext.?sysctls.orValue([])) == 0",
}


def explanation_annotation(region: Region) -> dict[str, str]:
    """Return the annotation that explains host network mode on the affected objects, or {} if it is off."""
    return {labels.EXPLANATION: EXPLANATION} if _is_enabled(region) else {}


def enforced_level(region: Region) -> str:
    return "privileged" if _is_enabled(region) else "restricted"


def pod_fields(region: Region) -> dict[str, Any]:
    """Return the pod spec fields for host network mode. The pod needs this DNS policy to resolve Services."""
    return {"hostNetwork": True, "dnsPolicy": "ClusterFirstWithHostNet"} if _is_enabled(region) else {}


def container_ports(region: Region, app: str) -> list[dict[str, Any]]:
    """Return `pods.container_ports`, in host network mode with the host ports that the API server adds."""
    declared = pods.container_ports(app)
    if not _is_enabled(region):
        return declared
    return [{"name": port["name"], "hostPort": port["containerPort"], **port} for port in declared]


def manifests(region: Region) -> list[Manifest]:
    """Return the admission policy that replaces Pod Security enforcement in host network mode."""
    if not _is_enabled(region):
        return []
    return validating_policy(
        names.HOST_NETWORK_POLICY,
        component="security",
        annotations=explanation_annotation(region),
        requests=match_writes("v1", "pods", "pods/ephemeralcontainers"),
        validations=[
            *(forbid_unless(check, message) for message, check in _POD_RULES.items()),
            *(
                forbid_unless(f"{_CONTAINERS}.all(c, {check}) && {_EPHEMERAL}.all(c, {check})", message)
                for message, check in _CONTAINER_RULES.items()
            ),
        ],
    )


def _is_enabled(region: Region) -> bool:
    return region.dwcp.enabled and region.dwcp.networking.host_network
