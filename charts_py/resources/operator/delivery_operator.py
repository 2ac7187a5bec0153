"""Generate the delivery operator, which deploys the regions of a NovaCronCluster without Git or Argo CD.

It is installed on the hub cluster, and is not part of any region's manifests. The hub may also be one of the
regions.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.labels import INJECT
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.region import Region
from charts_py.contract.settings.compute import compute
from charts_py.resources import namespaces, pods, rbac
from charts_py.resources.network.policies import network_policy
from charts_py.resources.objects import disruption_budget
from charts_py.resources.operator import operator
from charts_py.resources.rbac import rule

COMPONENT: Final = "delivery"

RESOURCES: Final = compute("100m", "256Mi", memory_limit="1Gi")
"""The operator needs almost 1 MB of memory per region."""


def manifests(region: Region) -> list[Manifest]:
    """Return all objects except the CRDs. `region` provides the version, images and namespace settings."""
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
                # Regions identify the hub by the UID of this namespace.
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
    """Return the rules for the status, and for the finalizer that keeps a NovaCronCluster with regions.

    The rules are cluster-wide for two reasons. When a namespace is deleted, its Roles disappear before the
    objects that have a finalizer. The operator also reports on objects that were applied in the wrong
    namespace.
    """
    return [
        rule(names.API_GROUP, ["novacronclusters"], ["list", "watch", "patch"]),
        rule(names.API_GROUP, ["novacronclusters/status"], ["patch"]),
        rule(names.API_GROUP, ["dwcpfederations"], ["list", "watch"]),
        rule(names.API_GROUP, ["dwcpfederations/status"], ["patch"]),
        rule("", ["events"], ["create"]),
    ]


def _namespace_rules() -> list[dict[str, Any]]:
    """Return the rules for the leader election Lease and for the Secrets with cluster credentials."""
    leases = ("coordination.k8s.io", ["leases"])
    return [
        rule(*leases, ["create"]),
        rule(*leases, ["get", "update"], names.DELIVERY),
        rule("", ["secrets"], ["list", "watch"]),
    ]


def _network_policy() -> Manifest:
    """Return a policy that allows all egress, because the API servers of other clusters can have any address.

    If the hub is also a region, this namespace denies egress by default.
    """
    spec = {
        "podSelector": labels.match_labels(names.DELIVERY),
        "policyTypes": ["Egress"],
        "egress": [{}],
    }
    app = names.DELIVERY
    return network_policy(app, app=app, namespace=names.SYSTEM_NAMESPACE, component=COMPONENT, spec=spec)


def _deployment(region: Region) -> Manifest:
    pod_labels = {**labels.standard(names.DELIVERY, component=COMPONENT), INJECT: "false"}
    return pods.deployment(
        names.DELIVERY,
        {"labels": pod_labels, "annotations": pods.EVICTABLE},
        _pod(region),
        replicas=operator.REPLICAS,
        strategy=pods.SURGE_STRATEGY,
        namespace=names.SYSTEM_NAMESPACE,
        component=COMPONENT,
        version=region.version,
    )


def _pod(region: Region) -> dict[str, Any]:
    """Return the regional operator's pod spec, adapted for the hub, which may lack the priority class."""
    spec = operator.pod(region)
    del spec["priorityClassName"]
    (spread,) = spec["topologySpreadConstraints"]
    spread["labelSelector"] = labels.match_labels(names.DELIVERY)
    (container,) = spec["containers"]
    container["args"] = [*commands.role_arguments("operator"), "deliver"]
    container["resources"] = RESOURCES.manifest()
    container["env"] = pods.downward_api_env(commands.POD_NAME_VARIABLE)
    if region.images.registry is not None:
        container["env"].append({"name": commands.REGISTRY_VARIABLE, "value": region.images.registry})
    if region.images.flat:
        container["env"].append({"name": commands.FLAT_IMAGES_VARIABLE, "value": "true"})
    return {**spec, "serviceAccountName": names.DELIVERY}
