"""Write small Helm charts with those properties of the real add-on charts that make their order matter."""

from __future__ import annotations

from typing import Final

import yaml

from charts_py.contract import labels
from charts_py.contract.labels import INJECT
from charts_py.resources.prerequisites.helm import Chart
from tests.e2e.add_ons.controllers import PLACEHOLDER_IMAGE, SECRET_FLAG
from tests.harness.kubectl import Object
from tests.harness.region_tree import RegionTree

CHART_LABEL: Final = "example.com/chart"

_API_GROUPS: Final = {
    "base": ("networking.istio.io", "security.istio.io", "telemetry.istio.io"),
    "cert-manager": ("cert-manager.io",),
    "kube-prometheus-stack": ("monitoring.coreos.com",),
    # The second group belongs to the snapshot controller, which AKS includes.
    "velero": ("velero.io", "snapshot.storage.k8s.io"),
}
_POD_ANNOTATIONS: Final = "POD_ANNOTATIONS"


def chart_files(chart: Chart, tree: RegionTree, webhook_client: Object) -> dict[str, str]:
    """Return the files of a chart by path. It defines those kinds of its add-on that `tree` uses."""
    pod: Object = {
        "metadata": {"labels": {CHART_LABEL: chart.name}, "annotations": _POD_ANNOTATIONS},
        "spec": {"containers": [{"name": "main", "image": "controller"}]},
    }
    objects = [_object("v1", "ServiceAccount", chart.name), *_crds(chart, tree)]
    match chart.name:
        case "cert-manager":
            objects.append(_webhook("Validating", "cert-manager.io", "certificates", webhook_client))
        case "istiod":
            injector = _webhook("Mutating", "", "pods", webhook_client)
            injector["webhooks"][0]["objectSelector"] = {"matchLabels": {INJECT: "true"}}
            # The real chart has no hook. This one lets the scenario decide the race against the gateway.
            objects += [injector, _secret_hook("istiod")]
        case "gateway":
            pod["metadata"]["labels"][INJECT] = "true"
            pod["spec"]["containers"][0]["image"] = PLACEHOLDER_IMAGE
        case "kube-prometheus-stack":
            pod["spec"]["volumes"] = [{"name": "tls", "secret": {"secretName": "admission"}}]
            objects.append(_secret_hook("admission"))

    spec = {"selector": {"matchLabels": {CHART_LABEL: chart.name}}, "template": pod}
    objects.append(_object("apps/v1", "Deployment", chart.name, spec=spec))
    annotations = "{{ .Values.podAnnotations | default dict | toJson }}"
    metadata = {"apiVersion": "v2", "name": chart.name, "version": chart.version}
    return {
        f"{chart.name}/Chart.yaml": yaml.safe_dump(metadata),
        f"{chart.name}/templates/all.yaml": yaml.safe_dump_all(objects).replace(
            _POD_ANNOTATIONS, annotations
        ),
    }


def _object(api_version: str, kind: str, name: str, **body: object) -> Object:
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **body}


def _crds(chart: Chart, tree: RegionTree) -> list[Object]:
    crds = []
    examples = {file.kind: file.object for file in tree.files}
    for kind, example in examples.items():
        group, _, version_name = example["apiVersion"].partition("/")
        if group not in _API_GROUPS.get(chart.name, ()):
            continue

        plural = f"{kind.lower()}s"
        version = {
            "name": version_name,
            "served": True,
            "storage": True,
            "subresources": {} if group == "velero.io" else {"status": {}},
            "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}},
        }
        spec = {
            "group": group,
            "names": {"kind": kind, "plural": plural},
            "scope": "Namespaced" if "namespace" in example["metadata"] else "Cluster",
            "versions": [version],
        }
        crd = _object("apiextensions.k8s.io/v1", "CustomResourceDefinition", f"{plural}.{group}", spec=spec)
        crd["metadata"]["annotations"] = {"api-approved.kubernetes.io": "unapproved, only for tests"}
        crds.append(crd)
    return crds


def _webhook(prefix: str, group: str, plural: str, client: Object) -> Object:
    rule = {"apiGroups": [group], "apiVersions": ["v1"], "resources": [plural], "operations": ["CREATE"]}
    webhook = {
        "name": f"{plural}.example.com",
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "failurePolicy": "Fail",
        "clientConfig": client,
        "namespaceSelector": {"matchExpressions": [{"key": "no-webhooks", "operator": "DoesNotExist"}]},
        "rules": [rule],
    }
    return _object(
        "admissionregistration.k8s.io/v1", f"{prefix}WebhookConfiguration", plural, webhooks=[webhook]
    )


def _secret_hook(secret: str) -> Object:
    container = {"name": "main", "image": "hook", "args": [f"{SECRET_FLAG}{secret}"]}
    pod = {"spec": {"restartPolicy": "Never", "containers": [container]}}
    job = _object("batch/v1", "Job", f"create-{secret}", spec={"template": pod})
    job["metadata"]["annotations"] = {
        labels.HELM_HOOK: "pre-install,pre-upgrade",
        "helm.sh/hook-delete-policy": "before-hook-creation,hook-succeeded",
    }
    return job
