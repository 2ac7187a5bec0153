"""Build the pod settings of all NovaCron workloads: hardening, ports, probes, scratch space and TLS."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.access import ports
from charts_py.contract.access.ports import Port
from charts_py.contract.labels import HOSTNAME, ISSUE_CERTIFICATE, SAFE_TO_EVICT, ZONE, standard
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.region import Region
from charts_py.contract.runtime_images import pull_policy
from charts_py.contract.schema.quantity import canonical
from charts_py.contract.settings.compute import Resources
from charts_py.resources.mesh import sidecar
from charts_py.resources.objects import manifest


def pod_security() -> dict[str, Any]:
    """Return a pod securityContext that meets Pod Security `restricted`. It also covers injected sidecars."""
    return {
        "runAsNonRoot": True,
        "runAsUser": commands.USER_ID,
        "runAsGroup": commands.USER_ID,
        "fsGroup": commands.USER_ID,
        "fsGroupChangePolicy": "OnRootMismatch",
        "seccompProfile": {"type": "RuntimeDefault"},
    }


def container_security() -> dict[str, Any]:
    """Return a container securityContext that meets Pod Security `restricted`, with a read-only root."""
    return {
        "allowPrivilegeEscalation": False,
        "readOnlyRootFilesystem": True,
        "capabilities": {"drop": ["ALL"]},
    }


def spec(
    *containers: dict[str, Any],
    account: str | None = None,
    token: bool = False,
    priority: str | None = None,
    restart: str | None = None,
    grace_seconds: int | None = None,
    security: Mapping[str, Any] | None = None,
    volumes: Sequence[dict[str, Any]] = (),
    **extra: Any,
) -> dict[str, Any]:
    """Return a pod spec with the additional fields `extra`. Fields whose value is None are omitted.

    `token` mounts the token of the ServiceAccount `account`, for pods that call the API server. `security`
    holds the fields to use instead of the default securityContext.
    """
    fields = {
        "serviceAccountName": account,
        "automountServiceAccountToken": token,
        "enableServiceLinks": False,
        "priorityClassName": priority,
        "restartPolicy": restart,
        "terminationGracePeriodSeconds": grace_seconds,
        **(security or {"securityContext": pod_security()}),
        **extra,
        "containers": [*containers],
        "volumes": [*volumes] or None,
    }
    return {key: value for key, value in fields.items() if value is not None}


def container(
    name: str, image: str, *, mounts: Sequence[dict[str, Any]] = (), **extra: Any
) -> dict[str, Any]:
    """Return a hardened container. `extra` contains additional fields, in output order."""
    return {
        "name": name,
        "image": image,
        "imagePullPolicy": pull_policy(image),
        **extra,
        "securityContext": container_security(),
        **({"volumeMounts": [*mounts]} if mounts else {}),
    }


SURGE_STRATEGY: Final = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
"""A Deployment strategy that starts a new pod before it removes an old one."""


def deployment(
    app: str,
    metadata: Mapping[str, Any],
    pod: Mapping[str, Any],
    *,
    replicas: int = 1,
    strategy: Mapping[str, Any] | None = None,
    namespace: str = names.NAMESPACE,
    **options: Any,
) -> Manifest:
    """Return a Deployment whose pod template has this `metadata` and the spec `pod`. See `manifest`."""
    spec = {
        "replicas": replicas,
        "selector": labels.match_labels(app),
        **({"strategy": strategy} if strategy else {}),
        "template": {"metadata": metadata, "spec": pod},
    }
    return manifest("apps/v1", "Deployment", app, namespace=namespace, app=app, spec=spec, **options)


def container_ports(app: str) -> list[dict[str, Any]]:
    return [
        {"name": port.name, "containerPort": port.number, "protocol": port.protocol}
        for port in ports.CONTAINER_PORTS[app]
    ]


def service_port(port: Port, *, number: int | None = None) -> dict[str, Any]:
    """Return a Service port that targets a container port by name. `number` overrides the exposed number."""
    entry: dict[str, Any] = {"name": port.name, "protocol": port.protocol}
    if port.app_protocol is not None:
        entry["appProtocol"] = port.app_protocol
    return {**entry, "port": number or port.number, "targetPort": port.name}


def service_spec(app: str, *target_ports: Port, headless: bool = False) -> dict[str, Any]:
    """Return the spec of a ClusterIP Service. A `headless` one publishes every pod, ready or not."""
    headless_fields = {"clusterIP": "None", "publishNotReadyAddresses": True} if headless else {}
    entries = [service_port(port) for port in target_ports]
    return {"type": "ClusterIP", **headless_fields, "selector": labels.selector(app), "ports": entries}


def metadata(
    region: Region, app: str, *, component: str, annotations: Mapping[str, str] | None = None
) -> dict[str, Any]:
    """Return the pod template metadata of `app`, with `annotations` and the mesh's labels and annotations."""
    result: dict[str, Any] = {
        "labels": {**standard(app, component=component), **sidecar.pod_labels(region, app)}
    }
    if all_annotations := {**(annotations or {}), **sidecar.pod_annotations(region, app)}:
        result["annotations"] = all_annotations
    return result


EVICTABLE: Final = {SAFE_TO_EVICT: "true"}
"""Lets the Cluster Autoscaler evict a stateless pod, within its disruption budget. Otherwise the scratch
volumes of the pod and its sidecar would prevent the removal of its node.
"""


