"""Render a made-up fleet as the files under `fleet/`."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

import yaml

from tests.e2e.history.model import (
    CRD,
    CRD_NAME,
    CUSTOM_KIND,
    EAST,
    NAMES,
    SEPARATE,
    SHARED_NAMESPACE,
    Fleet,
    Item,
    Region,
    Target,
)
from tests.harness.kubectl import Object
from tests.harness.toolchain import BINARIES

ENVIRONMENT: Final = "lab"
KARMADA: Final = "karmada"
"""The name of the cluster that stands for Karmada's API server."""

MONITORING, ADD_ON, FEDERATION = "monitoring layer", "add-on", "federation"
ACCESS, LARGER_API = "break-glass binding", "larger API"

HEALTH_CHECK: Final = ("ConfigMap",)
MUTATING_POLICIES: Final = ("MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding")

FLEET_LABEL: Final = "history.example.com/in-fleet"
"""The label of the made-up objects and their claims, by which they are deleted after a history."""

_GROUP: Final = CRD_NAME.partition(".")[2]
_RBAC: Final = "rbac.authorization.k8s.io"

_APP: Final = f'''\
"""One chart for each directory in charts/ and helm/. The objects of a file depend on the file before it."""

from itertools import pairwise
from pathlib import Path

import cdk8s

from charts_py import RegionApp


def build(region):
    app = RegionApp(region)
    for directory in sorted(Path(__file__).parent.glob("charts/*")):
        chart = cdk8s.Chart(app, directory.name)
        files = [cdk8s.Include(chart, file.stem, url=str(file)) for file in sorted(directory.iterdir())]
        for earlier, later in pairwise(files):
            later.node.add_dependency(earlier)
    for directory in sorted(Path(__file__).parent.glob("helm/*")):
        chart = cdk8s.Chart(app, directory.name, namespace={SHARED_NAMESPACE!r})
        cdk8s.Helm(chart, "release", chart=str(directory), helm_executable={str(BINARIES / "helm")!r})
    return app
'''


@dataclass(frozen=True, kw_only=True)
class Setup:
    """What stays the same during one history.

    Attributes:
        regions: The regions of the first commit.
        changes_regions: Whether later commits can add, rename and remove regions.
        features: The features that the first commit enables.
        toggles: The features that later commits can enable and disable.
        webhook: Whether each push notifies Argo CD. Otherwise Argo CD only polls.
        hub_kubernetes: The value of `argocd.kubernetes`. It does not change the version of the API server.
        not_installed: The kinds in `argocd/install/` that the hub lacks, such as `HEALTH_CHECK`.
        managed_hub: Whether the hub allows no admission policies, and is known only as `hub_server`.
    """

    mode: str = "hub"
    runtime: bool = True
    regions: tuple[Region, ...] = (EAST,)
    changes_regions: bool = False
    features: tuple[str, ...] = ()
    toggles: tuple[str, ...] = ()
    webhook: bool = False
    hub_kubernetes: str = ""
    wave_sizes: tuple[int, ...] = ()
    soak: str = ""
    not_installed: tuple[str, ...] = ()
    managed_hub: bool = False
    hub_server: str = ""
    argocd_version: str = ""


def source_files(
    fleet: Fleet, setup: Setup, git_url: str, charts_url: str, commits: Sequence[str] = ()
) -> dict[str, str]:
    """Return the content of every file under `fleet/`, by its path in the repository.

    `commits` has the hash of each commit that an override can name.
    """
    settings = _fleet_file(fleet, setup, git_url, charts_url)
    for override in fleet.overrides:
        layer = settings["argocd"].setdefault("layers", {}).setdefault(override.layer, {"overrides": {}})
        layer["overrides"][override.region.name] = commits[override.commit]

    files = {f"fleet/{ENVIRONMENT}.yaml": yaml.safe_dump(settings)}
    if fleet.app:
        files["fleet/app/main.py"] = fleet.app
    items_by_path: dict[str, list[Item]] = {}
    for item in fleet.items:
        source, name = item.owner.split("/")
        if source == "manifests":
            path = f"fleet/manifests/{ENVIRONMENT}/{name}/objects.yaml"
        elif source == "charts":
            path = f"fleet/app/charts/{name}/{'awaited' if item.awaited else 'objects'}.yaml"
        else:
            path = f"fleet/app/helm/{name}/templates/objects.yaml"
            files[f"fleet/app/helm/{name}/Chart.yaml"] = f"apiVersion: v2\nname: {name}\nversion: 1.0.0\n"
        if source != "manifests":
            files["fleet/app/main.py"] = _APP
        items_by_path.setdefault(path, []).append(item)
    for path, items in items_by_path.items():
        autoscalers = [_autoscaler(item) for item in items if item.autoscaled]
        files[path] = yaml.safe_dump_all([*map(manifest, items), *autoscalers])
    return files


