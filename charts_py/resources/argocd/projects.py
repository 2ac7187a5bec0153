"""Build least-privilege AppProjects that allow only the objects in each layer's generated manifests."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.resources.objects import manifest

API_VERSION: Final = "argoproj.io/v1alpha1"
COMPONENT: Final = "delivery"
IN_CLUSTER_SERVER: Final = "https://kubernetes.default.svc"
"""The address by which Argo CD refers to the cluster that it runs in."""


def _rbac_objects(kind: str, *object_names: str) -> tuple[tuple[str, str, str], ...]:
    return tuple(("rbac.authorization.k8s.io", kind, name) for name in object_names)


ACCESS_OBJECTS: Final = (
    *_rbac_objects("ClusterRole", names.ACCESS_CLUSTER, names.ACCESS_OPERATOR, names.ACCESS_VIEWER),
    *_rbac_objects("ClusterRoleBinding", names.ACCESS_BREAK_GLASS, names.ACCESS_CLUSTER),
)
"""The group, kind and name of the cluster-wide RBAC objects for users. The project allows them even if no
region has them: Argo CD ignores objects that a project does not allow, so it would not prune permissions that
were removed from Git.
"""


@dataclass(frozen=True, kw_only=True, order=True)
class Destination:
    """The destination cluster of an Application."""

    field: str
    """`name` to identify the cluster by the name in its cluster Secret, or `server` to use its address."""
    value: str

    @classmethod
    def named(cls, cluster: str) -> Destination:
        return cls(field="name", value=cluster)

    @classmethod
    def in_cluster(cls) -> Destination:
        """Return the cluster that Argo CD itself runs in."""
        return cls(field="server", value=IN_CLUSTER_SERVER)

    def manifest(self, namespace: str) -> dict[str, str]:
        return {self.field: self.value, "namespace": namespace}


def region_project(
    layer: str,
    argocd: ArgoCd,
    objects: Collection[tuple[Destination, ObjectId]],
    destinations: Iterable[tuple[Destination, str]] = (),
) -> Manifest:
    """Return the AppProject for one layer of all regions.

    It allows namespaced objects by kind and cluster-scoped objects by name. The core layer always allows
    `ACCESS_OBJECTS`.

    Args:
        layer: The name of the layer.
        argocd: The Argo CD settings.
        objects: Every object of the layer, with its destination cluster.
        destinations: The Applications' destinations, which must be allowed even if they have no objects.
    """
    namespaced = sorted({(obj.group, obj.kind) for _, obj in objects if obj.namespace})
    access_objects = ACCESS_OBJECTS if layer == "core" else ()
    cluster_wide = sorted(
        {*access_objects, *((obj.group, obj.kind, obj.name) for _, obj in objects if not obj.namespace)}
    )
    targets = sorted({*destinations, *((target, obj.namespace) for target, obj in objects if obj.namespace)})
    spec: dict[str, Any] = {
        "description": f"Generated objects of NovaCron's {layer} layer",
        "sourceRepos": [argocd.repo_url],
        "destinations": [target.manifest(namespace) for target, namespace in targets],
    }
    if cluster_wide:
        spec["clusterResourceWhitelist"] = [
            {"group": group, "kind": kind, "name": name} for group, kind, name in cluster_wide
        ]
    if namespaced:
        spec["namespaceResourceWhitelist"] = [{"group": group, "kind": kind} for group, kind in namespaced]
    else:
        # Without a whitelist of namespaced kinds, Argo CD allows every kind.
        spec["namespaceResourceBlacklist"] = [{"group": "*", "kind": "*"}]
    return argocd_object(argocd, "AppProject", names.argocd_application(layer), spec)


def fleet_project(layer: str, argocd: ArgoCd, kinds: Iterable[str]) -> Manifest:
    """Return the AppProject of a layer's root Application, which creates objects of these Argo CD `kinds`."""
    description = f"AppProjects and Applications of NovaCron's {layer} layer"
    return _control_plane_project(names.fleet_project(layer), argocd, description, kinds)


def rollout_project(layer: str, argocd: ArgoCd) -> Manifest:
    """Return the AppProject of a rollout, which creates the regions' Applications in Argo CD's namespace."""
    description = f"Region-by-region rollout of NovaCron's {layer} layer"
    return _control_plane_project(names.rollout_project(layer), argocd, description, ["Application"])


def _control_plane_project(name: str, argocd: ArgoCd, description: str, kinds: Iterable[str]) -> Manifest:
    spec = {
        "description": description,
        "sourceRepos": [argocd.repo_url],
        "destinations": [Destination.in_cluster().manifest(argocd.namespace)],
        "namespaceResourceWhitelist": [{"group": "argoproj.io", "kind": kind} for kind in sorted(kinds)],
    }
    return argocd_object(argocd, "AppProject", name, spec)


def argocd_object(argocd: ArgoCd, kind: str, name: str, spec: dict[str, Any], **metadata: Any) -> Manifest:
    """Return an `argoproj.io` object in the namespace that Argo CD watches."""
    return manifest(
        API_VERSION, kind, name, component=COMPONENT, namespace=argocd.namespace, spec=spec, **metadata
    )
