"""Generate the regional API server: its Deployment, Services, autoscalers and disruption budget."""

from __future__ import annotations

import json
from functools import partial
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.access import ports
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands, shutdown_timing
from charts_py.contract.region import Region
from charts_py.contract.schema.quantity import canonical
from charts_py.contract.schema.setting import to_plain_data
from charts_py.resources import certificates, pods, rbac
from charts_py.resources.api import rollout as api_rollout
from charts_py.resources.dwcp import agent_pod
from charts_py.resources.mesh.sidecar import in_mesh
from charts_py.resources.monitoring import traces
from charts_py.resources.nodes import lost_node, spot
from charts_py.resources.objects import MAY_BE_MISSING, disruption_budget, manifest

COMPONENT: Final = "api"

_object: Final = partial(manifest, namespace=names.NAMESPACE, app=names.API, component=COMPONENT)

REQUESTS_METRIC: Final = "http_requests_per_second"
"""The name of the per-pod request rate in the custom metrics API."""

TOKENS_VOLUME: Final = "tokens"


def manifests(region: Region) -> list[Manifest]:
    new_version = api_rollout.new_version_service(region)
    return [
        *rbac.service_account_with_roles(names.API, {}, component=COMPONENT),
        _service(names.API, selector=labels.selector(names.API)),
        *(certificates.for_app(region, names.API, component=COMPONENT) if _has_client_cert(region) else []),
        # Argo Rollouts sets the selector of the canary or preview Service.
        *([] if new_version is None else [_service(new_version)]),
        *_all_versions_service(region),
        # In a federation, Karmada provides the pods and scales them.
        *([] if region.federation is not None else [workload(region), autoscaler(region)]),
        *api_rollout.manifests(region),
        *([_recommender(region)] if region.api.recommender else []),
        # 10% is rounded up, so a drain can always make progress. Unhealthy pods never block a drain.
        disruption_budget(names.API, component=COMPONENT, maxUnavailable="10%"),
    ]


def _all_versions_service(region: Region) -> list[Manifest]:
    """Return a Service without clients, which keeps the sidecars of every version configured.

    Istio removes a sidecar's inbound route as soon as no Service selects its pod. When Argo Rollouts switches
    a selector, the old pods would answer 503 to the requests that the gateway still sends them.
    """
    if not (region.api.is_judged and in_mesh(region, names.API)):
        return []
    return [_service(names.API_ALL_VERSIONS, selector=labels.selector(names.API))]


def _has_client_cert(region: Region) -> bool:
    """Return whether the API authenticates to etcd with its own certificate. In a mesh, sidecars do that."""
    return not in_mesh(region, names.API)


def scales_by_requests(region: Region) -> bool:
    """Return whether the autoscaler uses the request rate in addition to CPU usage."""
    return region.monitoring.prometheus and region.api.requests_per_second is not None


def workload(region: Region) -> Manifest:
    """Return the Deployment. It omits `replicas`, which the autoscaler owns from the first commit.

    An update adds one pod at a time, and removes an old pod only after its replacement has been ready for
    `minReadySeconds`.
    """
    spec = {
        **api_rollout.SHARED_SPEC,
        "strategy": pods.SURGE_STRATEGY,
        "selector": labels.match_labels(names.API),
        "template": {
            "metadata": pods.metadata(region, names.API, component=COMPONENT, annotations=pods.EVICTABLE),
            "spec": _pod(region),
        },
    }
    return _object(
        "apps/v1",
        "Deployment",
        names.API,
        version=region.version,
        annotations=pods.certificate_annotations(region, names.API) if _has_client_cert(region) else {},
        spec=spec,
    )


def _service(name: str, **fields: Any) -> Manifest:
    http = pods.service_port(ports.API_HTTP, number=ports.API_SERVICE_PORT)
    spec = {"type": "ClusterIP", **fields, "ports": [http, pods.service_port(ports.API_METRICS)]}
    return _object("v1", "Service", name, spec=spec)


def _pod(region: Region) -> dict[str, Any]:
    on_spot = region.api.spot and region.cloud.spot_labels
    return pods.spec(
        _container(region),
        account=names.API,
        priority=names.PRIORITY_SERVING,
        grace_seconds=shutdown_timing.API_GRACE_SECONDS,
        affinity=spot.preferred_affinity(region.cloud) if on_spot else None,
        tolerations=[*(spot.tolerations(region.cloud) if on_spot else []), *lost_node.tolerations()],
        topologySpreadConstraints=[_spread(labels.ZONE), _spread(labels.HOSTNAME)],
        volumes=[
            # Without the Secret, the server starts but authenticates no client.
            pods.secret_volume(TOKENS_VOLUME, names.API_TOKENS, optional=True),
            *([agent_pod.token_volume(optional=True)] if region.dwcp.enabled else []),
            *([pods.tls_volume(names.API, optional=True)] if _has_client_cert(region) else []),
            pods.TMP_VOLUME,
        ],
    )