def generated_directory(target: Target) -> str:
    return f"generated/{ENVIRONMENT}/{target.region.name}/{target.layer}"


def _fleet_file(fleet: Fleet, setup: Setup, git_url: str, charts_url: str) -> Object:
    content: Object = {
        "environment": ENVIRONMENT,
        "argocd": {"mode": setup.mode, "repoURL": git_url},
        "regions": [{"name": region.name, "cluster": region.cluster} for region in fleet.regions],
    }
    if fleet.lost:
        content["argocd"]["lostRegions"] = [region.name for region in fleet.lost]
    if setup.hub_kubernetes:
        content["argocd"]["kubernetes"] = setup.hub_kubernetes
    if setup.argocd_version:
        content["argocd"]["version"] = setup.argocd_version
    if setup.managed_hub:
        content["argocd"] |= {"admissionPolicies": False, "hubServer": setup.hub_server}
    if fleet.wave_sizes:
        content["argocd"]["waveSizes"] = list(fleet.wave_sizes)
    if fleet.soak:
        content["argocd"]["soak"] = fleet.soak
    if SEPARATE in fleet.features:
        content["applications"] = "separate"
    if not setup.runtime:
        if ADD_ON in fleet.features:
            content["defaults"] = {"addOns": {"verticalPodAutoscaler": {"repository": charts_url}}}
        return {**content, "runtime": False}
    defaults = _runtime_settings(fleet, setup, charts_url)
    return {
        **content,
        "version": "3.7.0",
        "images": {"registry": "registry.example.com/team"},
        "defaults": defaults,
    }


def _runtime_settings(fleet: Fleet, setup: Setup, charts_url: str) -> Object:
    defaults: Object = {
        "api": {"minReplicas": 1, "maxReplicas": 3, "recommender": ADD_ON in fleet.features},
        # Without a list, the upgrade from 3.7.0 would restart the members.
        "consensus": {"rights": []},
        "dwcp": {"acp": {"nodes": 1}},
        "security": {"certificates": "self-signed"},
        "monitoring": {"prometheus": MONITORING in fleet.features},
    }
    if LARGER_API in fleet.features:
        defaults["api"]["resources"] = {"requests": {"cpu": "700m"}}
    if ACCESS in fleet.features:
        defaults["access"] = {"breakGlass": ["on-call"]}
    if FEDERATION in fleet.features:
        defaults["federation"] = {"karmada": KARMADA}
    if ADD_ON in (*setup.features, *setup.toggles):
        defaults["addOns"] = {"metricsServer": {"managed": False}, "prometheus": {"managed": False}}
        if ADD_ON in fleet.features:
            defaults["addOns"]["verticalPodAutoscaler"] = {"repository": charts_url}
    return defaults


def manifest(item: Item) -> Object:
    """Return the object. Each version replaces one label, so that an edit also removes a field."""
    api_version, body = _content(item)
    metadata: Object = {"name": item.name, "labels": {f"version-{item.version}": "true"}}
    if item.owner:
        metadata["labels"][FLEET_LABEL] = "true"
    if item.namespace:
        metadata["namespace"] = item.namespace
    annotations = {}
    if item.sync_options:
        annotations["argocd.argoproj.io/sync-options"] = item.sync_options
    if item.hook:
        annotations["helm.sh/hook" if item.hook.islower() else "argocd.argoproj.io/hook"] = item.hook
    if annotations:
        metadata["annotations"] = annotations
    return {"apiVersion": api_version, "kind": item.kind, "metadata": metadata, **body}


def _autoscaler(item: Item) -> Object:
    name = f"{item.name}-{item.kind.lower()}"
    target = {"type": "AverageValue", "averageValue": "1"}  # the simulated load stays far below this
    return {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": name, "namespace": item.namespace, "labels": {FLEET_LABEL: "true"}},
        "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": item.kind, "name": item.name},
            "minReplicas": item.replicas,
            "maxReplicas": 10,
            "metrics": [{"type": "Resource", "resource": {"name": "cpu", "target": target}}],
        },
    }


