"""Generate a region's operator: its CRDs, RBAC, two-replica Deployment and custom resources."""

from __future__ import annotations

import dataclasses
from functools import partial
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.access.certificates import operator_issued_secrets
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.region import Region, RegionSettings
from charts_py.contract.schema.setting import to_plain_data
from charts_py.contract.settings.compute import compute
from charts_py.contract.settings.crds import ClusterMesh, ClusterMonitoring, NovaCronClusterSpec
from charts_py.contract.settings.crds import NovaCronRegionSpec as RegionSpec
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES
from charts_py.resources import pods, rbac
from charts_py.resources.backup import coverage
from charts_py.resources.consensus import consensus
from charts_py.resources.monitoring import traces
from charts_py.resources.nodes import lost_node
from charts_py.resources.objects import disruption_budget, manifest
from charts_py.resources.operator import crds
from charts_py.resources.postgresql import replica_repair
from charts_py.resources.rbac import rule

COMPONENT: Final = "operator"

REPLICAS: Final = 2
RESOURCES: Final = compute("100m", "256Mi")

_resource: Final = partial(
    manifest, names.API_VERSION, namespace=names.NAMESPACE, app=names.OPERATOR, component=COMPONENT
)

_WATCH: Final = ["list", "watch"]
_LEASES: Final = ("coordination.k8s.io", ["leases"])


def manifests(region: Region) -> list[Manifest]:
    return [
        *crds.manifests(),
        *rbac.service_account_with_roles(
            names.OPERATOR,
            {
                None: _cluster_rules(region),
                names.NAMESPACE: _workload_rules(region),
                names.SYSTEM_NAMESPACE: _system_namespace_rules(region),
            },
            component=COMPONENT,
            account_namespace=names.SYSTEM_NAMESPACE,
        ),
        *_grant_to_consensus(names.SYSTEM_NAMESPACE, [rule(*_LEASES, ["get"], names.OPERATOR)]),
        *_grant_to_consensus(names.NAMESPACE, _stale_status_rules(region)),
        disruption_budget(
            names.OPERATOR, component=COMPONENT, namespace=names.SYSTEM_NAMESPACE, minAvailable=1
        ),
        pods.deployment(
            names.OPERATOR,
            pods.metadata(region, names.OPERATOR, component=COMPONENT, annotations=pods.EVICTABLE),
            pod(region),
            replicas=REPLICAS,
            strategy=pods.SURGE_STRATEGY,
            namespace=names.SYSTEM_NAMESPACE,
            component=COMPONENT,
            version=region.version,
        ),
        *([novacron_cluster(region)] if region.members else []),
        novacron_region(region),
    ]


def _cluster_rules(region: Region) -> list[dict[str, Any]]:
    """Return the rules to check the members' zones, volume expansion, and which volumes have a backup."""
    return [
        rule("storage.k8s.io", ["storageclasses"], ["get"]),
        rule("", ["nodes"], _WATCH),
        *(coverage.CLUSTER_RULES if region.backup.enabled else ()),
    ]


def _workload_rules(region: Region) -> list[dict[str, Any]]:
    """Return the operator's rules in the workload namespace.

    The operator watches the workloads and the reasons why their pods cannot run. It scales etcd one member at
    a time, using the certificate that the members require. It also expands volumes, creates the replica
    store's token, and issues certificates unless cert-manager does.
    """
    plurals = [crd.plural for crd in crds.CRDS if crd.kind != "DWCPFederation"]
    read_member_certificate = rule("", ["secrets"], ["get"], names.tls_secret(names.CONSENSUS))
    return [
        rule(names.API_GROUP, plurals, _WATCH),
        rule(names.API_GROUP, [f"{plural}/status" for plural in plurals], ["patch"]),
        rule("apps", ["deployments"], _WATCH, names.API),
        *([rule("argoproj.io", ["rollouts"], _WATCH, names.API)] if region.api.is_judged else []),
        rule("apps", ["daemonsets"], _WATCH, names.DWCP),
        rule("apps", ["statefulsets"], _WATCH, names.CONSENSUS, names.DWCP_STORE),
        rule("apps", ["statefulsets/scale"], ["patch"], names.CONSENSUS),
        rule("", ["pods"], _WATCH),
        *_member_update_rules(),
        *(replica_repair.OPERATOR_RULES if region.postgresql is not None else ()),
        rule("", ["persistentvolumeclaims"], [*_WATCH, "patch"]),
        rule("", ["events"], ["create", "list"]),
        *_secret_rules(
            [secret.name for secret in operator_issued_secrets(region)], creates_token=region.dwcp.enabled
        ),
        *([] if consensus.allows_plaintext(region) else [read_member_certificate]),
    ]


