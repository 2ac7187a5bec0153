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
from charts_py.resources.objects import budget, manifest
from charts_py.resources.operator import operator
from charts_py.resources.rbac import rule

COMPONENT: Final = "delivery"

RESOURCES: Final = compute("100m", "256Mi", most="1Gi")
"""Each region takes almost a megabyte."""


def manifests(region: Region) -> list[Manifest]:
    """Everything but the definitions. region: gives version and images, and the settings of namespaces."""
    ours = (names.NAMESPACE, names.SYSTEM_NAMESPACE)
    return [
        *(
            each
            for each in namespaces.manifests(region)
            if each["kind"] == "Namespace" and each["metadata"]["name"] in ours
        ),
        *rbac.with_account(
            names.DELIVERY,
            {
                # Regions know the hub by the UID of this namespace.
                None: [rule("", ["namespaces"], ["get"], names.KUBE_NAMESPACE), *_rules_for_platforms()],
                names.SYSTEM_NAMESPACE: _rules_for_itself(),
            },
            component=COMPONENT,
            home=names.SYSTEM_NAMESPACE,
        ),
        _network_policy(),
        budget(names.DELIVERY, component=COMPONENT, namespace=names.SYSTEM_NAMESPACE, minAvailable=1),
        _deployment(region),
    ]


def _rules_for_platforms() -> list[dict[str, Any]]:
    """It writes their status, and a finalizer that keeps each until its regions have gone. In all namespaces:
    roles inside of one go before what a finalizer keeps there. And whoever applies one elsewhere is told."""
    return [
        rule(names.API_GROUP, ["novacronclusters"], ["list", "watch", "patch"]),
        rule(names.API_GROUP, ["novacronclusters/status"], ["patch"]),
        rule(names.API_GROUP, ["dwcpfederations"], ["list", "watch"]),
        rule(names.API_GROUP, ["dwcpfederations/status"], ["patch"]),
        rule("", ["events"], ["create"]),
    ]


def _rules_for_itself() -> list[dict[str, Any]]:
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
        "podSelector": labels.pods_of(names.DELIVERY),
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
    own = {**labels.standard(names.DELIVERY, component=COMPONENT), INJECT: "false"}
    return pods.deployment(
        names.DELIVERY,
        {"labels": own, "annotations": pods.movable()},
        _pod(region),
        replicas=operator.REPLICAS,
        strategy=pods.ONE_MORE,
        namespace=names.SYSTEM_NAMESPACE,
        component=COMPONENT,
        version=region.version,
    )


def _pod(region: Region) -> dict[str, Any]:
    """Like that of a region's operator, but it stands on no priority class: there may be none here."""
    found = operator.pod(region)
    del found["priorityClassName"]
    (spread,) = found["topologySpreadConstraints"]
    spread["labelSelector"] = labels.pods_of(names.DELIVERY)
    (container,) = found["containers"]
    container["args"] = [*commands.arguments("operator"), "deliver"]
    container["resources"] = RESOURCES.manifest()
    container["env"] = pods.downward(commands.POD_NAME_VARIABLE)
    return {**found, "serviceAccountName": names.DELIVERY}
