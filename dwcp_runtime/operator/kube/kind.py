"""The kinds of objects that the operator reads or writes, and their paths at the API server."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest


@dataclass(frozen=True, order=True)
class Kind:
    group: str
    """With its version, as in `apiVersion`."""
    kind: str
    namespace: str | None = names.NAMESPACE
    """None: it has none, or all are meant."""

    @property
    def plural(self) -> str:
        """As the API spells the list of a kind. All that we read and apply follow these rules."""
        word = self.kind.lower()
        if word.endswith("s"):
            return f"{word}es"
        if word.endswith("y") and word[-2] not in "aeiou":
            return f"{word[:-1]}ies"
        return f"{word}s"

    @property
    def path(self) -> str:
        root = f"/apis/{self.group}" if "/" in self.group else f"/api/{self.group}"
        inside = f"/namespaces/{self.namespace}" if self.namespace is not None else ""
        return f"{root}{inside}/{self.plural}"

    def one(self, name: str, subresource: str = "") -> str:
        """The path of one of them, or of a subresource such as `status`."""
        return f"{self.path}/{name}" + (f"/{subresource}" if subresource else "")

    def made(self, name: str, marks: Mapping[str, str] | None = None, **fields: Any) -> Manifest:
        """One of them with these labels and fields."""
        metadata = {"name": name, "namespace": self.namespace, "labels": dict(marks or {})}
        return {"apiVersion": self.group, "kind": self.kind, "metadata": metadata, **fields}


def of(found: Manifest) -> Kind:
    return Kind(found["apiVersion"], found["kind"], found["metadata"].get("namespace"))


def reference(to: Manifest) -> dict[str, str]:
    """By which an object names another one, such as its owner."""
    metadata = to["metadata"]
    head = {key: to.get(key, "") for key in ("apiVersion", "kind")}
    return {**head, "name": metadata["name"], "uid": metadata.get("uid", "")}


NAMESPACES: Final = Kind("v1", "Namespace", None)
REGIONS: Final = Kind(names.API_VERSION, "NovaCronRegion")
CLUSTERS: Final = Kind(names.API_VERSION, "NovaCronCluster")
FEDERATIONS: Final = Kind(names.API_VERSION, "DWCPFederation")
STATEFUL_SETS: Final = Kind("apps/v1", "StatefulSet")
DAEMON_SETS: Final = Kind("apps/v1", "DaemonSet")
DEPLOYMENTS: Final = Kind("apps/v1", "Deployment")
ROLLOUTS: Final = Kind("argoproj.io/v1alpha1", "Rollout")
PODS: Final = Kind("v1", "Pod")
CLAIMS: Final = Kind("v1", "PersistentVolumeClaim")
SECRETS: Final = Kind("v1", "Secret")
OWN_SECRETS: Final = Kind("v1", "Secret", names.SYSTEM_NAMESPACE)
OWN_CONFIG_MAPS: Final = Kind("v1", "ConfigMap", names.SYSTEM_NAMESPACE)
EVENTS: Final = Kind("v1", "Event")
LEASES: Final = Kind("coordination.k8s.io/v1", "Lease", names.SYSTEM_NAMESPACE)
BACKUPS: Final = Kind("velero.io/v1", "Backup", names.VELERO_NAMESPACE)
RESTORES: Final = Kind("velero.io/v1", "Restore", names.VELERO_NAMESPACE)
DRILL_PODS: Final = Kind("v1", "Pod", names.DRILL_NAMESPACE)
DRILL_RESULTS: Final = Kind("v1", "ConfigMap", names.DRILL_NAMESPACE)
STORAGE_CLASSES: Final = Kind("storage.k8s.io/v1", "StorageClass", None)
