"""Build the Applications and ApplicationSets that sync each generated directory to its cluster, in order."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.repository import layer_directory
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.resources.api import rollout as api_rollout
from charts_py.resources.argocd import rollout as argocd_rollout
from charts_py.resources.argocd.projects import Destination, argocd_object

COMPARE_OPTIONS: Final = "argocd.argoproj.io/compare-options"
SERVER_SIDE_DIFF: Final = {COMPARE_OPTIONS: "ServerSideDiff=true"}
"""The annotation that makes Argo CD ask the API server what an apply would change. Otherwise Argo CD reports
server-side defaults as drift, especially in volumeClaimTemplates and in the lists of custom resources.
"""

FINALIZER: Final = "resources-finalizer.argocd.argoproj.io"
"""Deleting an Application that has this finalizer also deletes the objects that it synced."""

CREATE_NAMESPACE: Final = "CreateNamespace=true"

RETRY: Final[dict[str, Any]] = {
    "limit": -1,  # if retries ran out, Argo CD would not even self-heal until the next commit
    "refresh": True,
    "backoff": {"duration": "10s", "factor": 2, "maxDuration": "1m"},
}
"""A layer that needs an object of another layer, such as a namespace, fails and is retried until the object
exists. With `refresh`, each retry uses the newest commit, which may contain a fix.
"""

SYNC_POLICY: Final[dict[str, Any]] = {
    "automated": {"prune": True, "selfHeal": True},
    # Do not add RespectIgnoreDifferences. It makes Argo CD apply the live value that it observed, so Argo CD
    # then owns the field and can revert a change that the real owner has just made.
    "syncOptions": ["ServerSideApply=true"],
    "retry": RETRY,
}

_PINNED_RETRY: Final = {**RETRY, "limit": 10}
"""The retry policy of an Application that a rollout has pinned to a commit. Argo CD retries a sync at the
commit that it started with, so without a limit a rejected sync would block the commit that fixes it.
"""


def _ignored_differences(layer: str, regions: Sequence[Region]) -> Iterator[dict[str, Any]]:
    """Yield `ignoreDifferences` entries for the fields that other controllers or administrators set.

    If the manifests omit such a field, server-side apply does not change it either.
    """
    replicas = {"jsonPointers": ["/spec/replicas"]}
    if _contains_api(layer, regions):
        # the autoscaler sets the replica count
        yield _ignore_rule("apps", "Deployment", names.API, **replicas)
    if layer == "dwcp":
        # Administrators scale the replica store to zero while its volume is restored.
        yield _ignore_rule("apps", "StatefulSet", names.DWCP_STORE, **replicas)
    if layer != "core":
        return
    # The operator sets the replica count, after it has added or removed etcd members.
    yield _ignore_rule("apps", "StatefulSet", names.CONSENSUS, **replicas)
    # Argo Rollouts changes fields that Git also sets, because a selector or a list of routes cannot have two
    # owners.
    if any(each.api.is_judged for each in regions):
        yield _ignore_rule(
            "", "Service", names.API, jsonPointers=[f"/spec/selector/{api_rollout.HASH_LABEL}"]
        )
    if any(api_rollout.is_weighted(each) for each in regions):
        weights = [".spec.http[].route[].weight"]
        yield _ignore_rule("networking.istio.io", "VirtualService", names.API, jqPathExpressions=weights)


def _ignore_rule(group: str, kind: str, name: str, **fields: list[str]) -> dict[str, Any]:
    return {"group": group, "kind": kind, "name": name, "namespace": names.NAMESPACE, **fields}


def root_application(layer: str, argocd: ArgoCd, path: str) -> Manifest:
    """Return the root Application of a layer, which syncs the directory `path` to Argo CD's own cluster.

    Administrators apply it manually and sync it by name.
    """
    spec = {
        "project": argocd.project or names.fleet_project(layer),
        "source": _source(argocd, path),
        "destination": Destination.in_cluster().manifest(argocd.namespace),
        "syncPolicy": SYNC_POLICY,
    }
    name = names.argocd_application(layer)
    return argocd_object(
        argocd, "Application", name, spec, labels={labels.PART: layer}, annotations=SERVER_SIDE_DIFF
    )


def region_application(
    layer: str, argocd: ArgoCd, region: Region, destination: Destination, namespace: str
) -> Manifest:
    """Return the Application that syncs one layer of one region to `destination`.

    `namespace` can be any namespace that the layer's project allows, because every generated object sets its
    own.
    """
    name = names.region_application(region.environment, region.name, layer)
    spec = _region_spec(layer, argocd, region.name, destination, namespace, [region])
    app_labels = _labels(region.environment, region.name, layer)
    return argocd_object(argocd, "Application", name, spec, labels=app_labels, annotations=SERVER_SIDE_DIFF)


def application_set(layer: str, argocd: ArgoCd, regions: Sequence[Region], namespace: str) -> Manifest:
    """Return the hub's ApplicationSet for one layer of the `regions` of an environment.

    It creates one Application per region. For a region-by-region rollout, it instead creates one rollout
    Application, which creates the others in the order of the fleet file.
    """
    environment = regions[0].environment
    if rolls_out(argocd, regions):
        body = _sequential_spec(layer, argocd, environment)
    else:
        body = _parallel_spec(layer, argocd, regions, namespace)
    name = names.application_set(environment, layer)
    spec = {"goTemplate": True, "goTemplateOptions": ["missingkey=error"], **body}
    return argocd_object(
        argocd, "ApplicationSet", name, spec, labels={labels.ENVIRONMENT: environment, labels.PART: layer}
    )


def rolls_out(argocd: ArgoCd, regions: Sequence[Region]) -> bool:
    """Return whether these regions of one environment are deployed one after another."""
    return argocd.region_by_region and len(regions) > 1


def _parallel_spec(layer: str, argocd: ArgoCd, regions: Sequence[Region], namespace: str) -> dict[str, Any]:
    environment = regions[0].environment
    elements = [{"region": region.name, "cluster": region.cluster_of(layer)} for region in regions]
    destination = Destination.named("{{.cluster}}")
    return {
        "generators": [{"list": {"elements": elements}}],
        "template": {
            "metadata": {
                "name": names.region_application(environment, "{{.region}}", layer),
                "labels": _labels(environment, "{{.region}}", layer),
                "annotations": SERVER_SIDE_DIFF,
            },
            "spec": _region_spec(layer, argocd, "{{.region}}", destination, namespace, regions),
        },
        # Removing a region from the fleet file stops its syncs, but never deletes its workloads.
        "syncPolicy": {"preserveResourcesOnDeletion": True},
    }


def _sequential_spec(layer: str, argocd: ArgoCd, environment: str) -> dict[str, Any]:
    path = argocd.path(f"argocd/{argocd_rollout.directory(environment, layer)}")
    return {
        "generators": [{"list": {"elements": [{"path": path}]}}],
        "template": {
            "metadata": {
                "name": names.rollout_application(environment, layer),
                "labels": {labels.ENVIRONMENT: environment, labels.PART: layer},
                "annotations": SERVER_SIDE_DIFF,
                # Deletion cascades to the regions' Applications. Those have no finalizer, so the workloads
                # stay.
                "finalizers": [FINALIZER],
            },
            "spec": {
                "project": argocd.project or names.rollout_project(layer),
                "source": argocd_rollout.source(argocd, "{{.path}}"),
                "destination": Destination.in_cluster().manifest(argocd.namespace),
                "syncPolicy": SYNC_POLICY,
            },
        },
    }


def rollout_applications(
    layer: str, argocd: ArgoCd, regions: Sequence[Region], namespace: str
) -> list[Manifest]:
    """Return the Applications that a rollout creates, without the commit that the rollout sets."""
    applications = []
    for position, region in enumerate(regions):
        destination = Destination.named(region.cluster_of(layer))
        application = region_application(layer, argocd, region, destination, namespace)
        application["metadata"]["annotations"][labels.SYNC_WAVE] = str(position)
        del application["spec"]["source"]["targetRevision"]
        application["spec"]["syncPolicy"] |= {"retry": _PINNED_RETRY}
        applications.append(application)
    return applications


def _region_spec(
    layer: str,
    argocd: ArgoCd,
    region: str,
    destination: Destination,
    namespace: str,
    regions: Sequence[Region],
) -> dict[str, Any]:
    """Return the spec of a region's Application.

    `region` is the name of the region, or a template placeholder for it. `regions` are the regions that share
    this spec.
    """
    spec: dict[str, Any] = {
        "project": argocd.project or names.argocd_application(layer),
        "source": _source(argocd, layer_directory(regions[0].environment, region, layer)),
        "destination": destination.manifest(namespace),
        "syncPolicy": dict(SYNC_POLICY),
    }
    options = list(SYNC_POLICY["syncOptions"])
    if layer == "core" and any(each.api.is_judged for each in regions):
        # Otherwise each apply would briefly revert the fields that Argo Rollouts set in an unchanged object.
        options.append("ApplyOutOfSyncOnly=true")
    if layer == names.FEDERATION:
        # Git sets the initial replica count here. Later syncs must not undo the autoscaler's.
        options.append("RespectIgnoreDifferences=true")
    if creates_namespace(layer):
        options.append(CREATE_NAMESPACE)
    spec["syncPolicy"]["syncOptions"] = options
    if ignored := list(_ignored_differences(layer, regions)):
        spec["ignoreDifferences"] = ignored
    return spec


def creates_namespace(layer: str) -> bool:
    """Return whether Argo CD creates this layer's namespace if it is missing. Another layer manages it.

    When someone deletes a namespace, Argo CD starts to restore the first deleted objects while the namespace
    is still terminating. It then retries only those objects, indefinitely, and never recreates the namespace.
    """
    return layer in ("dwcp", "monitoring")


def _contains_api(layer: str, regions: Sequence[Region]) -> bool:
    if layer == names.FEDERATION:
        return any(each.federated for each in regions)
    return layer == "core" and any(each.federation is None for each in regions)


def _source(argocd: ArgoCd, path: str) -> dict[str, Any]:
    return {
        "repoURL": argocd.repo_url,
        "targetRevision": argocd.revision,
        "path": argocd.path(path),
        "directory": {"recurse": True},
    }


def _labels(environment: str, region: str, layer: str) -> dict[str, str]:
    return {labels.ENVIRONMENT: environment, labels.REGION: region, labels.PART: layer}