def _member_update_rules() -> list[dict[str, Any]]:
    """Return the rules for replacing etcd pods. `kubectl scale` can add members that Git does not know."""
    members = names.consensus_members(max(CONSENSUS_SIZES))
    return [
        rule("", ["pods/eviction"], ["create"], *members),
        # Without a quorum, the disruption budget refuses to evict even a pod that keeps crashing.
        rule("", ["pods"], ["delete"], *members),
        rule("apps", ["statefulsets/status"], ["patch"], names.CONSENSUS),
    ]


def _system_namespace_rules(region: Region) -> list[dict[str, Any]]:
    """Return the operator's rules in its own namespace, which the other workloads cannot read.

    They cover the leader election Lease, the ConfigMap that records the known etcd cluster, and the CA.
    """
    return [
        rule(*_LEASES, ["create"]),
        rule(*_LEASES, ["get", "update"], names.OPERATOR),
        rule("", ["configmaps"], ["create"]),
        rule("", ["configmaps"], [*_WATCH, "patch"], names.ETCD_CLUSTER_RECORD),
        *_secret_rules([names.OPERATOR_AUTHORITY] if operator_issued_secrets(region) else []),
    ]


def _stale_status_rules(region: Region) -> list[dict[str, Any]]:
    """Return the rules that let the consensus pods mark a status as stale while the operator is down."""
    objects = {"novacronregions": region.name}
    if region.members:
        objects["novacronclusters"] = region.environment
    return [
        each
        for plural, name in objects.items()
        for each in (
            rule(names.API_GROUP, [plural], ["get"], name),
            rule(names.API_GROUP, [f"{plural}/status"], ["update"], name),
        )
    ]


def _secret_rules(issued: list[str], *, creates_token: bool = False) -> list[dict[str, Any]]:
    """Return the rules for the Secrets that the operator issues. `issued` is empty with cert-manager.

    The replica store's token needs only `create`.
    """
    create = [rule("", ["secrets"], ["create"])] if issued or creates_token else []
    return [*create, *([rule("", ["secrets"], [*_WATCH, "patch"], *issued)] if issued else [])]


def _grant_to_consensus(namespace: str, rules: list[rbac.Rule]) -> list[Manifest]:
    return rbac.role_and_binding(
        names.OPERATOR_FALLBACK_RBAC,
        rules,
        rbac.account(names.CONSENSUS),
        namespace=namespace,
        app=names.OPERATOR,
        component=COMPONENT,
    )


def pod(region: Region) -> dict[str, Any]:
    container = pods.container(
        names.OPERATOR_CONTAINER,
        region.image("operator"),
        args=commands.role_arguments("operator"),
        env=[
            *pods.environment(region),
            *([{"name": commands.DRILL_VARIABLE, "value": "true"}] if region.drill is not None else []),
        ],
        ports=pods.container_ports(names.OPERATOR),
        resources=RESOURCES.manifest(),
        **pods.probes(names.OPERATOR, startup_seconds=60),
        mounts=[pods.TMP_MOUNT],
    )
    return pods.spec(
        container,
        account=names.OPERATOR,
        token=True,
        priority=names.PRIORITY_CRITICAL,
        grace_seconds=30,
        tolerations=lost_node.tolerations(),
        topologySpreadConstraints=[pods.spread_over_hosts(names.OPERATOR)],
        volumes=[pods.TMP_VOLUME],
    )


def novacron_region(region: Region) -> Manifest:
    settings = {field.name: getattr(region, field.name) for field in dataclasses.fields(RegionSettings)}
    # The operator does not need these keys, and the images of earlier releases do not know them.
    settings["backup"] = dataclasses.replace(region.backup, namespaces=None, recovering=None, schedules=None)
    # The operator does not need the classes, and the CRD of an earlier release would reject them.
    settings["network"] = dataclasses.replace(region.network, dwcp_balancer_class=None)
    settings["service_mesh"] = dataclasses.replace(region.service_mesh, load_balancer_class=None)
    for key in ("postgresql", "redis"):
        if database := settings[key]:  # `release --pin` also writes the mirror's reference.
            settings[key] = dataclasses.replace(database, image=region.images.of_others(database.image))
    if postgresql := settings["postgresql"]:  # Neither the CRD nor the images of 3.7.0 know this key.
        settings["postgresql"] = dataclasses.replace(postgresql, archive_in_region=None)
    spec = RegionSpec(
        **settings,
        region=region.name,
        cluster=region.environment,
        version=region.version,
        management="GitOps",
    )
    return _resource("NovaCronRegion", region.name, version=region.version, spec=to_plain_data(spec))


def novacron_cluster(home: Region) -> Manifest:
    spec = NovaCronClusterSpec(
        version=home.version,
        management="GitOps",
        regions=home.members,
        dwcp=home.dwcp,
        monitoring=ClusterMonitoring(
            prometheus=home.monitoring.prometheus,
            grafana=home.dashboards is not None,
            jaeger=traces.runs_jaeger(home),
        ),
        service_mesh=ClusterMesh(enabled=home.service_mesh.enabled),
    )
    return _resource("NovaCronCluster", home.environment, version=home.version, spec=to_plain_data(spec))
