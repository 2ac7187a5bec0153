"""Build the objects that stand in for the kube-prometheus-stack chart, from the add-on's Helm values.

They have the names, labels and selectors that the chart gives them. Grafana, the node exporter, the
operator's admission webhook and the chart's own alerts are left out.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any, Final

import yaml

from charts_py.contract.labels import HOSTNAME
from tests.harness.kubectl import Object
from tests.platform import images

CHART: Final = "kube-prometheus-stack"

_OPERATOR_IMAGE: Final = "docker.io/novacron/test-prometheus-operator:1"
"""Also contains the config reloader."""
_PROMETHEUS_IMAGE: Final = "docker.io/novacron/test-prometheus:1"
_ALERTMANAGER_IMAGE: Final = "docker.io/novacron/test-alertmanager:1"
_STATE_METRICS_IMAGE: Final = "docker.io/novacron/test-kube-state-metrics:1"

_API_VERSION: Final = "monitoring.coreos.com/v1"
_SELECTED_KINDS: Final = ("podMonitor", "probe", "rule", "scrapeConfig", "serviceMonitor")
_POD_SECURITY: Final = {"runAsNonRoot": True, "runAsUser": 1000, "runAsGroup": 2000, "fsGroup": 2000}
_READ: Final = ["get", "list", "watch"]
_API_SERVER_METRICS: Final = "/metrics/slis"

ALERTMANAGER_VERSION: Final = "v0.28.1"
"""Debian's version. Alertmanager's Go module cannot be built, because it lacks the compiled web UI."""


def write_prometheus_images(directory: Path) -> list[Path]:
    reloader = images.program_layer("prometheus-config-reloader", "bin/prometheus-config-reloader")
    operator = images.program_layer("prometheus-operator", "operator")
    prometheus = images.program_layer("prometheus-kubernetes", "bin/prometheus")
    return [
        images.write_image(directory, _OPERATOR_IMAGE, [operator, reloader], "/operator"),
        images.write_image(directory, _PROMETHEUS_IMAGE, [prometheus], "/bin/prometheus"),
    ]


def write_images(directory: Path) -> list[Path]:
    state_metrics = images.program_layer("kube-state-metrics", "kube-state-metrics")
    alertmanager = [images.downloaded_layer("debian"), images.downloaded_layer("alertmanager")]
    return [
        *write_prometheus_images(directory),
        images.write_image(directory, _STATE_METRICS_IMAGE, [state_metrics], "/kube-state-metrics"),
        images.write_image(directory, _ALERTMANAGER_IMAGE, alertmanager, "prometheus-alertmanager"),
    ]


def find_application(repository: Path, environment: str, region: str, release: str = CHART) -> Object:
    """Return the generated Argo CD Application that installs a Helm release in a region."""
    for path in sorted((repository / "argocd").rglob("*.yaml")):
        for manifest in yaml.safe_load_all(path.read_text()):
            if manifest["metadata"]["name"] == f"novacron-{environment}-{region}-{release}":
                return dict(manifest)
    raise LookupError(f"no Application in {repository}/argocd installs {release} in {environment}/{region}")


class Stack:
    """The objects of one Helm release."""

    def __init__(self, application: Object) -> None:
        helm = application["spec"]["source"]["helm"]
        self.namespace: str = application["spec"]["destination"]["namespace"]
        self.release: str = helm["releaseName"]
        self.values: Object = helm["valuesObject"]

    def objects(self, pagerduty_url: str) -> list[Object]:
        """Return all objects. Alertmanager sends PagerDuty's events to `pagerduty_url`."""
        return [*self.alerting_objects(pagerduty_url), self._kubelet_monitor(), self.api_server_monitor()]

    def alerting_objects(self, pagerduty_url: str) -> list[Object]:
        """Return all objects except the monitor of the kubelets, whose scrapes need the most CPU time."""
        return [*self.prometheus_objects(), *self._alertmanager(pagerduty_url), *self._state_metrics()]

    def api_server_monitor(self) -> Object:
        """Return the monitor of the API server. The alerts need only `up`, so it scrapes a short page."""
        endpoint = {
            "port": "https",
            "scheme": "https",
            "path": _API_SERVER_METRICS,
            "bearerTokenFile": "/var/run/secrets/kubernetes.io/serviceaccount/token",
            "tlsConfig": {"insecureSkipVerify": True},
        }
        spec = {
            "jobLabel": "component",
            "namespaceSelector": {"matchNames": ["default"]},
            "selector": {"matchLabels": {"component": "apiserver", "provider": "kubernetes"}},
            "endpoints": [endpoint],
        }
        return self._object(_API_VERSION, "ServiceMonitor", "apiserver", spec=spec)

    def prometheus_objects(self) -> list[Object]:
        return [*self._operator(), *self._prometheus()]

    def _operator(self) -> list[Object]:
        args = [
            f"--kubelet-service=kube-system/{self.release}-kubelet",
            f"--prometheus-config-reloader={_OPERATOR_IMAGE}",
            *("--config-reloader-cpu-request=0", "--config-reloader-cpu-limit=0"),
            *("--config-reloader-memory-request=0", "--config-reloader-memory-limit=0"),
        ]
        container = {"image": _OPERATOR_IMAGE, "args": args, **self.values["prometheusOperator"]}
        return [
            *self._account("operator", [{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}]),
            self._deployment("operator", container),
        ]

    def _prometheus(self) -> list[Object]:
        """Return Prometheus. By default, the chart makes it select only the release's own objects."""
        settings = dict(self.values["prometheus"]["prometheusSpec"])
        if "storageSpec" in settings:
            settings["storage"] = settings.pop("storageSpec")
        for kind in _SELECTED_KINDS:
            only_this_release = settings.pop(f"{kind}SelectorNilUsesHelmValues", True)
            selector = {"matchLabels": {"release": self.release}} if only_this_release else {}
            settings.setdefault(f"{kind}Selector", selector)
            settings.setdefault(f"{kind}NamespaceSelector", {})
        alertmanager = {
            "name": f"{self.release}-alertmanager",
            "namespace": self.namespace,
            "port": "http-web",
        }
        settings["alerting"] = {"alertmanagers": [alertmanager]}
        rules = [
            {"apiGroups": [""], "resources": ["nodes", "services", "endpoints", "pods"], "verbs": _READ},
            {"apiGroups": ["discovery.k8s.io"], "resources": ["endpointslices"], "verbs": _READ},
            {"nonResourceURLs": [_API_SERVER_METRICS], "verbs": ["get"]},
        ]
        return [
            *self._account("prometheus", rules),
            self._server("Prometheus", _PROMETHEUS_IMAGE, settings),
            *self._budgets("prometheus"),
            *self.values["extraManifests"],
        ]

    def _alertmanager(self, pagerduty_url: str) -> list[Object]:
        values = self.values["alertmanager"]
        config = {**values["config"], "global": {"pagerduty_url": pagerduty_url}}
        # With these selectors, the operator parses and rewrites the configuration.
        settings: Object = {"alertmanagerConfigSelector": {}, "alertmanagerConfigNamespaceSelector": {}}
        settings |= {"version": ALERTMANAGER_VERSION, **values["alertmanagerSpec"]}
        secret = self._object(
            "v1", "Secret", "alertmanager", stringData={"alertmanager.yaml": yaml.dump(config)}
        )
        secret["metadata"]["name"] = f"alertmanager-{self.release}-alertmanager"
        return [
            *self._account("alertmanager", []),
            secret,
            self._service("alertmanager", "http-web", 9093),
            self._server("Alertmanager", _ALERTMANAGER_IMAGE, settings),
            *self._budgets("alertmanager"),
        ]

    def _state_metrics(self) -> list[Object]:
        name = "kube-state-metrics"
        container = {
            "image": _STATE_METRICS_IMAGE,
            "ports": [{"name": "http", "containerPort": 8080}],
            "resources": self.values[name]["resources"],
        }
        monitor = {
            "jobLabel": "app.kubernetes.io/name",
            "selector": {"matchLabels": _labels(name)},
            "endpoints": [{"port": "http", "honorLabels": True}],
        }
        return [
            *self._account(name, [{"apiGroups": ["*"], "resources": ["*"], "verbs": _READ}]),
            self._deployment(name, container, tolerations=self.values[name]["tolerations"]),
            self._service(name, "http", 8080),
            self._object(_API_VERSION, "ServiceMonitor", name, spec=monitor),
        ]

    def _kubelet_monitor(self) -> Object:
        """Return the monitor of the Service that the operator maintains for the kubelets."""
        endpoint = {
            "port": "https-metrics",
            "scheme": "https",
            "tlsConfig": {"insecureSkipVerify": True},
            "honorLabels": True,
            "relabelings": [{"sourceLabels": ["__metrics_path__"], "targetLabel": "metrics_path"}],
        }
        spec = {
            "jobLabel": "k8s-app",
            "namespaceSelector": {"matchNames": ["kube-system"]},
            "selector": {"matchLabels": {"k8s-app": "kubelet"}},
            "endpoints": [endpoint, {**endpoint, "path": "/metrics/cadvisor"}],
        }
        return self._object(_API_VERSION, "ServiceMonitor", "kubelet", spec=spec)

    def _server(self, kind: str, image: str, settings: Object) -> Object:
        """Return a Prometheus or an Alertmanager. The API server rejects any unknown setting."""
        name = kind.lower()
        spec = {
            "image": image,
            "replicas": 1,
            "portName": "http-web",
            "serviceAccountName": f"{self.release}-{name}",
            "securityContext": _POD_SECURITY,
        }
        spec |= settings
        if spec.pop("podAntiAffinity", "") == "hard":
            topology = spec.pop("podAntiAffinityTopologyKey", HOSTNAME)
            term = {"labelSelector": {"matchLabels": _labels(name)}, "topologyKey": topology}
            spec["affinity"] = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
        return self._object(_API_VERSION, kind, name, spec=spec)

    def _budgets(self, name: str) -> list[Object]:
        if not self.values[name].get("podDisruptionBudget", {}).get("enabled"):
            return []
        spec = {"minAvailable": 1, "selector": {"matchLabels": _labels(name)}}
        return [self._object("policy/v1", "PodDisruptionBudget", name, spec=spec)]

    def _deployment(self, name: str, container: Object, **pod_fields: Any) -> Object:
        pod = {
            "serviceAccountName": f"{self.release}-{name}",
            "securityContext": _POD_SECURITY,
            "containers": [{"name": name, **container}],
            **pod_fields,
        }
        template = {"metadata": {"labels": _labels(name)}, "spec": pod}
        spec = {"selector": {"matchLabels": _labels(name)}, "template": template}
        return self._object("apps/v1", "Deployment", name, spec=spec)

    def _service(self, name: str, port_name: str, port: int) -> Object:
        spec = {"selector": _labels(name), "ports": [{"name": port_name, "port": port}]}
        return self._object("v1", "Service", name, spec=spec)

    def _account(self, name: str, rules: list[Object]) -> list[Object]:
        account = self._object("v1", "ServiceAccount", name)
        metadata = {"name": account["metadata"]["name"]}
        subject = {"kind": "ServiceAccount", "namespace": self.namespace, **metadata}
        rbac = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": metadata}
        role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", **metadata}
        return [
            account,
            {**rbac, "kind": "ClusterRole", "rules": rules},
            {**rbac, "kind": "ClusterRoleBinding", "roleRef": role, "subjects": [subject]},
        ]

    def _object(self, api_version: str, kind: str, name: str, **fields: Any) -> Object:
        metadata = {
            "name": f"{self.release}-{name}",
            "namespace": self.namespace,
            "labels": {**_labels(name), "release": self.release},
        }
        return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def _labels(name: str) -> dict[str, str]:
    return {"app.kubernetes.io/name": name}
