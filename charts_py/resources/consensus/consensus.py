"""Generate a region's etcd cluster: its StatefulSet, Services, certificate, RBAC and admission policies.

The manifests do not set the replica count, because the operator manages it.
"""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.access import ports
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.region import Region
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES
from charts_py.resources import certificates, issuer_policy, pods, rbac, volumes
from charts_py.resources.admission import match_writes, validating_policy
from charts_py.resources.mesh.sidecar import in_mesh
from charts_py.resources.monitoring import traces
from charts_py.resources.nodes import spot
from charts_py.resources.objects import disruption_budget, manifest

COMPONENT: Final = "consensus"

_object: Final = partial(manifest, namespace=names.NAMESPACE, app=names.CONSENSUS, component=COMPONENT)

PRE_STOP_SECONDS: Final = 5
"""How long a member keeps serving after its pod is removed from the Services."""

GRACE_SECONDS: Final = 60
"""Covers the preStop sleep, the leadership transfer and closing the database."""

QUORUM_PERCENT: Final = "51%"
"""The share of members that must stay available. Rounded up, it is a quorum for up to 49 members."""

STARTUP_TIMEOUT_SECONDS: Final = 600
"""How long a member may take to start. A member that lost its volume must first receive a full snapshot."""

_LEASES: Final[rbac.Rule] = {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"]}
_BOOTSTRAP_RULES: Final[list[rbac.Rule]] = [
    {**_LEASES, "verbs": ["create"]},
    {**_LEASES, "resourceNames": [names.CONSENSUS_BOOTSTRAP_LEASE], "verbs": ["get", "update"]},
]
"""The only permissions of the members: access to the bootstrap Lease."""


def manifests(region: Region) -> list[Manifest]:
    """Return the objects of the etcd cluster. It has no autoscaler, which could choose an even size."""
    # Members must find each other by name before they are ready.
    headless = pods.service_spec(names.CONSENSUS, *ports.CONTAINER_PORTS[names.CONSENSUS], headless=True)
    client = pods.service_spec(names.CONSENSUS, ports.CONSENSUS_HTTP, ports.ETCD_CLIENT)
    return [
        *scaling_policy(),
        *volumes.pvc_template_policy(region),
        *rbac.service_account_with_roles(
            names.CONSENSUS, {names.NAMESPACE: _BOOTSTRAP_RULES}, component=COMPONENT
        ),
        *issuer_policy.manifests(region),
        *certificates.for_app(region, names.CONSENSUS, component=COMPONENT),
        _object("v1", "Service", names.CONSENSUS_HEADLESS, spec=headless),
        _object("v1", "Service", names.CONSENSUS_CLIENT, spec=client),
        _stateful_set(region),
        *_disruption_budget(region),
    ]


def allows_plaintext(region: Region) -> bool:
    """Return whether members accept key-value requests over plaintext HTTP.

    In a mesh, the sidecars handle mutual TLS, and forward requests in plaintext.
    """
    return region.consensus.plain_keys or in_mesh(region, names.CONSENSUS)


def _stateful_set(region: Region) -> Manifest:
    """Return the StatefulSet, whose replica count the operator sets.

    All pods start in parallel, because the first member of an existing cluster never becomes ready alone.
    """
    spec = volumes.stateful_set_spec(
        region,
        names.CONSENSUS,
        _pod(region),
        region.consensus.volume,
        component=COMPONENT,
        service=names.CONSENSUS_HEADLESS,
        pvc_name=names.CONSENSUS_DATA,
        min_ready_seconds=10,
    )
    # A rolling update would delete a healthy member while another one is down.
    spec["updateStrategy"] = {"type": "OnDelete"}
    return _object(
        "apps/v1",
        "StatefulSet",
        names.CONSENSUS,
        version=region.version,
        annotations=pods.certificate_annotations(region, names.CONSENSUS),
        spec=spec,
    )


def _pod(region: Region) -> dict[str, Any]:
    other_members = {"labelSelector": labels.match_labels(names.CONSENSUS), "topologyKey": labels.HOSTNAME}
    return pods.spec(
        _container(region),
        account=names.CONSENSUS,
        token=True,
        priority=names.PRIORITY_CRITICAL,
        grace_seconds=GRACE_SECONDS,
        affinity={
            # Set this for a single member too. Otherwise it would restart when others join, and writes would
            # fail during the restart.
            "podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [other_members]},
            **spot.excluding_affinity(region.cloud),
        },
        topologySpreadConstraints=[pods.spread_over_zones(region, names.CONSENSUS)],
        volumes=[pods.tls_volume(names.CONSENSUS), pods.TMP_VOLUME],
    )


def _container(region: Region) -> dict[str, Any]:
    return pods.container(
        names.CONSENSUS_CONTAINER,
        region.image("consensus"),
        args=[
            *commands.role_arguments("consensus"),
            *([commands.MESH_RIGHTS_OPTION] if in_mesh(region, names.CONSENSUS) else []),
        ],
        env=[
            *pods.environment(region),
            *traces.environment(region, names.CONSENSUS),
            *pods.variables(_feature_variables(region)),
        ],
        ports=pods.container_ports(names.CONSENSUS),
        resources=region.consensus.resources.manifest(),
        **pods.probes(names.CONSENSUS, startup_seconds=STARTUP_TIMEOUT_SECONDS),
        lifecycle=pods.pre_stop_sleep(PRE_STOP_SECONDS),
        mounts=[
            {"name": names.CONSENSUS_DATA, "mountPath": commands.DATA_MOUNT},
            pods.TLS_MOUNT,
            pods.TMP_MOUNT,
        ],
    )


def _feature_variables(region: Region) -> dict[str, str]:
    variables = {}
    if region.consensus.plain_keys and not in_mesh(region, names.CONSENSUS):
        variables[commands.PLAIN_KEYS_VARIABLE] = "true"
    else:
        variables[commands.KEY_PERMISSIONS_VARIABLE] = " ".join(map(str, region.consensus.rights or ()))
    if region.consensus.store_limit != commands.KEY_STORE_LIMIT:
        variables[commands.KEY_STORE_VARIABLE] = region.consensus.store_limit
    return variables


def _disruption_budget(region: Region) -> list[Manifest]:
    """Return a PodDisruptionBudget that keeps a quorum of the current members available.

    It uses a percentage, because Git does not know the current member count. For example, while the operator
    scales from five members to seven, a budget computed for seven would let a drain evict three of five.

    A single member gets no budget. Allowing no disruptions would block every drain of its node indefinitely,
    and such a region has already given up fault tolerance.
    """
    acp = region.dwcp.acp
    if acp.nodes == acp.quorum:
        return []
    return [
        disruption_budget(
            names.CONSENSUS,
            component=COMPONENT,
            unhealthy_eviction="IfHealthyBudget",
            minAvailable=QUORUM_PERCENT,
        )
    ]


_MAX_MEMBERS: Final = max(CONSENSUS_SIZES)
_OPERATOR_USER: Final = names.service_account_user(names.SYSTEM_NAMESPACE, names.OPERATOR)

_REPLICAS: Final = "(has({0}.spec.replicas) ? {0}.spec.replicas : 0)"
"""A CEL template for the replica count of a Scale or StatefulSet. A Scale omits the field if it is 0."""

_VARIABLES: Final = {
    "wanted": _REPLICAS.format("object"),
    "current": f"(oldObject == null ? 0 : {_REPLICAS.format('oldObject')})",
    "free": f"variables.wanted == variables.current || request.userInfo.username == '{_OPERATOR_USER}'",
}
"""The policy's CEL variables. `free` is true if the count is unchanged or the operator is changing it."""

_VALIDATIONS: Final = {
    f"variables.wanted <= {_MAX_MEMBERS}": (
        f"'consensus supports at most {_MAX_MEMBERS} members, not ' + string(variables.wanted) + ': every "
        "write waits for a majority of them'"
    ),
    "variables.wanted == 0 || variables.wanted % 2 == 1": (
        "'consensus needs an odd number of members, not ' + string(variables.wanted) + ': that number "
        "tolerates no more failures than ' + string(variables.wanted - 1) + '; use ' + "
        "string(variables.wanted - 1) + ' or ' + string(variables.wanted + 1)"
    ),
    "variables.wanted >= variables.current": (
        "'only the operator may scale from ' + string(variables.current) + ' to ' + "
        "string(variables.wanted) + ' members, because it removes each member from the etcd cluster before "
        "deleting its pod: lower dwcp.acp.nodes in the fleet file or in the NovaCronRegion'"
    ),
}
"""The conditions that a replica count must meet unless it is `free`, each with its error message, in CEL."""


def scaling_policy() -> list[Manifest]:
    """Return the admission policy that rejects unsafe changes to the replica count of the StatefulSet.

    The replica count is not Raft membership. Additional pods join as learners by themselves, but a deleted
    pod remains a member that the others wait for. The operator therefore removes a member before its pod.
    """
    return validating_policy(
        names.CONSENSUS_SCALE_POLICY,
        app=names.CONSENSUS,
        component=COMPONENT,
        requests=match_writes(
            "apps/v1", "statefulsets", "statefulsets/scale", resource_names=[names.CONSENSUS]
        ),
        variables=_VARIABLES,
        validations=[
            {
                "expression": f"variables.free || {condition}",
                "messageExpression": message,
                "reason": "Invalid",
            }
            for condition, message in _VALIDATIONS.items()
        ],
    )
