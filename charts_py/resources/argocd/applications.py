"""Build the Applications and ApplicationSets that sync each generated directory to its cluster, in order."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence, Sized
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.argocd import freezes, order
from charts_py.contract.argocd.application import RESOURCES_FINALIZER
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.repository import ARGOCD, layer_directory
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.resources.api import rollout as api_rollout
from charts_py.resources.argocd import comparison, handover, overrides, patches
from charts_py.resources.argocd import rollout as argocd_rollout
from charts_py.resources.argocd.comparison import SERVER_SIDE_DIFF
from charts_py.resources.argocd.deployed import ADOPTED
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.resources.argocd.order_policy import shard_label
from charts_py.resources.argocd.projects import Destination, argocd_object, git_source

_ROLLOUT_ANNOTATIONS: Final = {**SERVER_SIDE_DIFF, **handover.ADOPTION_ANNOTATIONS}

CREATE_NAMESPACE: Final = "CreateNamespace=true"

RETRY: Final[dict[str, Any]] = {
    "limit": -1,  # if retries ran out, Argo CD would not even self-heal until the next commit
    "refresh": True,
    "backoff": {"duration": "10s", "factor": 2, "maxDuration": "1m"},
}
"""The retry policy of add-ons, and of Applications that create Applications. With `refresh`, each retry uses
the newest commit, which may contain a fix.
"""

SYNC_POLICY: Final[dict[str, Any]] = {
    "automated": {"prune": True, "selfHeal": True},
    # Do not add RespectIgnoreDifferences. It makes Argo CD apply the live value that it observed, so Argo CD
    # then owns the field and can revert a change that the real owner has just made.
    "syncOptions": ["ServerSideApply=true"],
    "retry": RETRY,
}

EMPTIED_SYNC_POLICY: Final[dict[str, Any]] = {
    **SYNC_POLICY,
    "automated": {**SYNC_POLICY["automated"], "allowEmpty": True},
}
"""The policy of an Application whose objects were all removed. Otherwise Argo CD refuses to prune them."""

_QUICK_RETRY: Final = {**RETRY, "backoff": {**RETRY["backoff"], "maxDuration": "20s"}}
"""The retry policy of a rollout whose backoff no mutating policy ends when an override arrives."""

_REGION_RETRY: Final = {"limit": 10, "backoff": RETRY["backoff"]}
"""The retry policy of a region's Application, which retries the commit that the sync started with.

Do not add `refresh`. A confirmation approves every deletion until the sync ends, so it would also approve
those of newer commits. Without a limit, a rejected sync would block the commit that fixes it.
`sync_policies.py` removes the limit where it can also end such a sync.
"""


def _ignored_differences(layer: str, regions: Sequence[Region]) -> Iterator[dict[str, Any]]:
    """Yield `ignoreDifferences` entries for the fields that other controllers or administrators set.

    If the manifests omit such a field, server-side apply does not change it either.
    """
    if not any(region.runtime for region in regions):
        return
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
    if any(region.api.is_judged for region in regions):
        yield _ignore_rule(
            "", "Service", names.API, jsonPointers=[f"/spec/selector/{api_rollout.HASH_LABEL}"]
        )
    if any(api_rollout.is_weighted(region) for region in regions):
        weights = [".spec.http[].route[].weight"]
        yield _ignore_rule("networking.istio.io", "VirtualService", names.API, jqPathExpressions=weights)


def _ignore_rule(group: str, kind: str, name: str, **fields: list[str]) -> dict[str, Any]:
    return {"group": group, "kind": kind, "name": name, "namespace": names.NAMESPACE, **fields}


def root_application(layer: str, argocd: ArgoCd, path: str) -> Manifest:
    """Return the root Application of a layer, which syncs the directory `path` to Argo CD's own cluster.

    `novacron connect` applies it, and administrators sync it by name.
    """
    spec = {
        "project": argocd.project or names.fleet_project(layer),
        "source": git_source(argocd, argocd.path(path), {"recurse": True}),
        "destination": Destination.of_applications(argocd).manifest(argocd.namespace),
        "syncPolicy": SYNC_POLICY,
    }
    name = names.argocd_application(layer)
    return argocd_object(
        argocd, "Application", name, spec, labels={labels.PART: layer}, annotations=SERVER_SIDE_DIFF
    )


def region_application(argocd: ArgoCd, layer: RegionLayer, namespace: str) -> Manifest:
    """Return the Application that syncs one layer of one region.

    `namespace` can be any namespace that the layer's project allows, because every generated object sets its
    own.
    """
    region = layer.region
    name = names.region_application(region.environment, region.name, layer.name)
    spec = _region_spec(argocd, region.name, layer.destination, namespace, [layer])
    app_labels = _labels(region.environment, layer.name, region.name)
    application = argocd_object(
        argocd, "Application", name, spec, labels=app_labels, annotations=_region_annotations(argocd)
    )
    return patches.merged(application, layer.settings.application)


def _region_annotations(argocd: ArgoCd) -> dict[str, str]:
    return {**comparison.diff_annotation(argocd), labels.PRUNES_REMOVED: "true"}


def application_set(argocd: ArgoCd, layers: Sequence[RegionLayer], namespace: str) -> Manifest:
    """Return the hub's ApplicationSet that creates one Application for each region of a layer."""
    environment, name = layers[0].region.environment, layers[0].name
    template = _region_template(argocd, layers, namespace)
    elements = []
    generators: list[dict[str, Any]] = []
    for layer in layers:
        element = {"region": layer.region.name, "cluster": layer.destination.value}
        if layer.override is None:
            elements.append(element)
        else:
            pinned = overrides.with_override(template, layer)
            generators.append({"list": {"elements": [element], "template": pinned}})
    if elements:
        generators.insert(0, {"list": {"elements": elements}})

    body = {
        "generators": generators,
        "template": template,
        # Removing a region from the fleet file stops its syncs, but never deletes its workloads.
        "syncPolicy": {"preserveResourcesOnDeletion": True},
        # The controller removes every other annotation that the template does not have.
        "preservedFields": {"annotations": [labels.DELETION_APPROVED]},
    }
    return _application_set(argocd, environment, name, body)