def probes(app: str, *, startup_seconds: int) -> dict[str, Any]:
    """Return the startup, liveness and readiness probes of `app`.

    `startup_seconds` is how long the process may take to respond at all. The liveness probe reacts slowly,
    because a restart helps only a hung process. The readiness probe reacts quickly, because it only redirects
    traffic.
    """
    port, live, ready = ports.HEALTH_PATHS[app]

    def probe(path: str, *, period: int, timeout: int, failures: int) -> dict[str, Any]:
        timing = {"periodSeconds": period, "timeoutSeconds": timeout, "failureThreshold": failures}
        return {"httpGet": {"path": path, "port": port.name}, **timing}

    return {
        "startupProbe": probe(live, period=2, timeout=2, failures=-(-startup_seconds // 2)),
        "livenessProbe": probe(live, period=10, timeout=5, failures=6),
        "readinessProbe": probe(ready, period=5, timeout=3, failures=2),
    }


def spread_over_zones(region: Region, app: str) -> dict[str, Any]:
    """Return a constraint that keeps the pod counts of `app` in any two zones within one of each other.

    With three zones, losing one then never loses a majority of the pods. Only cloud providers label every
    node with its zone, so the constraint is best-effort on other clusters.
    """
    return {
        "maxSkew": 1,
        "topologyKey": ZONE,
        "whenUnsatisfiable": "ScheduleAnyway" if not region.cloud.is_cloud else "DoNotSchedule",
        # Count only zones in which a pod can run. Otherwise a zone that is down, drained or tainted would be
        # the emptiest one, and would prevent pods from being rescheduled in the healthy zones.
        "nodeTaintsPolicy": "Honor",
        "labelSelector": labels.match_labels(app),
    }


def spread_over_hosts(app: str) -> dict[str, Any]:
    """Return a best-effort constraint that spreads the pods of `app` over nodes."""
    return {
        "maxSkew": 1,
        "topologyKey": HOSTNAME,
        "whenUnsatisfiable": "ScheduleAnyway",
        "labelSelector": labels.match_labels(app),
    }


def prefer_apart(selector: dict[str, Any], same_label: str) -> dict[str, Any]:
    """Return an affinity that prefers different zones and nodes for pods with equal values of a label.

    Unlike a topology spread constraint, it also works on nodes that have no zone label.
    """
    terms = []
    for key in (ZONE, HOSTNAME):
        term = {"topologyKey": key, "labelSelector": selector, "matchLabelKeys": [same_label]}
        terms.append({"weight": 100, "podAffinityTerm": term})
    return {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": terms}}


def variables(values: Mapping[str, str]) -> list[dict[str, Any]]:
    return [{"name": name, "value": value} for name, value in values.items()]


def environment(region: Region) -> list[dict[str, Any]]:
    """Return the variables that tell a process its environment, region, pod and namespace."""
    return [
        {"name": commands.ENVIRONMENT_VARIABLE, "value": region.environment},
        {"name": commands.REGION_VARIABLE, "value": region.name},
        *downward_api_env(commands.POD_NAME_VARIABLE, commands.POD_NAMESPACE_VARIABLE),
    ]


def downward_api_env(*variable_names: str) -> list[dict[str, Any]]:
    """Return Downward API variables, such as `commands.POD_NAME_VARIABLE`, that describe the pod."""
    return [
        {"name": name, "valueFrom": {"fieldRef": {"apiVersion": "v1", "fieldPath": _FIELD_PATHS[name]}}}
        for name in variable_names
    ]


_FIELD_PATHS: Final = {
    commands.POD_NAME_VARIABLE: "metadata.name",
    commands.POD_NAMESPACE_VARIABLE: "metadata.namespace",
}


def with_ephemeral_storage(resources: Resources, size: str) -> dict[str, dict[str, str]]:
    """Return a container's `resources` with a request for `size` of ephemeral storage.

    The scheduler counts requests, but not the size limits of `emptyDir` volumes.
    """
    result = resources.manifest()
    result["requests"]["ephemeral-storage"] = canonical(size)
    return result


TMP_MOUNT: Final = {"name": "tmp", "mountPath": "/tmp"}
TMP_VOLUME: Final = {"name": "tmp", "emptyDir": {"sizeLimit": "64Mi"}}


def secret_volume(name: str, secret: str, *, optional: bool) -> dict[str, Any]:
    """Return a volume with a whole Secret, so that the pod sees updates."""
    return {"name": name, "secret": {"secretName": secret, "optional": optional, "defaultMode": 0o440}}


TLS_MOUNT: Final = {"name": "tls", "mountPath": commands.TLS_MOUNT, "readOnly": True}
"""The mount for `tls.crt`, `tls.key` and `ca.crt`. It is a directory, so the pod sees renewals."""


def tls_volume(app: str, *, optional: bool = False) -> dict[str, Any]:
    """Return the volume for `TLS_MOUNT`. Unless it is `optional`, the pod waits until the Secret exists."""
    secret = {"secretName": names.tls_secret(app), "defaultMode": 0o440}
    return {"name": TLS_MOUNT["name"], "secret": {**secret, "optional": True} if optional else secret}


def pre_stop_sleep(seconds: int) -> dict[str, Any]:
    """Return a preStop hook that keeps the pod serving for `seconds` after it is removed from its Services.

    Load balancers and proxies learn of the removal later than the kubelet. The kubelet performs the sleep, so
    the image needs no shell.
    """
    return {"preStop": {"sleep": {"seconds": seconds}}}


def certificate_annotations(region: Region, app: str) -> dict[str, str]:
    """Return the annotation that has the operator issue the certificate of `app`, or {} with cert-manager.

    It is set on the workload, so that the certificate can be issued before any custom resource exists.
    """
    if region.security.certificates == "cert-manager":
        return {}
    return {ISSUE_CERTIFICATE: names.tls_secret(app)}