def _spread(topology: str) -> dict[str, Any]:
    """Return a constraint that spreads pods evenly over `topology` where possible.

    Only pods of the same revision are counted, so that a rollout does not end unbalanced. A pod that the
    autoscaler adds still runs if it cannot be placed evenly.
    """
    return {
        **pods.spread_over_hosts(names.API),
        "topologyKey": topology,
        # The revision labels of a Deployment and of a Rollout. Kubernetes ignores the one that a pod lacks.
        "matchLabelKeys": ["pod-template-hash", api_rollout.HASH_LABEL],
    }


def _container(region: Region) -> dict[str, Any]:
    return pods.container(
        names.API_CONTAINER,
        region.image("api"),
        args=commands.role_arguments("api"),
        env=[
            *pods.environment(region),
            _cores_variable(),
            *pods.variables(_feature_variables(region)),
            *traces.environment(region, names.API),
        ],
        ports=pods.container_ports(names.API),
        resources=region.api.resources.manifest(),
        **pods.probes(names.API, startup_seconds=60),
        lifecycle=pods.pre_stop_sleep(shutdown_timing.API_PRE_STOP_SECONDS),
        mounts=[
            {"name": TOKENS_VOLUME, "mountPath": commands.TOKENS_MOUNT, "readOnly": True},
            *([agent_pod.TOKEN_MOUNT] if region.dwcp.enabled else []),
            *([pods.TLS_MOUNT] if _has_client_cert(region) else []),
            pods.TMP_MOUNT,
        ],
    )


def _cores_variable() -> dict[str, Any]:
    """Return the variable that holds the CPU request, rounded up to whole cores.

    The server runs one process per core. A process uses at most one core, so with fewer processes a large pod
    would never reach the CPU usage at which the autoscaler adds a pod.
    """
    source = {"resource": "requests.cpu", "divisor": "1"}
    return {"name": commands.CORES_VARIABLE, "valueFrom": {"resourceFieldRef": source}}


def _feature_variables(region: Region) -> dict[str, str]:
    variables = {}
    if not region.dwcp.enabled:  # The API then does not report agents as missing.
        variables[commands.AGENTS_VARIABLE] = commands.NO_AGENTS
    if region.api.sign_on is not None:
        # Kubernetes expands $(NAME) and $$ in a variable's value, but not JSON's escape for the dollar sign.
        sign_on = json.dumps(to_plain_data(region.api.sign_on))
        variables[commands.SIGN_ON_VARIABLE] = sign_on.replace("$", "\\u0024")
    return variables


def autoscaler(region: Region) -> Manifest:
    """Return the HorizontalPodAutoscaler.

    It scales up immediately, each minute by up to 100% or 4 pods, whichever is more. It scales down by 10%
    per minute after a five-minute stabilization window.

    The request rate comes from the custom metrics API, which must be installed separately. An autoscaler that
    cannot read one of its metrics never scales down, and Argo CD reports it as Degraded and blocks later
    regions. It therefore uses only CPU unless the fleet file sets `api.requestsPerSecond`.
    """
    utilization = {"type": "Utilization", "averageUtilization": region.api.cpu_utilization}
    metrics: list[dict[str, Any]] = [{"type": "Resource", "resource": {"name": "cpu", "target": utilization}}]
    if scales_by_requests(region):
        rate = {"type": "AverageValue", "averageValue": canonical(str(region.api.requests_per_second))}
        metrics.append({"type": "Pods", "pods": {"metric": {"name": REQUESTS_METRIC}, "target": rate}})
    spec = {
        "scaleTargetRef": api_rollout.scale_target(region),
        "minReplicas": region.api.min_replicas,
        "maxReplicas": region.api.max_replicas,
        "metrics": metrics,
        "behavior": {
            "scaleUp": {
                "stabilizationWindowSeconds": 0,
                "selectPolicy": "Max",
                "policies": [
                    {"type": "Percent", "value": 100, "periodSeconds": 60},
                    {"type": "Pods", "value": 4, "periodSeconds": 60},
                ],
            },
            "scaleDown": {
                "stabilizationWindowSeconds": 300,
                "selectPolicy": "Min",
                "policies": [{"type": "Percent", "value": 10, "periodSeconds": 60}],
            },
        },
    }
    return _object("autoscaling/v2", "HorizontalPodAutoscaler", names.API_HPA, spec=spec)


def _recommender(region: Region) -> Manifest:
    """Return a VerticalPodAutoscaler that only recommends, because it would conflict with the HPA."""
    return _object(
        "autoscaling.k8s.io/v1",
        "VerticalPodAutoscaler",
        names.API_VPA,
        annotations=MAY_BE_MISSING,
        spec={"targetRef": api_rollout.scale_target(region), "updatePolicy": {"updateMode": "Off"}},
    )
