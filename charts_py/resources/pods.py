"""What every pod of ours has in common: hardening, ports, probes, writable scratch space, TLS files."""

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
from charts_py.contract.schema.quantity import canonical
from charts_py.contract.settings.compute import Resources
from charts_py.resources.mesh import sidecar
from charts_py.resources.objects import manifest

TMP_VOLUME: Final = "tmp"
TLS_VOLUME: Final = "tls"


def pod_security() -> dict[str, Any]:
    """The pod's securityContext as Pod Security `restricted` wants it. It covers injected sidecars too."""
    return {
        "runAsNonRoot": True,
        "runAsUser": commands.USER_ID,
        "runAsGroup": commands.USER_ID,
        "fsGroup": commands.USER_ID,
        "fsGroupChangePolicy": "OnRootMismatch",
        "seccompProfile": {"type": "RuntimeDefault"},
    }


def container_security() -> dict[str, Any]:
    """A container's securityContext as Pod Security `restricted` wants it, with nothing to write to."""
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
    """Of a pod. token: whether its processes speak to the API server as `account`. grace: seconds from the
    order to end until the kubelet kills it. security: fields in the place of the usual securityContext.
    more: further ones; None is left out."""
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
    """more: fields in the order in which people read them."""
    return {
        "name": name,
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        **extra,
        "securityContext": container_security(),
        **({"volumeMounts": [*mounts]} if mounts else {}),
    }


SURGE_STRATEGY: Final = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
"""The strategy of a Deployment that takes no pod away before there is another one."""


def deployment(
    app: str,
    metadata: Mapping[str, Any],
    pod: Mapping[str, Any],
    *,
    component: str,
    replicas: int = 1,
    strategy: Mapping[str, Any] | None = None,
    namespace: str = names.NAMESPACE,
    version: str | None = None,
) -> Manifest:
    """Of the pods that have these `metadata` and the spec `pod`."""
    spec = {
        "replicas": replicas,
        "selector": labels.match_labels(app),
        **({"strategy": strategy} if strategy else {}),
        "template": {"metadata": metadata, "spec": pod},
    }
    return manifest(
        "apps/v1",
        "Deployment",
        app,
        namespace=namespace,
        app=app,
        component=component,
        version=version,
        spec=spec,
    )


def container_ports(app: str) -> list[dict[str, Any]]:
    return [
        {"name": port.name, "containerPort": port.number, "protocol": port.protocol}
        for port in ports.CONTAINER_PORTS[app]
    ]


def service_port(port: Port, *, number: int | None = None) -> dict[str, Any]:
    """The entry of a Service that leads to a container port by its name; `number` if it differs outside."""
    entry: dict[str, Any] = {"name": port.name, "protocol": port.protocol}
    if port.app_protocol is not None:
        entry["appProtocol"] = port.app_protocol
    return {**entry, "port": number or port.number, "targetPort": port.name}


def service_spec(app: str, *target_ports: Port, headless: bool = False) -> dict[str, Any]:
    """Of a Service inside of the cluster. headless: with an address for each pod, ready or not."""
    headless_fields = {"clusterIP": "None", "publishNotReadyAddresses": True} if headless else {}
    entries = [service_port(port) for port in target_ports]
    return {"type": "ClusterIP", **headless_fields, "selector": labels.selector(app), "ports": entries}


def metadata(
    region: Region, app: str, *, component: str, annotations: Mapping[str, str] | None = None
) -> dict[str, Any]:
    """The metadata of the pod template of `app`, with what the mesh reads there. annotations: its own."""
    result: dict[str, Any] = {
        "labels": {**standard(app, component=component), **sidecar.pod_labels(region, app)}
    }
    if all_annotations := {**(annotations or {}), **sidecar.pod_annotations(region, app)}:
        result["annotations"] = all_annotations
    return result


def safe_to_evict() -> dict[str, str]:
    """The annotation of pods that keep nothing. Their scratch space, and the sidecar's, would else make the
    cluster autoscaler keep every node that runs one. Disruption budgets still hold."""
    return {SAFE_TO_EVICT: "true"}


