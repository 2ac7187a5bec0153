"""The Kubernetes kinds that the operator reads or writes, and their API paths."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest


@dataclass(frozen=True, order=True)
class Kind:
    """A kind of Kubernetes object in one namespace or in the whole cluster."""

    api_version: str
    kind: str
    namespace: str | None = names.NAMESPACE
    """None for a cluster-scoped kind, or to address all namespaces."""

    @property
    def plural(self) -> str:
        """Return the resource name in API paths.

        These rules cover every kind that the operator reads or applies.
        """
        singular = self.kind.lower()
        if singular.endswith("s"):
            return f"{singular}es"
        if singular.endswith("y") and singular[-2] not in "aeiou":
            return f"{singular[:-1]}ies"
        return f"{singular}s"

    @property
    def path(self) -> str:
        """Return the API path of the collection."""
        root = f"/apis/{self.api_version}" if "/" in self.api_version else f"/api/{self.api_version}"
        scope = f"/namespaces/{self.namespace}" if self.namespace is not None else ""
        return f"{root}{scope}/{self.plural}"

    def object_path(self, name: str, subresource: str = "") -> str:
        """Return the API path of one object, or of a subresource such as `status`."""
        return f"{self.path}/{name}" + (f"/{subresource}" if subresource else "")

    def manifest(self, name: str, labels: Mapping[str, str] | None = None, **fields: Any) -> Manifest:
        """Build an object of this kind with the given labels and top-level fields."""
        metadata = {"name": name, "namespace": self.namespace, "labels": dict(labels or {})}
        return {"apiVersion": self.api_version, "kind": self.kind, "metadata": metadata, **fields}


def kind_of(manifest: Manifest) -> Kind:
    return Kind(manifest["apiVersion"], manifest["kind"], manifest["metadata"].get("namespace"))


def object_reference(manifest: Manifest) -> dict[str, str]:
    """Return a reference to the object, as used in `ownerReferences` and in Events."""
    metadata = manifest["metadata"]
    type_meta = {key: manifest.get(key, "") for key in ("apiVersion", "kind")}
    return {**type_meta, "name": metadata["name"], "uid": metadata.get("uid", "")}


NAMESPACES: Final = Kind("v1", "Namespace", None)
NODES: Final = Kind("v1", "Node", None)
REGIONS: Final = Kind(names.API_VERSION, "NovaCronRegion")
CLUSTERS: Final = Kind(names.API_VERSION, "NovaCronCluster")
FEDERATIONS: Final = Kind(names.API_VERSION, "DWCPFederation")
STATEFUL_SETS: Final = Kind("apps/v1", "StatefulSet")
DAEMON_SETS: Final = Kind("apps/v1", "DaemonSet")
DEPLOYMENTS: Final = Kind("apps/v1", "Deployment")
ROLLOUTS: Final = Kind("argoproj.io/v1alpha1", "Rollout")
PODS: Final = Kind("v1", "Pod")
PVCS: Final = Kind("v1", "PersistentVolumeClaim")
SECRETS: Final = Kind("v1", "Secret")
SYSTEM_SECRETS: Final = Kind("v1", "Secret", names.SYSTEM_NAMESPACE)
SYSTEM_CONFIG_MAPS: Final = Kind("v1", "ConfigMap", names.SYSTEM_NAMESPACE)
EVENTS: Final = Kind("v1", "Event")
LEASES: Final = Kind("coordination.k8s.io/v1", "Lease", names.SYSTEM_NAMESPACE)
POSTGRESQL_CLUSTERS: Final = Kind("postgresql.cnpg.io/v1", "Cluster")
BACKUPS: Final = Kind("velero.io/v1", "Backup", names.VELERO_NAMESPACE)
RESTORES: Final = Kind("velero.io/v1", "Restore", names.VELERO_NAMESPACE)
VELERO_CONFIG_MAPS: Final = Kind("v1", "ConfigMap", names.VELERO_NAMESPACE)
DRILL_PODS: Final = Kind("v1", "Pod", names.DRILL_NAMESPACE)
DRILL_RESULTS: Final = Kind("v1", "ConfigMap", names.DRILL_NAMESPACE)
STORAGE_CLASSES: Final = Kind("storage.k8s.io/v1", "StorageClass", None)
