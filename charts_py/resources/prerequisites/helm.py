"""Describe the add-on Helm charts that Argo CD installs, and derive their values from a region's settings."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping
from charts_py.contract.processes import shutdown_timing
from charts_py.contract.region import Region
from charts_py.contract.version_order import version_numbers
from charts_py.resources import workload_identity
from charts_py.resources.api import api
from charts_py.resources.mesh import ingress
from charts_py.resources.monitoring import gateway_metrics
from charts_py.resources.network.load_balancers import load_balancer_class
from charts_py.resources.nodes.spot import excluding_nodes

Values = Mapping[str, Any]


COMMON_KINDS: Final = (
    *("Namespace", "MutatingWebhookConfiguration.admissionregistration.k8s.io"),
    "ValidatingWebhookConfiguration.admissionregistration.k8s.io",
    "CustomResourceDefinition.apiextensions.k8s.io",
    *("ClusterRole.rbac.authorization.k8s.io", "ClusterRoleBinding.rbac.authorization.k8s.io"),
    *("Role.rbac.authorization.k8s.io", "RoleBinding.rbac.authorization.k8s.io"),
    *("ConfigMap", "Secret", "Service", "ServiceAccount"),
    *("DaemonSet.apps", "Deployment.apps", "StatefulSet.apps", "Job.batch"),
    *("NetworkPolicy.networking.k8s.io", "PodDisruptionBudget.policy"),
)
"""The kinds that any chart may create, as `Kind.group`."""


@dataclass(frozen=True)
class Chart:
    name: str
    repository: str
    version: str
    namespace: str
    release: str | None = None
    """The release name, if the chart's name is too generic."""
    depends_on: tuple[str, ...] = ()
    """The release names of the charts that must be healthy before this one can become healthy."""
    extra_kinds: tuple[str, ...] = ()
    """The kinds that the chart creates in addition to `COMMON_KINDS`, as `Kind.group`."""
    extra_namespaces: tuple[str, ...] = ()
    """The other namespaces in which the chart creates objects. Any chart may use `kube-system`."""
    ignore_differences: tuple[Mapping[str, Any], ...] = ()
    """Argo CD `ignoreDifferences` entries that keep the live values of fields that every render changes."""
    required_value: tuple[str, ...] = ()
    """The path of a value that the fleet file must set if NovaCron cannot derive it."""
    values: Callable[[Region], Values] = lambda _: {}
    has_privileged_pods: Callable[[Values], bool] = lambda _: False
    """Returns whether these values create pods that the `baseline` Pod Security level rejects."""

    @property
    def release_name(self) -> str:
        """The name that identifies the chart in a cluster. Several add-ons can have the same chart."""
        return self.release or self.name


_GRAFANA: Final = "kube-prometheus-stack-grafana"
GRAFANA_PASSWORD: Final[tuple[Mapping[str, Any], ...]] = (
    {"group": "", "kind": "Secret", "name": _GRAFANA, "jsonPointers": ["/data/admin-password"]},
    {
        "group": "apps",
        "kind": "Deployment",
        "name": _GRAFANA,
        "jsonPointers": ["/spec/template/metadata/annotations/checksum~1secret"],
    },
)
"""The chart generates a random password, so Argo CD would change it every time it renders the chart."""


def istio(name: str, values: Callable[[Region], Values], depends_on: tuple[str, ...] = ()) -> Chart:
    return Chart(
        name,
        "https://blob.istio.io/istio-release/charts",
        "1.30.8",
        names.ISTIO_NAMESPACE,
        # On GKE, the chart includes a ResourceQuota.
        extra_kinds=("HorizontalPodAutoscaler.autoscaling", "ResourceQuota"),
        release=name if name.startswith("istio") else f"istio-{name}",
        depends_on=depends_on,
        values=values,
        has_privileged_pods=lambda _: name == "cni",
    )


def platform(region: Region) -> Values:
    """Return Istio's platform profile. Some clouds install network plugins in a nonstandard location."""
    return {"global": {"platform": region.cloud.istio_platform}} if region.cloud.istio_platform else {}


FAIL_CLOSED: Final[Values] = {"base": {"validationFailurePolicy": "Fail"}}
"""istiod sets this policy in its webhooks as soon as it runs. The charts default to `Ignore`, so Argo CD and
istiod would keep reverting each other's value.
"""


def istio_images(region: Region) -> Values:
    """Return the global values for the charts that name images. The gateway gets its image from istiod."""
    # The 1.30 charts default to registry.istio.io, which Istio retires in December 2026.
    return {"global": {"hub": "docker.io/istio", **platform(region).get("global", {})}}


def istio_cni(region: Region) -> Values:
    values = dict(istio_images(region))
    if region.cloud.cni_directory:
        # The platform profile sets this nested key, which overrides the top-level `cniBinDir`.
        values["cni"] = {"cniBinDir": region.cloud.cni_directory}
    if region.cloud.virtual_nodes:
        # The plugin's pods tolerate every taint, and istiod waits until all of them run.
        values["affinity"] = excluding_nodes([region.cloud.virtual_nodes])
    return values


