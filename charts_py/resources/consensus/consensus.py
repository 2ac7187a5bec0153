"""The consensus members: a StatefulSet whose size Git doesn't state, their data, names and certificates."""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.access import ports
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.region import Region
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES
from charts_py.resources import certificates, pods, rbac, volumes
from charts_py.resources.admission import match_writes, validating_policy
from charts_py.resources.mesh.sidecar import in_mesh
from charts_py.resources.monitoring import traces
from charts_py.resources.nodes import spot
from charts_py.resources.objects import disruption_budget, manifest

COMPONENT: Final = "consensus"

_object: Final = partial(manifest, namespace=names.NAMESPACE, app=names.CONSENSUS, component=COMPONENT)

PRE_STOP_SECONDS: Final = 5
"""How long a member goes on serving after its pod was taken out of the Services."""

GRACE_SECONDS: Final = 60
"""When Kubernetes kills a pod: after the sleep, and enough time to hand leadership over and close the
store."""

QUORUM_PERCENT: Final = "51%"
"""How many members must stay. It is rounded up, which gives a quorum for up to 49 members."""

_AGENTS_CONFIG: Final = "agents-config"

STARTUP_TIMEOUT_SECONDS: Final = 600
"""How long a member may take to start: one that lost its volume first receives a whole snapshot."""

_LEASES: Final[rbac.Rule] = {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"]}
_BOOTSTRAP_RULES: Final[list[rbac.Rule]] = [
    {**_LEASES, "verbs": ["create"]},
    {**_LEASES, "resourceNames": [names.CONSENSUS_FOUNDING], "verbs": ["get", "update"]},
]
"""What members may do: exactly the founding Lease."""


def manifests(region: Region) -> list[Manifest]:
    """The consensus members of one region. There is never an autoscaler: it would pick even counts."""
    return [
        *scaling_policy(),
        *volumes.pvc_template_policy(region),
        *rbac.service_account_with_roles(
            names.CONSENSUS, {names.NAMESPACE: _BOOTSTRAP_RULES}, component=COMPONENT
        ),
        *certificates.for_app(region, names.CONSENSUS, component=COMPONENT),
        _headless_service(),
        _client_service(),
        _stateful_set(region),
        *_disruption_budget(region),
    ]


def allows_plaintext(region: Region) -> bool:
    """Whether members take every plain request. In a mesh it is the sidecars that show certificates to each
    other and know who may ask what; what they pass on is plain."""
    return region.consensus.plain_keys or in_mesh(region, names.CONSENSUS)


def _headless_service() -> Manifest:
    """A name for each member, ready or not: members find each other before any of them is ready."""
    spec = pods.service_spec(names.CONSENSUS, *ports.CONTAINER_PORTS[names.CONSENSUS], headless=True)
    return _object("v1", "Service", names.CONSENSUS_HEADLESS, spec=spec)


def _client_service() -> Manifest:
    """Members that are ready, for whoever reads and writes."""
    spec = pods.service_spec(names.CONSENSUS, ports.CONSENSUS_HTTP, ports.ETCD_CLIENT)
    return _object("v1", "Service", names.CONSENSUS_CLIENT, spec=spec)


def _stateful_set(region: Region) -> Manifest:
    """The operator decides how many there are. A lone first member of a group that exists never gets ready,
    so all start at once."""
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
    agent_config = {"name": _AGENTS_CONFIG, "configMap": {"name": names.DWCP_CONFIG, "optional": True}}
    return pods.spec(
        _container(region),
        account=names.CONSENSUS,
        token=True,
        priority=names.PRIORITY_CRITICAL,
        grace_seconds=GRACE_SECONDS,
        affinity={
            # Of a lone member too: otherwise it would restart when others join, and no write be taken
            # meanwhile.
            "podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [other_members]},
            **(spot.excluding_affinity(region.cloud) if region.nodes is not None else {}),
        },
        topologySpreadConstraints=[pods.spread_over_zones(region, names.CONSENSUS)],
        volumes=[
            pods.tls_volume(names.CONSENSUS),
            pods.tmp_volume(),
            *([agent_config] if _needs_host_list(region) else []),
        ],
    )


def _container(region: Region) -> dict[str, Any]:
    agent_config = {"name": _AGENTS_CONFIG, "mountPath": commands.CONFIG_MOUNT, "readOnly": True}
    return pods.container(
        names.CONSENSUS_CONTAINER,
        region.image("consensus"),
        args=commands.role_arguments("consensus"),
        env=[
            *pods.environment(region),
            *pods.downward_api_env(commands.POD_NAME_VARIABLE, commands.POD_NAMESPACE_VARIABLE),
            *traces.environment(region, names.CONSENSUS),
            *([{"name": commands.PLAIN_KEYS_VARIABLE, "value": "true"}] if allows_plaintext(region) else []),
            *_acl_variables(region),
            *_size_limit_variables(region),
        ],
        ports=pods.container_ports(names.CONSENSUS),
        resources=region.consensus.resources.manifest(),
        **pods.probes(names.CONSENSUS, startup_seconds=STARTUP_TIMEOUT_SECONDS),
        lifecycle=pods.pre_stop_sleep(PRE_STOP_SECONDS),
        mounts=[
            {"name": names.CONSENSUS_DATA, "mountPath": commands.DATA_MOUNT},
            pods.tls_mount(),
            pods.tmp_mount(),
            *([agent_config] if _needs_host_list(region) else []),
        ],
    )


def _needs_host_list(region: Region) -> bool:
    """Whether members must know the hosts that bring copies by name. What these show opens nothing here, and
    older certificates don't say that they are a host's. A mounted file tells of another host without a
    restart."""
    return bool(region.store.hosts) and region.dwcp.enabled and not allows_plaintext(region)


def _size_limit_variables(region: Region) -> list[dict[str, str]]:
    limit = region.consensus.store_limit
    return (
        [] if limit == commands.KEY_STORE_LIMIT else [{"name": commands.KEY_STORE_VARIABLE, "value": limit}]
    )


def _acl_variables(region: Region) -> list[dict[str, str]]:
    acl = region.consensus.rights
    if acl is None or allows_plaintext(region):
        return []
    return [{"name": commands.KEY_PERMISSIONS_VARIABLE, "value": " ".join(map(str, acl))}]


def _disruption_budget(region: Region) -> list[Manifest]:
    """As many members may be gone as leave a quorum of those that there are.

    A share, because Git doesn't know how many there are: while the operator takes five members to seven, a
    budget counted for seven would let a drain take three of five.

    A single member has none to spare. A budget of 0 would then block every node drain for good, and buy
    nothing that such a region hasn't given up already: so there is none.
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
"""The count of a Scale or a StatefulSet. A Scale leaves the field out where it is 0."""

_VARIABLES: Final = {
    "wanted": _REPLICAS.format("object"),
    "current": f"(oldObject == null ? 0 : {_REPLICAS.format('oldObject')})",
    "free": f"variables.wanted == variables.current || request.userInfo.username == '{_OPERATOR_USER}'",
}
"""In CEL. `free`: whether any count is allowed, because it doesn't change or the operator changes it."""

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
"""What must hold of any other count, and what is said where it doesn't, in CEL too."""


def scaling_policy() -> list[Manifest]:
    """What the API server refuses when somebody scales consensus.

    A replica count is not Raft membership: more pods join by themselves as learners, fewer pods are members
    that the rest would wait for, so the operator removes the member before the pod.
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
