"""Generate the Argo Rollout that analyzes a new API version during a canary or blue-green release.

The Deployment remains, but only to hold the pod template. If it were removed from Git, it would be deleted
while its pods were still serving. The Rollout therefore references it and replaces its pods one by one, and
Argo CD never deletes either object. `docs/guides/canary-releases.md` describes how to switch back.
"""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.deletion_protection import with_ignored_removal
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.admission import match_writes, mutating_policy
from charts_py.resources.api import analysis
from charts_py.resources.objects import MAY_BE_MISSING, add_on

API_VERSION: Final = "argoproj.io/v1alpha1"
DEPLOYMENT: Final = {"apiVersion": "apps/v1", "kind": "Deployment", "name": names.API}

SHARED_SPEC: Final = {"revisionHistoryLimit": 5, "progressDeadlineSeconds": 600, "minReadySeconds": 10}
"""The spec fields that the Deployment and the Rollout share."""

CANARY_PERCENT: Final = 10

HASH_LABEL: Final = "rollouts-pod-template-hash"
"""The label by which Argo Rollouts distinguishes versions. Argo Rollouts adds it to Service selectors."""

ROUTES: Final = ("download", "read", "write")
"""The VirtualService routes whose weights Argo Rollouts sets."""

_object: Final = partial(add_on, API_VERSION, namespace=names.NAMESPACE, app=names.API, component="api")


def manifests(region: Region) -> list[Manifest]:
    if not region.api.is_judged:
        return []
    return [
        *_initial_replicas_policy(region),
        _object("AnalysisTemplate", names.API, spec=analysis.template_spec(region)),
        _rollout(region),
    ]


def scale_target(region: Region) -> dict[str, str]:
    return (
        {**DEPLOYMENT, "apiVersion": API_VERSION, "kind": "Rollout"} if region.api.is_judged else DEPLOYMENT
    )


def is_weighted(region: Region) -> bool:
    """Return whether the mesh routes a weighted share of the requests to the canary.

    The mesh routes only requests to the public host. Without such a route, the canary's share of the pods
    determines its share of the requests.
    """
    return region.api.strategy == "canary" and region.service_mesh.enabled and region.api.host is not None


def new_version_service(region: Region) -> str | None:
    """Return the name of the Service that selects only the new version's pods, or None if there is none."""
    if region.api.strategy == "blueGreen":
        return names.API_PREVIEW
    return names.API_CANARY if is_weighted(region) else None


def _rollout(region: Region) -> Manifest:
    """Return the Rollout. Like the Deployment, whose selector and template it uses, it omits `replicas`.

    It has no `rollbackWindow`, because Argo Rollouts chooses the versions in that window by their age alone.
    Even a window of one revision skips the analysis of a version that failed just before the stable one.
    """
    options = f"{MAY_BE_MISSING[labels.SYNC_OPTIONS]},Prune=false"
    spec = {
        **SHARED_SPEC,
        "progressDeadlineAbort": True,
        "workloadRef": {**DEPLOYMENT, "scaleDown": "progressively"},
        "strategy": _blue_green() if region.api.strategy == "blueGreen" else _canary(region),
    }
    annotations = {labels.SYNC_OPTIONS: options}
    return _object("Rollout", names.API, version=region.version, annotations=annotations, spec=spec)


def _blue_green() -> dict[str, Any]:
    """Return a strategy that keeps the old pods until the analysis ends, so that a rollback is immediate."""
    return {
        "blueGreen": {
            "activeService": names.API,
            "previewService": names.API_PREVIEW,
            "postPromotionAnalysis": _analysis_reference(),
            # Stop a replaced version at once. Argo Rollouts would skip the analysis of a version whose pods
            # are waiting to be stopped, even if that version has just failed.
            "scaleDownDelayRevisionLimit": 0,
        }
    }


def _canary(region: Region) -> dict[str, Any]:
    canary: dict[str, Any] = {"maxSurge": 1, "maxUnavailable": 0}
    if is_weighted(region):
        canary |= {
            "stableService": names.API,
            "canaryService": names.API_CANARY,
            "trafficRouting": {"istio": {"virtualService": {"name": names.API, "routes": list(ROUTES)}}},
        }
    canary["steps"] = [{"setWeight": CANARY_PERCENT}, {"analysis": _analysis_reference()}]
    return {"canary": canary}


def _initial_replicas_policy(region: Region) -> list[Manifest]:
    """Return a policy giving a new Rollout the Deployment's replica count, or `api.minReplicas` if higher.

    Git does not set `replicas`. Argo Rollouts would otherwise start with one pod, and remove the Deployment's
    pods as soon as that pod was ready.

    The policy is never pruned. When its binding is deleted, the API server stops watching Deployments until
    it restarts, and a recreated policy would read an outdated replica count (kubernetes/kubernetes#130887).
    """
    minimum = region.api.min_replicas
    replicas = f"params.spec.replicas > {minimum} ? params.spec.replicas : {minimum}"
    objects = mutating_policy(
        names.API_SIZE_POLICY,
        app=names.API,
        component="api",
        requests=match_writes(API_VERSION, "rollouts", operations=["CREATE"], resource_names=[names.API]),
        conditions={"no-size": "!has(object.spec.replicas)"},
        patches=[f"op: 'add', path: '/spec/replicas', value: {replicas}"],
        param_kind={"apiVersion": DEPLOYMENT["apiVersion"], "kind": DEPLOYMENT["kind"]},
        param_ref={"name": names.API, "namespace": names.NAMESPACE, "parameterNotFoundAction": "Allow"},
        annotations={labels.SYNC_OPTIONS: "Prune=false"},
    )
    return [with_ignored_removal(each) for each in objects]


def _analysis_reference() -> dict[str, Any]:
    """Return the Rollout fields that run the analysis on the newest pods."""
    newest = {"name": analysis.HASH_ARGUMENT, "valueFrom": {"podTemplateHashValue": "Latest"}}
    return {"templates": [{"templateName": names.API}], "args": [newest]}