def istiod(region: Region) -> Values:
    return {**istio_images(region), **FAIL_CLOSED, "pilot": {"cni": {"enabled": True}}}


def gateway(region: Region) -> Values:
    """Return the values of the gateway chart, which derives the pods' `istio` label from `name`."""
    public = region.cloud.load_balancer_scope_annotations.get("public")
    has_hosts = region.has_gateways or region.api.host is not None
    values = {**platform(region), "name": ingress.gateway_name(region)}
    if not has_hosts:
        values["service"] = {"type": "ClusterIP"}
    elif public and not _sets_load_balancer_scheme(region):
        values["service"] = {"annotations": public}
    class_name = load_balancer_class(region, region.service_mesh.load_balancer_class)
    service = {**mapping(values, "service"), **mapping(ingress.chart_values(region), "service")}
    if class_name and service.get("type", "LoadBalancer") == "LoadBalancer":
        values.setdefault("service", {})["loadBalancerClass"] = class_name
    if gateway_metrics.is_scraped(region):
        values["podAnnotations"] = gateway_metrics.pod_annotations()
    if region.backup.recovering:
        # Self-heal ignores the order of the charts, and a gateway pod that precedes istiod never gets an
        # image. A change of the values follows that order, and replaces such pods.
        values.setdefault("podAnnotations", {})[labels.RECOVERING] = "true"
    if has_hosts:
        values.update(_gateway_shutdown(region))
    return values


def _gateway_shutdown(region: Region) -> Values:
    """Let a terminating gateway pod serve until its load balancer and its clients have left.

    By default, it closes all connections after five seconds.
    """
    minimum_seconds = max(shutdown_timing.API_PRE_STOP_SECONDS, region.cloud.load_balancer_drain_seconds)
    return {
        "env": {"EXIT_ON_ZERO_ACTIVE_CONNECTIONS": "true", "MINIMUM_DRAIN_DURATION": f"{minimum_seconds}s"},
        "terminationGracePeriodSeconds": shutdown_timing.API_GRACE_SECONDS,
    }


def _sets_load_balancer_scheme(region: Region) -> bool:
    """Return whether the fleet file already decides who can reach the gateway.

    NovaCron's annotation would take precedence over the older `-internal` annotation and over the chart's
    top-level `annotations`, and so would expose a gateway that was made internal on purpose.
    """
    values = ingress.chart_values(region)
    keys = (*mapping(values, "annotations"), *mapping(values, "service", "annotations"))
    suffixes = ("/aws-load-balancer-internal", "/aws-load-balancer-scheme")
    return any(str(key).endswith(suffixes) for key in keys)


def metrics_server(region: Region) -> Values:
    """Return the metrics-server values, which disable kubelet certificate verification outside clouds.

    Cloud providers sign kubelet certificates with the cluster's CA. With kubeadm and similar installers, they
    are self-signed and cannot be verified.
    """
    return {} if region.cloud.is_cloud else {"args": ["--kubelet-insecure-tls"]}


_CLOUDFLARE_TOKEN: Final[Values] = {
    "name": "CF_API_TOKEN",
    "valueFrom": {"secretKeyRef": {"name": "cloudflare-api-token", "key": "token"}},
}


def external_dns(region: Region) -> Values:
    """Return the external-dns values. An unknown provider is unset, because the chart defaults to AWS."""
    providers = {"route53": "aws", "cloudflare": "cloudflare", "google": "google"}
    provider = providers.get(region.dns.provider) if region.dns else None
    # external-dns exits if the cluster lacks a kind that it should watch.
    gateways = ["istio-gateway"] if region.service_mesh.enabled else []
    return {
        "sources": ["service", *gateways, "crd"],
        # Otherwise a name that was removed from the fleet file would point to this region forever.
        "policy": "sync",
        # Identifies the records in a zone that belong to this region.
        "txtOwnerId": f"{names.PRODUCT}-{region.environment}-{region.name}",
        "provider": {"name": provider},
        **({"env": [_CLOUDFLARE_TOKEN]} if provider == "cloudflare" else {}),
    }


_MANAGED_CONTROL_PLANE: Final = ("kubeControllerManager", "kubeEtcd", "kubeProxy", "kubeScheduler")
"""Components that the chart cannot scrape on managed clusters, which hide them or label them differently."""