def _pod_spec(item: Item) -> Object:
    # Every second version of a workload keeps its image, and so restarts no pod. A Job's pods cannot change.
    minor = int(item.changes_immutable_field) if item.kind == "Job" else item.version // 2
    spec: Object = {
        "containers": [{"name": "main", "image": f"registry.example.com/{item.name}:1.{minor}.0"}]
    }
    if item.broken:
        spec["nodeSelector"] = {"pool": "missing"}
    return spec


def _content(item: Item) -> tuple[str, Object]:
    version = str(item.version)
    labels = {"app": f"{item.name}-{item.kind.lower()}", FLEET_LABEL: "true"}
    if item.changes_immutable_field:
        labels["tier"] = "web"
    workload: Object = {
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": _pod_spec(item)},
    }
    if item.has_fixed_replicas:
        workload["replicas"] = item.replicas
    job: Object = {"spec": {"template": {"spec": {"restartPolicy": "Never", **_pod_spec(item)}}}}
    if item.broken and item.hook:
        job["spec"]["activeDeadlineSeconds"] = 1
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    stateful_set = {
        **workload,
        "serviceName": item.name,
        # With the default policy, a fix does not replace a pod that has never been ready.
        "podManagementPolicy": "Parallel",
        "persistentVolumeClaimRetentionPolicy": {
            "whenDeleted": "Delete" if item.deletes_claims else "Retain"
        },
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
    }
    service = {"selector": {"app": f"{item.name}-deployment"}, "ports": [{"port": 8000 + item.version}]}
    rules = [{"apiGroups": [""], "resources": ["configmaps"], "resourceNames": [version], "verbs": ["get"]}]
    binding = {
        "roleRef": {"apiGroup": _RBAC, "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"apiGroup": _RBAC, "kind": "Group", "name": f"team-{version}"}],
    }
    contents: dict[str, tuple[str, Object]] = {
        "ClusterRole": (f"{_RBAC}/v1", {"rules": rules}),
        "ClusterRoleBinding": (f"{_RBAC}/v1", binding),
        "ConfigMap": ("v1", {"data": {f"key-{version}": "value"}}),
        "CronJob": ("batch/v1", {"spec": {"schedule": "0 3 29 2 *", "jobTemplate": job}}),
        CRD: ("apiextensions.k8s.io/v1", {"spec": _crd_spec()}),
        CUSTOM_KIND: (f"{_GROUP}/v1", {"spec": {"size": item.version + 1}}),
        "Deployment": ("apps/v1", {"spec": workload}),
        "Job": ("batch/v1", job),
        "Namespace": ("v1", {}),
        "PersistentVolumeClaim": ("v1", {"spec": claim}),
        "PriorityClass": ("scheduling.k8s.io/v1", {"value": 10, "description": f"Version {version}"}),
        "Role": (f"{_RBAC}/v1", {"rules": rules}),
        "Service": ("v1", {"spec": service}),
        "ServiceAccount": ("v1", {}),
        "StatefulSet": ("apps/v1", {"spec": stateful_set}),
    }
    return contents[item.kind]


def _crd_spec() -> dict[str, Any]:
    spec = {"type": "object", "properties": {"size": {"type": "integer"}}}
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}
    return {
        "group": _GROUP,
        "names": {"kind": CUSTOM_KIND, "plural": "widgets"},
        "scope": "Namespaced",
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
    }


def neighbours() -> list[Object]:
    """Return objects that the fleet does not own: beside its objects, and with their names elsewhere."""
    items = [
        Item(kind=kind, namespace="", name="neighbour", owner="") for kind in ("Namespace", "ClusterRole")
    ]
    for kind in ("ConfigMap", "ServiceAccount", "Role"):
        items.append(Item(kind=kind, namespace=SHARED_NAMESPACE, name="neighbour", owner=""))
        items += (Item(kind=kind, namespace="neighbour", name=name, owner="") for name in NAMES)
    return [manifest(item) for item in items]


def add_on_objects() -> list[Object]:
    """Return the objects of the Helm chart that stands in for the Vertical Pod Autoscaler."""
    return [
        manifest(Item(kind="ServiceAccount", namespace="kube-system", name="recommender", owner="add-on")),
        manifest(Item(kind="ClusterRole", namespace="", name="recommender", owner="add-on")),
    ]
