"""What a cluster needs in which platforms are applied by hand: the operator that brings their regions about.

It is in no region's tree. Its own cluster may be one of the regions.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.region import Region
from charts_py.contract.settings.compute import compute
from charts_py.resources import namespaces, pods, rbac
from charts_py.resources.mesh.sidecar import INJECT
from charts_py.resources.objects import disruption_budget, manifest
from charts_py.resources.operator import operator
from charts_py.resources.rbac import rule

COMPONENT: Final = "delivery"

RESOURCES: Final = compute("100m", "256Mi", memory_limit="1Gi")
"""Each region takes almost a megabyte."""


def manifests(region: Region) -> list[Manifest]:
    """Everything but the definitions. region: gives version and images, and the settings of namespaces."""
    needed = (names.NAMESPACE, names.SYSTEM_NAMESPACE)
    return [
        *(
            obj
            for obj in namespaces.manifests(region)
            if obj["kind"] == "Namespace" and obj["metadata"]["name"] in needed
        ),
        *rbac.service_account_with_roles(
            names.DELIVERY,
            {
                # Regions know the hub by the UID of this namespace.
                None: [rule("", ["namespaces"], ["get"], names.KUBE_NAMESPACE), *_cluster_rules()],
                names.SYSTEM_NAMESPACE: _namespace_rules(),
            },
            component=COMPONENT,
            account_namespace=names.SYSTEM_NAMESPACE,
        ),
        _network_policy(),
        disruption_budget(
            names.DELIVERY, component=COMPONENT, namespace=names.SYSTEM_NAMESPACE, minAvailable=1
        ),
        _deployment(region),
    ]


def _cluster_rules() -> list[dict[str, Any]]:
    """It writes their status, and a finalizer that keeps each until its regions have gone. In all namespaces:
    roles inside of one go before what a finalizer keeps there. And whoever applies one elsewhere is told."""
    return [
        rule(names.API_GROUP, ["novacronclusters"], ["list", "watch", "patch"]),
        rule(names.API_GROUP, ["novacronclusters/status"], ["patch"]),
        rule(names.API_GROUP, ["dwcpfederations"], ["list", "watch"]),
        rule(names.API_GROUP, ["dwcpfederations/status"], ["patch"]),
        rule("", ["events"], ["create"]),
    ]


def _namespace_rules() -> list[dict[str, Any]]:
    """The Lease by which one replica leads, and the Secrets that lead to clusters."""
    leases = ("coordination.k8s.io", ["leases"])
    return [
        rule(*leases, ["create"]),
        rule(*leases, ["get", "update"], names.DELIVERY),
        rule("", ["secrets"], ["list", "watch"]),
    ]


def _network_policy() -> Manifest:
    """Where the cluster is a region, too, nothing in this namespace may call out that no policy lets. The API
    servers of other clusters may be anywhere."""
    spec = {
        "podSelector": labels.match_labels(names.DELIVERY),
        "policyTypes": ["Egress"],
        "egress": [{}],
    }
    return manifest(
        "networking.k8s.io/v1",
        "NetworkPolicy",
        names.DELIVERY,
        namespace=names.SYSTEM_NAMESPACE,
        app=names.DELIVERY,
        component=COMPONENT,
        spec=spec,
    )


def _deployment(region: Region) -> Manifest:
    pod_labels = {**labels.standard(names.DELIVERY, component=COMPONENT), INJECT: "false"}
    return pods.deployment(
        names.DELIVERY,
        {"labels": pod_labels, "annotations": pods.safe_to_evict()},
        _pod(region),
        replicas=operator.REPLICAS,
        strategy=pods.SURGE_STRATEGY,
        namespace=names.SYSTEM_NAMESPACE,
        component=COMPONENT,
        version=region.version,
    )


def _pod(region: Region) -> dict[str, Any]:
    """Like that of a region's operator, but it stands on no priority class: there may be none here."""
    spec = operator.pod(region)
    del spec["priorityClassName"]
    (spread,) = spec["topologySpreadConstraints"]
    spread["labelSelector"] = labels.match_labels(names.DELIVERY)
    (container,) = spec["containers"]
    container["args"] = [*commands.role_arguments("operator"), "deliver"]
    container["resources"] = RESOURCES.manifest()
    container["env"] = pods.downward_api_env(commands.POD_NAME_VARIABLE)
    return {**spec, "serviceAccountName": names.DELIVERY}
