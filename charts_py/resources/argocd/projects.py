"""AppProjects: what each part may deliver, derived from what the tree holds and nothing wider."""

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
"""How Argo CD calls the cluster it runs in."""


def _rbac_objects(kind: str, *object_names: str) -> tuple[tuple[str, str, str], ...]:
    return tuple(("rbac.authorization.k8s.io", kind, name) for name in object_names)


ACCESS_OBJECTS: Final = (
    *_rbac_objects("ClusterRole", names.ACCESS_CLUSTER, names.ACCESS_OPERATOR, names.ACCESS_VIEWER),
    *_rbac_objects("ClusterRoleBinding", names.ACCESS_BREAK_GLASS, names.ACCESS_CLUSTER),
)
"""Group, kind and name of what gives people rights in whole clusters. The project allows it even where no
region has it: Argo CD doesn't see what a project doesn't allow, and rights that leave Git would stay."""


@dataclass(frozen=True, kw_only=True, order=True)
class Destination:
    """A cluster, as an Application names it."""

    field: str
    """`name`, for the name of its cluster Secret, or `server`, for its address."""
    value: str

    @classmethod
    def named(cls, cluster: str) -> Destination:
        return cls(field="name", value=cluster)

    @classmethod
    def in_cluster(cls) -> Destination:
        """The cluster that Argo CD itself runs in."""
        return cls(field="server", value=IN_CLUSTER_SERVER)

    def manifest(self, namespace: str) -> dict[str, str]:
        return {self.field: self.value, "namespace": namespace}


def region_project(
    layer: str,
    argocd: ArgoCd,
    objects: Collection[tuple[Destination, ObjectId]],
    destinations: Iterable[tuple[Destination, str]] = (),
) -> Manifest:
    """The project of a part's regions: `held` are all objects of the part with the cluster they go to.

    Kinds inside namespaces are allowed by kind, cluster-scoped objects one by one, by name, and
    `ACCESS_OBJECTS` always. `destinations` are those of the Applications, which the project must allow even in a
    region that has no object in that namespace.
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
        # An absent list of namespaced kinds allows every kind.
        spec["namespaceResourceBlacklist"] = [{"group": "*", "kind": "*"}]
    return argocd_object(argocd, "AppProject", names.argocd_application(layer), spec)


def fleet_project(layer: str, argocd: ArgoCd, kinds: Iterable[str]) -> Manifest:
    """The project of a part's root Application, which delivers `kinds` of Argo CD's own to Argo CD."""
    description = f"AppProjects and Applications of NovaCron's {layer} layer"
    return _control_plane_project(names.fleet_project(layer), argocd, description, kinds)


def rollout_project(layer: str, argocd: ArgoCd) -> Manifest:
    """The project of what makes the regions' Applications in Argo CD's own namespace."""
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
    """An object of Argo CD's own, where it looks for it."""
    return manifest(
        API_VERSION, kind, name, component=COMPONENT, namespace=argocd.namespace, spec=spec, **metadata
    )