def probes(app: str, *, startup_seconds: int) -> dict[str, Any]:
    """Startup, liveness and readiness probes of `app`.

    startup_seconds: how long the process may take until it answers at all. Liveness is slow to act, because a
    restart helps only a process that hangs; readiness is quick, because it only moves traffic.
    """
    port, live, ready = ports.HEALTH_PATHS[app]
    return {
        "startupProbe": {
            "httpGet": {"path": live, "port": port.name},
            "periodSeconds": 2,
            "timeoutSeconds": 2,
            "failureThreshold": -(-startup_seconds // 2),
        },
        "livenessProbe": {
            "httpGet": {"path": live, "port": port.name},
            "periodSeconds": 10,
            "timeoutSeconds": 5,
            "failureThreshold": 6,
        },
        "readinessProbe": {
            "httpGet": {"path": ready, "port": port.name},
            "periodSeconds": 5,
            "timeoutSeconds": 3,
            "failureThreshold": 2,
        },
    }


def spread_over_zones(region: Region, app: str) -> dict[str, Any]:
    """No zone holds more than one pod of `app` above another, so that losing a zone of three never loses the
    most of them. Only clouds label every node with its zone: elsewhere it is a wish."""
    return {
        "maxSkew": 1,
        "topologyKey": ZONE,
        "whenUnsatisfiable": "ScheduleAnyway" if not region.cloud.is_cloud else "DoNotSchedule",
        # Zones count only where a pod could run. A zone that is down, drained or tainted would else be the
        # emptiest one, and its lack of pods would keep those of the healthy zones from coming back.
        "nodeTaintsPolicy": "Honor",
        "labelSelector": labels.match_labels(app),
    }


def spread_over_hosts(app: str) -> dict[str, Any]:
    """Where that is possible."""
    return {
        "maxSkew": 1,
        "topologyKey": HOSTNAME,
        "whenUnsatisfiable": "ScheduleAnyway",
        "labelSelector": labels.match_labels(app),
    }


def environment(region: Region) -> list[dict[str, Any]]:
    return [
        {"name": commands.ENVIRONMENT_VARIABLE, "value": region.environment},
        {"name": commands.REGION_VARIABLE, "value": region.name},
    ]


def downward_api_env(*variables: str) -> list[dict[str, Any]]:
    """What the process is told of its pod: `POD_NAME_VARIABLE` and the like of `commands`."""
    return [
        {"name": name, "valueFrom": {"fieldRef": {"apiVersion": "v1", "fieldPath": _FIELD_PATHS[name]}}}
        for name in variables
    ]


_FIELD_PATHS: Final = {
    commands.POD_NAME_VARIABLE: "metadata.name",
    commands.POD_NAMESPACE_VARIABLE: "metadata.namespace",
}


def with_ephemeral_storage(resources: Resources, size: str) -> dict[str, dict[str, str]]:
    """As the container's `resources`, with `space` on the node's disk: the scheduler counts requests, and not
    the limits of `emptyDir` volumes."""
    result = resources.manifest()
    result["requests"]["ephemeral-storage"] = canonical(size)
    return result


def tmp_mount() -> dict[str, Any]:
    """Where a process may write what it need not keep."""
    return {"name": TMP_VOLUME, "mountPath": "/tmp"}


def tmp_volume(size: str = "64Mi") -> dict[str, Any]:
    """The volume of `tmp_mount`, at most `size` on the node's disk."""
    return {"name": TMP_VOLUME, "emptyDir": {"sizeLimit": size}}


def tls_mount() -> dict[str, Any]:
    """Where a process finds `tls.crt`, `tls.key` and `ca.crt`. A whole folder, so that renewals arrive."""
    return {"name": TLS_VOLUME, "mountPath": commands.TLS_MOUNT, "readOnly": True}


def tls_volume(app: str, *, optional: bool = False) -> dict[str, Any]:
    """The volume of `tls_mount`. A pod waits until the Secret exists, whoever issues it, unless that is
    optional."""
    secret = {"secretName": names.tls_secret(app), "defaultMode": 0o440}
    return {"name": TLS_VOLUME, "secret": {**secret, "optional": True} if optional else secret}


def pre_stop_sleep(seconds: int) -> dict[str, Any]:
    """Keep serving for `seconds` after the pod has been taken out of its Services: load balancers and
    proxies learn of it later than the kubelet. The kubelet itself sleeps, so no shell is needed."""
    return {"preStop": {"sleep": {"seconds": seconds}}}


def certificate_annotations(region: Region, app: str) -> dict[str, str]:
    """Asks the operator for the Secret of `app`, on the workload itself: it can be issued before any custom
    resource exists. Empty where cert-manager issues."""
    if region.security.certificates == "cert-manager":
        return {}
    return {ISSUE_CERTIFICATE: names.tls_secret(app)}
