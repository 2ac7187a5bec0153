"""Read a region's live objects in a form in which two installations can be compared."""

from __future__ import annotations

import difflib
from pathlib import Path
from typing import Final

import yaml

from charts_py.contract import names
from tests.harness.kubectl import Kubectl, Object

_KINDS: Final = (
    "configmaps,secrets,services,serviceaccounts,persistentvolumeclaims,deployments,statefulsets,daemonsets,"
    "cronjobs,poddisruptionbudgets,horizontalpodautoscalers,networkpolicies,roles,rolebindings"
)
"""Listing these kinds also finds the objects that a controller created, or that Argo CD failed to prune."""

_HISTORY_ANNOTATIONS: Final = (
    "argocd.argoproj.io/tracking-id",
    "deployment.kubernetes.io/revision",
    "deprecated.daemonset.template.generation",
    "kubectl.kubernetes.io/last-applied-configuration",
)
_ASSIGNED_FIELDS: Final = ("clusterIPs", "healthCheckNodePort", "volumeName")


def read(kubectl: Kubectl, manifests: Path) -> dict[str, Object]:
    objects = kubectl.items("--recursive", f"--filename={manifests}")
    for namespace in (names.NAMESPACE, names.SYSTEM_NAMESPACE):
        objects += kubectl.items(_KINDS, "-n", namespace)

    result = {}
    for live in objects:
        metadata = live["metadata"]
        result[f"{live['kind']} {metadata.get('namespace', '')}/{metadata['name']}"] = _comparable(live)
    return result


def differences(grown: dict[str, Object], new: dict[str, Object]) -> str:
    lines: list[str] = []
    for name in sorted(grown.keys() | new.keys()):
        before = yaml.safe_dump(grown.get(name)).splitlines()
        after = yaml.safe_dump(new.get(name)).splitlines()
        lines += difflib.unified_diff(before, after, f"grown {name}", f"new {name}", n=1, lineterm="")
    return "\n".join(lines)


def _comparable(live: Object) -> Object:
    """Remove the status, and the values that differ between any two installations."""
    live.pop("status", None)
    metadata = live.pop("metadata")
    live["labels"] = metadata.get("labels", {})
    live["finalizers"] = metadata.get("finalizers", [])
    live["annotations"] = metadata.get("annotations", {})
    for annotation in _HISTORY_ANNOTATIONS:
        live["annotations"].pop(annotation, None)

    spec = live.get("spec", {})
    for field in _ASSIGNED_FIELDS:
        spec.pop(field, None)
    if live["kind"] == "Service" and spec["clusterIP"] != "None":
        del spec["clusterIP"]
        for port in spec["ports"]:
            port["nodePort"] = "nodePort" in port
    if live["kind"] == "ConfigMap" and metadata["name"] == names.ETCD_CLUSTER_RECORD:
        live["data"]["volumes"] = len(live["data"]["volumes"].split())
    if live["kind"] == "Secret":
        live["data"] = sorted(live.get("data", {}))
    if "cert-manager.io/certificate-name" in live["annotations"]:
        # cert-manager keeps the descriptive metadata of a Secret that it takes over from the operator.
        live["annotations"].pop("novacron.io/changed", None)
        live["labels"] = {key: value for key, value in live["labels"].items() if not key.startswith("app")}
    return live