def _region_template(argocd: ArgoCd, layers: Sequence[RegionLayer], namespace: str) -> dict[str, Any]:
    environment, name = layers[0].region.environment, layers[0].name
    destination = Destination.named("{{.cluster}}")
    template = {
        "metadata": {
            "name": names.region_application(environment, "{{.region}}", name),
            "labels": _labels(environment, name, "{{.region}}"),
            "annotations": _region_annotations(argocd),
        },
        "spec": _region_spec(argocd, "{{.region}}", destination, namespace, layers),
    }
    return patches.merged(template, layers[0].settings.application)


def rollout_application_set(argocd: ArgoCd, layers: Sequence[RegionLayer]) -> Manifest:
    """Return the hub's ApplicationSet that creates the rollout of a layer, in place of `application_set`."""
    environment, layer = layers[0].region.environment, layers[0].name
    name = names.rollout_application(environment, layer)
    body = _parent_spec(argocd, environment, layer, name, argocd_rollout.source(argocd, "{{.path}}"))
    body["template"]["metadata"]["annotations"] = _ROLLOUT_ANNOTATIONS
    if adopted := [each.region.name for each in layers if ADOPTED in each.handovers]:
        applications = [names.region_application(environment, region, layer) for region in adopted]
        body = handover.keeping_applications(body, applications)
    return _application_set(argocd, environment, layer, body)


def charts_application_set(argocd: ArgoCd, environment: str) -> Manifest:
    """Return the hub's ApplicationSet for an environment whose charts have separate Applications.

    It creates one Application, which creates those of the charts in the order of their dependencies.
    """
    # Each chart's directory also has the Jsonnet file of its rollout.
    source = git_source(argocd, "{{.path}}", {"recurse": True, "exclude": "*.jsonnet"})
    body = _parent_spec(argocd, environment, names.APP_PART, names.charts_application(environment), source)
    return _application_set(argocd, environment, names.APP_PART, body)


def chart_rollout_application(argocd: ArgoCd, environment: str, layer: str) -> Manifest:
    """Return the Application that rolls out a chart to the regions of an environment."""
    source = argocd_rollout.source(argocd, _rollout_path(argocd, environment, layer))
    source["directory"]["include"] = "*.jsonnet"
    name = names.rollout_application(environment, layer)
    parent = _parent_spec(argocd, environment, layer, name, source)["template"]
    application = argocd_object(argocd, "Application", name, parent["spec"], annotations=_ROLLOUT_ANNOTATIONS)
    return patches.merged(application, {"metadata": parent["metadata"]})


def rolls_out(argocd: ArgoCd, regions: Sized) -> bool:
    """Return whether these regions of one environment are deployed one after another."""
    return argocd.region_by_region and len(regions) > 1


def _application_set(argocd: ArgoCd, environment: str, layer: str, body: dict[str, Any]) -> Manifest:
    name = names.application_set(environment, layer)
    spec = {"goTemplate": True, "goTemplateOptions": ["missingkey=error"], **body}
    return argocd_object(argocd, "ApplicationSet", name, spec, labels=_labels(environment, layer))


def _rollout_path(argocd: ArgoCd, environment: str, layer: str) -> str:
    return argocd.path(f"{ARGOCD}/{argocd_rollout.directory(environment, layer)}")


def _parent_spec(
    argocd: ArgoCd, environment: str, layer: str, name: str, source: dict[str, Any]
) -> dict[str, Any]:
    """Return the generator and the template of an Application that creates other Applications."""
    metadata = {
        "name": name,
        "labels": _labels(environment, layer),
        "annotations": SERVER_SIDE_DIFF,
        # Deletion cascades to the regions' Applications. Those have no finalizer, so the workloads stay.
        "finalizers": [RESOURCES_FINALIZER],
    }
    spec: dict[str, Any] = {
        "project": argocd.project or names.rollout_project(layer.partition("/")[0]),
        "source": source,
        "destination": Destination.of_applications(argocd).manifest(argocd.namespace),
        "syncPolicy": SYNC_POLICY if argocd.has_mutating_policies else {**SYNC_POLICY, "retry": _QUICK_RETRY},
    }
    if argocd_rollout.refreshes_regions(argocd):
        spec["ignoreDifferences"] = [argocd_rollout.IGNORE_REFRESH]
    return {
        "generators": [{"list": {"elements": [{"path": _rollout_path(argocd, environment, layer)}]}}],
        "template": {"metadata": metadata, "spec": spec},
    }


