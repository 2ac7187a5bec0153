"""Generate the Karmada objects that run the API as one Deployment, divided among several regions.

These objects go to Karmada's own API server. The first region of the federation provides the Deployment and
its PropagationPolicy. Each region has an OverridePolicy for its own pod template. The first region is
synced first, so it also contains an initial OverridePolicy for each other region. See
`docs/guides/federation.md`.

Argo CD reports an OverridePolicy as Healthy as soon as it is applied, so the other regions do not wait for
each other.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import FederatedRegion
from charts_py.contract.waves import Wave
from charts_py.resources.additions import with_additions
from charts_py.resources.api import api
from charts_py.resources.api.rollout import DEPLOYMENT
from charts_py.resources.objects import manifest

_object: Final = partial(manifest, namespace=names.NAMESPACE, app=names.API, component="federation")

_RESOURCE_SELECTOR: Final = {**DEPLOYMENT, "namespace": names.NAMESPACE}

_INITIAL_PREFIX: Final = f"{names.API}-0-initial"
"""Prefix of the OverridePolicies that give a region its own pod template from the moment it joins.

Karmada applies policies in the order of their names, and this prefix sorts before cluster names. So as
soon as a region's own policy exists it wins, and later changes still reach the regions one after the other.
"""


def manifests(region: Region) -> list[Manifest]:
    if region.federation is None:
        return []
    # Argo CD leaves the policies of a removed or renamed region in Karmada. So the names follow the cluster,
    # and the first region has a policy too, which takes precedence over an initial one that was left behind.
    own_policy = _override_policy(region, f"{names.API}-{region.cluster}")
    if not region.federated:
        return [own_policy]
    return [
        _namespace(),
        own_policy,
        *(_override_policy(other, f"{_INITIAL_PREFIX}-{other.cluster}") for other in region.federated_others),
        _template(region),
        _propagation_policy(region.federated),
        _autoscaler(region),
    ]


def member_cluster_objects(region: Region, layers: Mapping[str, Sequence[Manifest]]) -> list[Manifest]:
    """Return the objects in the region's own cluster: all other layers, plus the Deployment from Karmada."""
    direct = [
        manifest for layer, objects in layers.items() if layer != names.FEDERATION for manifest in objects
    ]
    return direct if region.federation is None else [*direct, _propagated_deployment(region)]


def _propagated_deployment(region: Region) -> Manifest:
    (deployment,) = with_additions(region, [api.workload(region)])
    return deployment


def _template(region: Region) -> Manifest:
    """Return the Deployment that Karmada divides among the regions.

    If it were created without `replicas`, it would default to 1 and scale down regions that are serving. Argo
    CD is configured to keep the live count on later syncs. Other tools would reset the autoscaler's count on
    every apply, so the field is omitted for them.
    """
    deployment = api.workload(region)
    if not region.synced_by_argocd:
        return deployment
    return {**deployment, "spec": {"replicas": _min_replicas(region.federated), **deployment["spec"]}}


def _min_replicas(regions: Sequence[FederatedRegion]) -> int:
    return sum(region.min_replicas for region in regions)


def _namespace() -> Manifest:
    """Return the Namespace. Karmada must not propagate it, because each region already has it."""
    return manifest(
        "v1",
        "Namespace",
        names.NAMESPACE,
        component="federation",
        labels={"namespace.karmada.io/skip-auto-propagation": "true"},
    )


def _propagation_policy(regions: Sequence[FederatedRegion]) -> Manifest:
    """Return the PropagationPolicy, which gives each region pods in proportion to its `minReplicas`."""
    weights = [
        {"targetCluster": {"clusterNames": [region.cluster]}, "weight": region.min_replicas}
        for region in regions
    ]
    spec = {
        "resourceSelectors": [_RESOURCE_SELECTOR],
        # Keep the pods of a region running when it joins or leaves the federation.
        "conflictResolution": "Overwrite",
        "preserveResourcesOnDeletion": True,
        "placement": {
            "clusterAffinity": {"clusterNames": [region.cluster for region in regions]},
            "replicaScheduling": {
                "replicaSchedulingType": "Divided",
                "replicaDivisionPreference": "Weighted",
                "weightPreference": {"staticWeightList": weights},
            },
        },
    }
    # After the OverridePolicies and the autoscaler: this policy is what makes Karmada write to a region.
    # Before the Deployment: when the first region leaves, it must not receive its successor's pod template.
    return _object(
        "policy.karmada.io/v1alpha1", "PropagationPolicy", names.API, wave=Wave.PROPAGATION, spec=spec
    )


def _override_policy(region: Region, name: str) -> Manifest:
    """Return an OverridePolicy that substitutes the region's Deployment, except its immutable selector."""
    deployment = _propagated_deployment(region)
    # The shared Deployment has the annotations of the first region, which may get its certificates elsewhere.
    certificate_request = {labels.ISSUE_CERTIFICATE: names.tls_secret(names.API)}
    is_requested = labels.ISSUE_CERTIFICATE in deployment["metadata"]["annotations"]
    overriders = {
        "annotationsOverrider": [
            {"operator": "add" if is_requested else "remove", "value": certificate_request}
        ],
        "labelsOverrider": [{"operator": "add", "value": deployment["metadata"]["labels"]}],
        "plaintext": [
            {"path": f"/spec/{key}", "operator": "add", "value": value}
            for key, value in deployment["spec"].items()
            if key != "selector"
        ],
    }
    spec = {
        "resourceSelectors": [_RESOURCE_SELECTOR],
        "overrideRules": [{"targetCluster": {"clusterNames": [region.cluster]}, "overriders": overriders}],
    }
    return _object("policy.karmada.io/v1alpha1", "OverridePolicy", name, spec=spec)


def _autoscaler(region: Region) -> Manifest:
    """Return a FederatedHPA that behaves like a region's autoscaler, but counts the pods of all regions."""
    spec = {
        **api.autoscaler(region)["spec"],
        "minReplicas": _min_replicas(region.federated),
        "maxReplicas": max_replicas(region.federated),
    }
    # Sync this early, so that the total is raised before a joining region gets its share.
    return _object(
        "autoscaling.karmada.io/v1alpha1", "FederatedHPA", names.API_HPA, wave=Wave.POLICIES, spec=spec
    )


def max_replicas(regions: Sequence[FederatedRegion]) -> int:
    """Return the largest total number of pods at which no region exceeds its `maxReplicas`.

    Karmada gives each region its share, rounded down, and then distributes the remainder one pod per region.
    """
    total_min = _min_replicas(regions)
    total_max = min((region.max_replicas * total_min - 1) // region.min_replicas for region in regions)
    return max(total_min, total_max)
