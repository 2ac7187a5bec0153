"""Helm charts of add-ons, as Argo CD installs them, and the values that a region gives them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.region import Region
from charts_py.resources.api import api

Values = Mapping[str, Any]


def _no_values(_: Region) -> Values:
    return {}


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
"""What any chart may bring, as `Kind.group`."""


@dataclass(frozen=True)
class Chart:
    name: str
    repository: str
    version: str
    namespace: str
    release: str | None = None
    """Where the chart's own name says too little."""
    depends_on: tuple[str, ...] = ()
    """Names of the charts that must be well before this one can be."""
    extra_kinds: tuple[str, ...] = ()
    """Kinds of its objects beside `COMMON_KINDS`, as `Kind.group`."""
    ignore_differences: tuple[Mapping[str, Any], ...] = ()
    """Fields that the chart renders anew each time, as Argo CD's `ignoreDifferences` has them: what is in the
    cluster stays."""
    required_value: tuple[str, ...] = ()
    """The way to a value that the fleet must give where we leave it open."""
    values: Callable[[Region], Values] = _no_values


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
"""The chart makes up a password, and Argo CD, which renders it again and again, would set another one each
time."""


def istio(name: str, values: Callable[[Region], Values], depends_on: tuple[str, ...] = ()) -> Chart:
    return Chart(
        name,
        "https://blob.istio.io/istio-release/charts",
        "1.30.8",
        names.ISTIO_NAMESPACE,
        # On GKE it has a quota.
        extra_kinds=("HorizontalPodAutoscaler.autoscaling", "ResourceQuota"),
        release=name if name.startswith("istio") else f"istio-{name}",
        depends_on=depends_on,
        values=values,
    )


def platform(region: Region) -> Values:
    """Some clouds have their network plugins elsewhere."""
    return {"global": {"platform": region.cloud.istio_platform}} if region.cloud.istio_platform else {}


FAIL_CLOSED: Final[Values] = {"base": {"validationFailurePolicy": "Fail"}}
"""istiod sets this in its webhooks as soon as it runs. Left out, the charts say `Ignore`, and Argo CD and
istiod undo each other's word for ever."""


_ISTIO_HUB: Final = "docker.io/istio"
"""The 1.30 charts default to registry.istio.io, which Istio retires in December 2026."""


def istio_images(region: Region) -> Values:
    """Global values of the charts that name images. The gateway gets its image from istiod."""
    return {"global": {"hub": _ISTIO_HUB, **platform(region).get("global", {})}}


def istiod(region: Region) -> Values:
    return {**istio_images(region), **FAIL_CLOSED, "pilot": {"cni": {"enabled": True}}}


def gateway(region: Region) -> Values:
    """The chart derives the pods' `istio` label from `name`."""
    public = region.cloud.load_balancer_scope_annotations.get("public")
    exposed = public and region.api.host is not None and not _sets_load_balancer_scheme(region)
    return {
        **platform(region),
        "name": f"istio-{region.service_mesh.gateway}",
        **({"service": {"annotations": public}} if exposed else {}),
    }


def _sets_load_balancer_scheme(region: Region) -> bool:
    """Whether the fleet file already decides who can reach the gateway.

    Our annotation would take precedence over the older `-internal` annotation and over the chart's top-level
    `annotations`, and so would expose a gateway that was made internal on purpose.
    """
    values = region.add_ons.istio.values.get("gateway", {}) if region.add_ons else {}
    return any(
        str(key).endswith(("/aws-load-balancer-internal", "/aws-load-balancer-scheme"))
        for holder in (values, values.get("service"))
        if isinstance(holder, Mapping) and isinstance(holder.get("annotations"), Mapping)
        for key in holder["annotations"]
    )


def metrics_server(region: Region) -> Values:
    """Clouds have the certificates of kubelets signed by the cluster's authority. kubeadm and its like let
    each kubelet sign its own, which nobody can check."""
    return {} if region.cloud.is_cloud else {"args": ["--kubelet-insecure-tls"]}


