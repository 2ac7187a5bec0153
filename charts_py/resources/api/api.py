"""The regional API server: a Deployment of which the autoscaler sets the size."""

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
"""What the custom metrics API calls the requests per second of a pod."""

TOKENS_VOLUME: Final = "tokens"


def manifests(region: Region) -> list[Manifest]:
    return [
        *rbac.service_account_with_roles(names.API, {}, component=COMPONENT),
        _service(),
        *(certificates.for_app(region, names.API, component=COMPONENT) if _has_client_cert(region) else []),
        *_new_version_service(region),
        # Karmada brings the pods of a federation, and scales them.
        *([] if region.federation is not None else [workload(region), autoscaler(region)]),
        *api_rollout.manifests(region),
        *([_recommender(region)] if region.api.recommender else []),
        # A tenth of the pods, rounded up, so that a drain always gets on; broken pods never hold one up.
        disruption_budget(names.API, component=COMPONENT, maxUnavailable="10%"),
    ]


def _has_client_cert(region: Region) -> bool:
    """Whether consensus knows the API by a certificate of its own. In a mesh the sidecars show theirs."""
    return not in_mesh(region, names.API)


def scales_by_requests(region: Region) -> bool:
    """Whether the autoscaler reads requests per second, too."""
    return region.monitoring.prometheus and region.api.requests_per_second is not None


def workload(region: Region) -> Manifest:
    """The Deployment. It says nothing of replicas: the autoscaler owns that field from the first commit.

    One new pod at a time, none taken away before its successor has been ready for a while.
    """
    spec = {
        **api_rollout.SHARED_SPEC,
        "strategy": pods.SURGE_STRATEGY,
        "selector": labels.match_labels(names.API),
        "template": {
            "metadata": pods.metadata(
                region, names.API, component=COMPONENT, annotations=pods.safe_to_evict()
            ),
            "spec": _pod(region),
        },
    }
    return _object(
        api_rollout.DEPLOYMENT["apiVersion"],
        api_rollout.DEPLOYMENT["kind"],
        api_rollout.DEPLOYMENT["name"],
        version=region.version,
        annotations=pods.certificate_annotations(region, names.API) if _has_client_cert(region) else {},
        spec=spec,
    )


def _service() -> Manifest:
    return _object(
        "v1",
        "Service",
        names.API,
        spec={"type": "ClusterIP", "selector": labels.selector(names.API), "ports": _service_ports()},
    )


def _new_version_service(region: Region) -> list[Manifest]:
    """Without a selector: Argo Rollouts says which pods are those of a new version."""
    name = api_rollout.new_version_service(region)
    spec = {"type": "ClusterIP", "ports": _service_ports()}
    return [] if name is None else [_object("v1", "Service", name, spec=spec)]


def _service_ports() -> list[dict[str, Any]]:
    return [
        pods.service_port(ports.API_HTTP, number=ports.API_SERVICE_PORT),
        pods.service_port(ports.API_METRICS),
    ]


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
            _tokens_volume(),
            *([agent_pod.token_volume(optional=True)] if region.dwcp.enabled else []),
            *([pods.tls_volume(names.API, optional=True)] if _has_client_cert(region) else []),
            pods.tmp_volume(),
        ],
    )


def _spread(topology: str) -> dict[str, Any]:
    """Even over `topology` where possible. Only pods of one revision are counted, so that a roll-out doesn't
    end lopsided; an autoscaler's pod that can't be placed evenly still runs."""
    return {
        **pods.spread_over_hosts(names.API),
        "topologyKey": topology,
        # Of a Deployment and of a Rollout. Kubernetes ignores the one that a pod doesn't have.
        "matchLabelKeys": ["pod-template-hash", api_rollout.HASH_LABEL],
    }


def _container(region: Region) -> dict[str, Any]:
    return pods.container(
        names.API_CONTAINER,
        region.image("api"),
        args=commands.role_arguments("api"),
        env=[
            *pods.environment(region),
            *pods.downward_api_env(commands.POD_NAME_VARIABLE, commands.POD_NAMESPACE_VARIABLE),
            _cores_variable(),
            *([] if region.dwcp.enabled else [_no_agents_variable()]),
            *_sso_variables(region),
            *traces.environment(region, names.API),
        ],
        ports=pods.container_ports(names.API),
        resources=region.api.resources.manifest(),
        **pods.probes(names.API, startup_seconds=60),
        lifecycle=pods.pre_stop_sleep(shutdown_timing.API_PRE_STOP_SECONDS),
        mounts=[
            {"name": TOKENS_VOLUME, "mountPath": commands.TOKENS_MOUNT, "readOnly": True},
            *([agent_pod.token_mount()] if region.dwcp.enabled else []),
            *([pods.tls_mount()] if _has_client_cert(region) else []),
            pods.tmp_mount(),
        ],
    )


def _cores_variable() -> dict[str, Any]:
    """The CPU request in whole cores, rounded up. The server runs a process for each: one process uses one
    core, and with fewer a large pod would never come near the CPU use at which the autoscaler adds
    another."""
    source = {"resource": "requests.cpu", "divisor": "1"}
    return {"name": commands.CORES_VARIABLE, "valueFrom": {"resourceFieldRef": source}}


def _no_agents_variable() -> dict[str, Any]:
    """Agents that nobody wants are not missing."""
    return {"name": commands.AGENTS_VARIABLE, "value": commands.NO_AGENTS}


def _sso_variables(region: Region) -> list[dict[str, Any]]:
    sign_on = region.api.sign_on
    if sign_on is None:
        return []
    # Kubernetes expands $(NAME) and $$ in a variable's value, but not JSON's escape for the dollar sign.
    return [
        {
            "name": commands.SIGN_ON_VARIABLE,
            "value": json.dumps(to_plain_data(sign_on)).replace("$", "\\u0024"),
        }
    ]


def _tokens_volume() -> dict[str, Any]:
    """Who may ask. A whole folder, so that changes arrive; without the Secret the server starts and admits
    nobody."""
    secret = {"secretName": names.API_TOKENS, "optional": True, "defaultMode": 0o440}
    return {"name": TOKENS_VOLUME, "secret": secret}


def autoscaler(region: Region) -> Manifest:
    """Up at once, by as much as doubles the pods; down by a tenth a minute, after five quiet minutes.

    Requests per second come from the custom metrics API, which somebody has to install. An autoscaler that
    can't read one of its metrics never scales down, and Argo CD calls it Degraded and holds the next regions
    back. So CPU decides alone until the fleet asks for more.
    """
    metrics: list[dict[str, Any]] = [
        {
            "type": "Resource",
            "resource": {
                "name": "cpu",
                "target": {"type": "Utilization", "averageUtilization": region.api.cpu_utilization},
            },
        }
    ]
    if scales_by_requests(region):
        metrics.append(
            {
                "type": "Pods",
                "pods": {
                    "metric": {"name": REQUESTS_METRIC},
                    "target": {
                        "type": "AverageValue",
                        "averageValue": canonical(str(region.api.requests_per_second)),
                    },
                },
            }
        )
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
    """Recommends only: two autoscalers acting on the same CPU figure would chase each other."""
    return _object(
        "autoscaling.k8s.io/v1",
        "VerticalPodAutoscaler",
        names.API_VPA,
        annotations=MAY_BE_MISSING,
        spec={"targetRef": api_rollout.scale_target(region), "updatePolicy": {"updateMode": "Off"}},
    )
