"""Applications and ApplicationSets: which folder goes to which cluster, and in which order."""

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
"""Argo CD asks the API server what an apply would change. Otherwise it would take defaults that the API
server fills in for a difference, above all those inside volumeClaimTemplates and the lists of custom
resources."""

FINALIZER: Final = "resources-finalizer.argocd.argoproj.io"
"""Deleting an Application that carries it deletes what it delivered."""

CREATE_NAMESPACE: Final = "CreateNamespace=true"

RETRY: Final[dict[str, Any]] = {
    "limit": -1,  # never give up: Argo CD would not even heal the part until the next commit
    "refresh": True,
    "backoff": {"duration": "10s", "factor": 2, "maxDuration": "1m"},
}
"""A part that needs something of another part, such as a namespace, fails and is tried again until it is
there. With `refresh` the next try takes the newest commit, which may hold a fix."""

SYNC_POLICY: Final[dict[str, Any]] = {
    "automated": {"prune": True, "selfHeal": True},
    # Without RespectIgnoreDifferences: that writes the value that Argo CD saw into what it applies, so that
    # Argo CD owns the field from then on, and sets it back when its owner has just changed it.
    "syncOptions": ["ServerSideApply=true"],
    "retry": RETRY,
}

_PINNED_RETRY: Final = {**RETRY, "limit": 10}
"""Of an Application that a rollout gave a commit. Argo CD tries a sync again at the commit that it began
with: without an end, one that is refused would keep out the commit that mends it."""


def _ignored_differences(layer: str, regions: Sequence[Region]) -> Iterator[dict[str, Any]]:
    """What others set, so that Argo CD must not compare it. Where the tree leaves it out, server-side apply
    doesn't touch it either."""
    replicas = {"jsonPointers": ["/spec/replicas"]}
    if _contains_api(layer, regions):
        yield _ignore_rule("apps", "Deployment", names.API, **replicas)  # an autoscaler decides how many run
    if layer == "dwcp":
        # People stop the store while its volume is restored.
        yield _ignore_rule("apps", "StatefulSet", names.DWCP_STORE, **replicas)
    if layer != "core":
        return
    # The operator adds and removes members before it changes the number of pods.
    yield _ignore_rule("apps", "StatefulSet", names.CONSENSUS, **replicas)
    # Argo Rollouts changes objects that Git holds whole: neither a selector nor a list of routes can have two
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
    """What people apply by hand and sync by name: it delivers the folder `path` to Argo CD itself."""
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
    """One part of one region, delivered to the cluster `to`. namespace: one that the part's project allows;
    every object of the tree names its own."""
    name = names.region_application(region.environment, region.name, layer)
    spec = _region_spec(layer, argocd, region.name, destination, namespace, [region])
    app_labels = _labels(region.environment, region.name, layer)
    return argocd_object(argocd, "Application", name, spec, labels=app_labels, annotations=SERVER_SIDE_DIFF)


def application_set(layer: str, argocd: ArgoCd, regions: Sequence[Region], namespace: str) -> Manifest:
    """One part of all `regions` of an environment, delivered by the hub.

    Makes each region's Application, or, where regions wait for each other, the one Application that makes
    them in the order of the fleet file.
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
    """Whether these regions of one environment wait for each other."""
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
        # Taking a region out of the fleet file stops delivery; it never deletes what runs there.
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
                # Takes the regions' Applications along. They have none, so what runs there stays.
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
    """The Applications that a rollout makes, without the commit that they get from it."""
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
    """region: its name, or what stands for it. of: the regions that share this text."""
    spec: dict[str, Any] = {
        "project": argocd.project or names.argocd_application(layer),
        "source": _source(argocd, layer_directory(regions[0].environment, region, layer)),
        "destination": destination.manifest(namespace),
        "syncPolicy": dict(SYNC_POLICY),
    }
    options = list(SYNC_POLICY["syncOptions"])
    if layer == "core" and any(each.api.is_judged for each in regions):
        # Each apply would undo what Argo Rollouts has set in an unchanged object, until it sets that again.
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
    """Whether this part makes its namespace where there is none. Another part holds the namespace itself.

    When people delete a namespace, Argo CD begins to bring back the first objects that are gone while the
    namespace is still on its way out. It tries just these again, without an end, and never the namespace.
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