def rollout_applications(
    argocd: ArgoCd, layers: Sequence[RegionLayer], namespace: str, previous_waves: Mapping[str, int]
) -> list[Manifest]:
    """Return the Applications that a rollout creates, without the commit that the rollout sets."""
    regions = [layer.region.name for layer in layers]
    waves = argocd_rollout.region_waves(argocd, regions, previous_waves)
    ordering = {}
    if argocd.region_by_region:
        ordering = order.to_annotations(argocd_rollout.group_regions(argocd, regions), argocd.soak_seconds)
    held = overrides.held_regions(argocd, layers[0].name, regions)
    applications = []
    for layer in layers:
        application = region_application(argocd, layer, namespace)
        annotations, spec = application["metadata"]["annotations"], application["spec"]
        annotations[labels.SYNC_WAVE] = str(waves[layer.region.name])
        annotations |= argocd_rollout.PINNED_ANNOTATIONS | ordering
        annotations |= freezes.to_annotations(argocd.freezes)
        if ordering:
            application["metadata"]["labels"] |= shard_label(layer.region.environment, layer.name)
        if layer.has_late_hooks:
            annotations[labels.HAS_HOOKS] = "true"
        if argocd_rollout.refreshes_regions(argocd):
            annotations[labels.REFRESH] = "normal"
        if layer.handovers:
            annotations[labels.HANDOVER] = ",".join(sorted(layer.handovers))
        if layer.released:
            rules = handover.ignore_rules(layer.released)
            spec["ignoreDifferences"] = [*spec.get("ignoreDifferences", ()), *rules]
        del spec["source"]["targetRevision"]
        if layer.region.name in held:
            application = overrides.held_copy(application, held[layer.region.name])
        applications.append(overrides.with_override(application, layer))
    return applications


def _region_spec(
    argocd: ArgoCd, region_name: str, destination: Destination, namespace: str, layers: Sequence[RegionLayer]
) -> dict[str, Any]:
    """Return the spec of a region's Application.

    `region_name` may be a template placeholder. `layers` are those of the regions that share this spec.
    """
    environment, layer = layers[0].region.environment, layers[0].name
    path = argocd.path(layer_directory(environment, region_name, layer))
    regions = [entry.region for entry in layers if entry.objects]
    # Argo CD does not count hooks when it checks whether a sync would prune everything.
    is_emptied = any(entry.has_only_hooks or not entry.objects for entry in layers)
    spec: dict[str, Any] = {
        "project": argocd.project or names.layer_project(environment, layer),
        "source": git_source(argocd, path, {"recurse": True}),
        "destination": destination.manifest(namespace),
        "syncPolicy": {**(EMPTIED_SYNC_POLICY if is_emptied else SYNC_POLICY), "retry": _REGION_RETRY},
    }
    options = list(SYNC_POLICY["syncOptions"])
    if layer == "core" and any(region.api.is_judged for region in regions):
        # Otherwise each apply would briefly revert the fields that Argo Rollouts set in an unchanged object.
        options.append("ApplyOutOfSyncOnly=true")
    if layer == names.FEDERATION:
        # Git sets the initial replica count here. Later syncs must not undo the autoscaler's.
        options.append("RespectIgnoreDifferences=true")
    if creates_namespace(layer) and regions:
        options.append(CREATE_NAMESPACE)
    spec["syncPolicy"]["syncOptions"] = options
    ignored = list(_ignored_differences(layer, regions)) if regions else []
    if not argocd.admission_policies and any(map(_has_stateful_set, layers)):
        ignored.append(comparison.CLAIM_TEMPLATE_DEFAULTS)
    if ignored:
        spec["ignoreDifferences"] = ignored
    return spec


def _has_stateful_set(layer: RegionLayer) -> bool:
    return any((each.group, each.kind) == ("apps", "StatefulSet") for each in layer.objects)


def creates_namespace(layer: str) -> bool:
    """Return whether Argo CD creates this layer's namespace if it is missing. Another layer manages it.

    When someone deletes a namespace, Argo CD starts to restore the first deleted objects while the namespace
    is still terminating. It then retries only those objects, indefinitely, and never recreates the namespace.
    """
    return layer in ("dwcp", "monitoring")


def _contains_api(layer: str, regions: Sequence[Region]) -> bool:
    if layer == names.FEDERATION:
        return any(region.federated for region in regions)
    return layer == "core" and any(region.federation is None for region in regions)


def _labels(environment: str, layer: str, region: str = "") -> dict[str, str]:
    values = {
        labels.ENVIRONMENT: environment,
        labels.REGION: region,
        labels.PART: layer.partition("/")[0],
        labels.CHART: names.chart_name(layer) if names.is_chart_layer(layer) else "",
    }
    return {name: value for name, value in values.items() if value}