def prometheus(region: Region) -> Values:
    """Return values that select all monitors and rules, and add the Service `prometheus`."""
    selectors = ("podMonitor", "probe", "rule", "scrapeConfig", "serviceMonitor")
    service = {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": names.PROMETHEUS_SERVICE, "namespace": names.MONITORING_NAMESPACE},
        "spec": {
            "selector": {"app.kubernetes.io/name": names.PROMETHEUS_APP},
            "ports": [{"name": "http-web", "port": 9090, "targetPort": "http-web"}],
        },
    }
    # The chart's alerts would report these components as down.
    hidden = _MANAGED_CONTROL_PLANE if region.cloud.is_cloud else ()
    return {
        "prometheus": {"prometheusSpec": {f"{name}SelectorNilUsesHelmValues": False for name in selectors}},
        "extraManifests": [service],
        **{component: {"enabled": False} for component in hidden},
    }


def runs_node_exporter(values: Values) -> bool:
    return mapping(values, "nodeExporter").get("enabled") is not False


def prometheus_adapter(region: Region) -> Values:
    rule = {
        "seriesQuery": f'http_requests_total{{namespace="{names.NAMESPACE}",pod!=""}}',
        "resources": {"overrides": {"namespace": {"resource": "namespace"}, "pod": {"resource": "pod"}}},
        "name": {"as": api.REQUESTS_METRIC},
        "metricsQuery": "sum(rate(<<.Series>>{<<.LabelMatchers>>}[2m])) by (<<.GroupBy>>)",
    }
    url = f"http://{names.PROMETHEUS_SERVICE}.{region.monitoring.namespace}.svc"
    rules = {"rules": {"default": False, "custom": [rule]}} if region.runtime else {}
    return {"prometheus": {"url": url, "port": 9090}, **rules}


_WAIT_FOR_BACKUP_PASSWORD: Final[Values] = {
    "name": "REPOSITORY_PASSWORD",
    "valueFrom": {"secretKeyRef": {"name": names.VELERO_PASSWORD_SECRET, "key": names.VELERO_PASSWORD_KEY}},
}
"""No program reads this variable. It keeps the server from starting before the Secret exists, because the
server would create the Secret with its public password.
"""


def velero(region: Region) -> Values:
    """Return values that match `velero install` in the backup guide. NovaCron generates the locations."""
    name = f"velero-plugin-for-{region.cloud.object_store.velero_plugin}"
    plugin = {
        "name": name,
        "image": f"velero/{name}:{region.cloud.object_store.velero_plugin_version}",
        "volumeMounts": [{"mountPath": "/target", "name": "plugins"}],
        "env": [_WAIT_FOR_BACKUP_PASSWORD],
    }
    identity = workload_identity.of_velero(region)
    # Velero copies the identity's label from these pods to its data movers and maintenance Jobs.
    pods = {"podLabels": {"component": "velero", **(identity.method.pod_labels if identity else {})}}
    tolerations = _node_agent_tolerations(region)
    return {
        **_velero_image(region),
        "initContainers": [plugin],
        "configuration": {"features": "EnableCSI"},
        "backupsEnabled": False,
        "snapshotsEnabled": False,
        "deployNodeAgent": True,
        "nodeAgent": {**pods, **({"tolerations": tolerations} if tolerations else {})},
        **_velero_credentials(identity),
        "metrics": {
            monitor: {"enabled": region.monitoring.prometheus}
            for monitor in ("serviceMonitor", "nodeAgentPodMonitor")
        },
        **pods,
    }


def _velero_image(region: Region) -> Values:
    """Run 1.18.3. Before it, one file system backup that times out drops all others from the backup.

    The charts 12.0 and 12.1 have 1.18.0 or 1.18.1. Other charts keep their image, which matches their CRDs.
    """
    chart = region.add_ons.velero.version if region.add_ons is not None else None
    if chart is not None and version_numbers(chart)[:2] not in ((12, 0), (12, 1)):
        return {}
    return {"image": {"tag": "v1.18.3"}}


def _velero_credentials(identity: workload_identity.Identity | None) -> Values:
    if identity is None:
        return {"credentials": {"existingSecret": "cloud-credentials"}}
    return {
        "credentials": {"useSecret": False},
        "serviceAccount": {"server": {"annotations": identity.annotations}},
    }


def _node_agent_tolerations(region: Region) -> list[Values]:
    """Return the tolerations of the pods that have volumes, because the agent must run on their nodes.

    Tolerating every taint would also put this privileged pod and its credentials on unrelated nodes.
    """
    result: list[Values] = []
    for pods in (region.pods, region.pods.consensus, region.pods.store):
        for toleration in pods.tolerations:
            unlimited = {key: value for key, value in toleration.items() if key != "tolerationSeconds"}
            if unlimited not in result:
                result.append(unlimited)
    return result


def barman_cloud(region: Region) -> Values:
    """Run 0.14, the first version that reads the archive of a lost region to its end.

    Chart 0.7.0 has 0.13, whose manifests are the same. Later charts have at least 0.14, and earlier ones have
    another CRD.
    """
    if region.add_ons is not None and region.add_ons.barman_cloud.version not in (None, "0.7.0"):
        return {}
    return {image: {"tag": "v0.14.0"} for image in ("image", "sidecarImage")}