_CLOUDFLARE_TOKEN: Final[Values] = {
    "name": "CF_API_TOKEN",
    "valueFrom": {"secretKeyRef": {"name": "cloudflare-api-token", "key": "token"}},
}


def external_dns(region: Region) -> Values:
    """The provider is left open for a zone that is served elsewhere: the chart's own default is Amazon."""
    providers = {"route53": "aws", "cloudflare": "cloudflare", "google": "google"}
    provider = providers.get(region.dns.provider) if region.dns else None
    # It ends where a kind that it is to read is unknown.
    gateways = ["istio-gateway"] if region.service_mesh.enabled else []
    return {
        "sources": ["service", *gateways, "crd"],
        # A name that the fleet file no longer has would else lead clients here for ever.
        "policy": "sync",
        # Which of the records in a zone are the region's own.
        "txtOwnerId": f"{names.PRODUCT}-{region.environment}-{region.name}",
        "provider": {"name": provider},
        **({"env": [_CLOUDFLARE_TOKEN]} if provider == "cloudflare" else {}),
    }


_MANAGED_CONTROL_PLANE: Final = ("kubeControllerManager", "kubeEtcd", "kubeProxy", "kubeScheduler")
"""What the chart looks for and doesn't find: they let nobody scrape it, or run it under other labels."""


def prometheus(region: Region) -> Values:
    """It reads all monitors and rules, and is found as the deployment guide finds it."""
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
    return {
        "prometheus": {"prometheusSpec": {f"{name}SelectorNilUsesHelmValues": False for name in selectors}},
        "extraManifests": [service],
        # Its alerts would take them for lost.
        **(
            {component: {"enabled": False} for component in _MANAGED_CONTROL_PLANE}
            if region.cloud.is_cloud
            else {}
        ),
    }


def prometheus_adapter(region: Region) -> Values:
    rule = {
        "seriesQuery": f'http_requests_total{{namespace="{names.NAMESPACE}",pod!=""}}',
        "resources": {"overrides": {"namespace": {"resource": "namespace"}, "pod": {"resource": "pod"}}},
        "name": {"as": api.REQUESTS_METRIC},
        "metricsQuery": "sum(rate(<<.Series>>{<<.LabelMatchers>>}[2m])) by (<<.GroupBy>>)",
    }
    url = f"http://{names.PROMETHEUS_SERVICE}.{region.monitoring.namespace}.svc"
    return {"prometheus": {"url": url, "port": 9090}, "rules": {"default": False, "custom": [rule]}}


_VELERO_PLUGIN_VERSION: Final = "v1.14.2"


def velero(region: Region) -> Values:
    """As `velero install` in the deployment guide. The tree brings the locations."""
    name = f"velero-plugin-for-{region.cloud.object_store.velero_plugin}"
    plugin = {
        "name": name,
        "image": f"velero/{name}:{_VELERO_PLUGIN_VERSION}",
        "volumeMounts": [{"mountPath": "/target", "name": "plugins"}],
    }
    pods = {"podLabels": {"component": "velero"}}
    return {
        "initContainers": [plugin],
        "configuration": {"features": "EnableCSI"},
        "backupsEnabled": False,
        "snapshotsEnabled": False,
        "deployNodeAgent": True,
        "nodeAgent": pods,
        "credentials": {"existingSecret": "cloud-credentials"},
        "metrics": {
            monitor: {"enabled": region.monitoring.prometheus}
            for monitor in ("serviceMonitor", "nodeAgentPodMonitor")
        },
        **pods,
    }


_BARMAN_CLOUD_VERSION: Final = "v0.14.0"
"""The first one that reads the archive of a lost region to its end. No chart has it yet; the manifests of its
project are those of 0.13, which the chart has."""


def barman_cloud(region: Region) -> Values:
    if region.add_ons is not None and region.add_ons.barman_cloud.version is not None:
        return {}
    return {"image": {"tag": _BARMAN_CLOUD_VERSION}, "sidecarImage": {"tag": _BARMAN_CLOUD_VERSION}}
