"""The API as a Rollout, where a new version is judged before it takes over.

The Deployment stays, and only holds the pods' template. A Deployment that left Git would be deleted while its
pods serve: so the Rollout refers to it, takes its pods over one by one, and Argo CD never deletes either.
`docs/guides/upgrade-and-rollback.md` says how to go back.
"""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.access import ports
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import metrics
from charts_py.contract.region import Region
from charts_py.resources.admission import match_writes, mutating_policy
from charts_py.resources.monitoring import service_levels
from charts_py.resources.objects import MAY_BE_MISSING, add_on, manifest

API_VERSION: Final = "argoproj.io/v1alpha1"
DEPLOYMENT: Final = {"apiVersion": "apps/v1", "kind": "Deployment", "name": names.API}

SHARED_SPEC: Final = {"revisionHistoryLimit": 5, "progressDeadlineSeconds": 600, "minReadySeconds": 10}
"""What Deployment and Rollout have in common."""

CANARY_PERCENT: Final = 10

HASH_LABEL: Final = "rollouts-pod-template-hash"
"""The label by which Argo Rollouts tells versions apart. It writes it into the selectors of Services."""

ROUTES: Final = ("download", "read", "write")
"""Of the VirtualService: those whose weights Argo Rollouts sets."""

_object: Final = partial(manifest, app=names.API, component="api")


def manifests(region: Region) -> list[Manifest]:
    """The Rollout with all that it needs beside Services and routes; nothing where pods just roll."""
    if not region.api.is_judged:
        return []
    return [
        *_initial_replicas_policy(region),
        analysis_template(region.monitoring.namespace),
        _rollout(region),
    ]


def scale_target(region: Region) -> dict[str, str]:
    """What autoscalers point at."""
    return (
        {**DEPLOYMENT, "apiVersion": API_VERSION, "kind": "Rollout"} if region.api.is_judged else DEPLOYMENT
    )


def is_weighted(region: Region) -> bool:
    """Whether the mesh gives a canary its share of the requests. It only leads those to the public host;
    without it the share of the pods decides."""
    return region.api.strategy == "canary" and region.service_mesh.enabled and region.api.host is not None


def new_version_service(region: Region) -> str | None:
    """The Service of a new version's pods, where it has one of its own."""
    if region.api.strategy == "blueGreen":
        return names.API_PREVIEW
    return names.API_CANARY if is_weighted(region) else None


def _rollout(region: Region) -> Manifest:
    """Without replicas, as the Deployment. Its selector and its template are the Deployment's."""
    options = f"{MAY_BE_MISSING[labels.SYNC_OPTIONS]},Prune=false"
    spec = {
        **SHARED_SPEC,
        "progressDeadlineAbort": True,
        "workloadRef": {**DEPLOYMENT, "scaleDown": "progressively"},
        "strategy": _blue_green() if region.api.strategy == "blueGreen" else _canary(region),
    }
    return _object(
        API_VERSION,
        "Rollout",
        names.API,
        namespace=names.NAMESPACE,
        version=region.version,
        annotations={labels.SYNC_OPTIONS: options},
        spec=spec,
    )


def _blue_green() -> dict[str, Any]:
    """The old pods stay until the new ones have been judged, so that the way back takes no time."""
    return {
        "blueGreen": {
            "activeService": names.API,
            "previewService": names.API_PREVIEW,
            "postPromotionAnalysis": _analysis_reference(),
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
    """Git doesn't say how many pods run. Argo Rollouts would begin with one, and take the Deployment's away
    as soon as that one is ready."""
    minimum = region.api.min_replicas
    replicas = f"params.spec.replicas > {minimum} ? params.spec.replicas : {minimum}"
    return mutating_policy(
        names.API_SIZE_POLICY,
        app=names.API,
        component="api",
        requests=match_writes(
            "argoproj.io/v1alpha1", "rollouts", operations=["CREATE"], resource_names=[names.API]
        ),
        conditions={"no-size": "!has(object.spec.replicas)"},
        patch=f"op: 'add', path: '/spec/replicas', value: {replicas}",
        param_kind={"apiVersion": DEPLOYMENT["apiVersion"], "kind": DEPLOYMENT["kind"]},
        param_ref={"name": names.API, "namespace": names.NAMESPACE, "parameterNotFoundAction": "Allow"},
    )


HASH_ARGUMENT: Final = "hash"
"""The argument that holds the part of their names by which pods of one version know each other."""

WINDOW: Final = "2m"
"""Four scrapes: a rate needs two, and one may be missed."""

MEASUREMENTS: Final = 5

_NEW_PODS: Final = f'job="{names.API}", pod=~"{names.API}-{{{{args.{HASH_ARGUMENT}}}}}-.+"'
"""The labels of the new version's pods."""


def _analysis_reference() -> dict[str, Any]:
    """What a Rollout says to have its newest pods judged."""
    newest = {"name": HASH_ARGUMENT, "valueFrom": {"podTemplateHashValue": "Latest"}}
    return {"templates": [{"templateName": names.API}], "args": [newest]}


def analysis_template(namespace: str) -> Manifest:
    """One measurement a minute, as soon as there are rates. The second bad one ends it. namespace: that of
    Prometheus."""
    address = f"http://{names.PROMETHEUS_SERVICE}.{namespace}.svc:{ports.PROMETHEUS_HTTP.number}"
    spec = {
        "args": [{"name": HASH_ARGUMENT}],
        "metrics": [
            _metric("error-rate", error_rate_query(), address, service_levels.MAX_ERROR_RATE),
            _metric("p95-seconds", p95_latency_query(), address, service_levels.MAX_P95_SECONDS),
        ],
    }
    return add_on(
        API_VERSION,
        "AnalysisTemplate",
        names.API,
        namespace=names.NAMESPACE,
        app=names.API,
        component="api",
        spec=spec,
    )


def error_rate_query() -> str:
    """The share of requests that failed by the API's own fault."""
    return service_levels.failed_requests(WINDOW, _NEW_PODS)


def p95_latency_query() -> str:
    """The seconds within which 95 % of the requests were answered."""
    series = f"{metrics.HTTP_DURATION.buckets}{{{_NEW_PODS}}}[{WINDOW}]"
    return f"histogram_quantile(0.95, sum by (le) (rate({series})))"


def _metric(name: str, query: str, address: str, threshold: float) -> dict[str, Any]:
    return {
        "name": name,
        "initialDelay": WINDOW,
        "interval": "1m",
        "count": MEASUREMENTS,
        "failureLimit": 1,
        # Without requests there is no value, or none that is a number, and nothing to complain of.
        "successCondition": f"len(result) == 0 || isNaN(result[0]) || result[0] <= {threshold:g}",
        "provider": {"prometheus": {"address": address, "query": query}},
    }
