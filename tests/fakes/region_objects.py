"""Create workloads in a bare API server, with the status that controllers and kubelets would give them."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Final

import yaml

from charts_py.contract import labels
from charts_py.contract.manifest import Manifest
from tests.harness.control_plane import ControlPlane

IMAGE: Final = "registry.example.com/shop/web:1.4.0"
PULL_ERROR: Final = f'failed to pull and unpack image "{IMAGE}": no basic auth credentials'
_APPLY: Final = "apply-patch+yaml"


def container_status(state: Manifest, **fields: Any) -> Manifest:
    """Return the status of a pod whose only container is not ready."""
    container = {"name": "web", "image": IMAGE, "ready": False, "state": state, **fields}
    return {"containerStatuses": [container]}


def waiting(reason: str, message: str = "", **fields: Any) -> Manifest:
    return container_status({"waiting": {"reason": reason, "message": message}}, **fields)


def with_condition(name: str, status: str, reason: str = "", message: str = "") -> Manifest:
    return {"conditions": [{"type": name, "status": status, "reason": reason, "message": message}]}


READY: Final = with_condition("Ready", "True")
REFUSED_PULL: Final = waiting("ErrImagePull", PULL_ERROR)


def set_context(cluster: ControlPlane, name: str, *, server: str = "", user: Manifest | None = None) -> None:
    """Make `name` the second context of the cluster's kubeconfig."""
    config = yaml.safe_load(cluster.kubeconfig.read_text())
    address = {"server": server or cluster.server, "certificate-authority": str(cluster.certificate)}
    config["clusters"][1:] = [{"name": name, "cluster": address}]
    config["users"][1:] = [{"name": name, "user": user or {"token": cluster.token}}]
    config["contexts"][1:] = [{"name": name, "context": {"cluster": name, "user": name}}]
    cluster.kubeconfig.write_text(yaml.safe_dump(config))


@dataclass
class Team:
    cluster: ControlPlane
    namespace: str
    application: str
    resources: list[Manifest] = field(default_factory=list)
    """The entries for the Application's `status.resources`."""

    def create_namespace(self) -> None:
        self.cluster.kubectl("create", "namespace", self.namespace)
        self.cluster.kubectl("create", "serviceaccount", "default", "-n", self.namespace)

    def create(
        self, api: str, kind: str, name: str, *, owner: Manifest | None = None, **fields: Any
    ) -> Manifest:
        """Create an object. Argo CD tracks it unless it has an owner or is an event."""
        group, _, version = api.rpartition("/")
        metadata: Manifest = {"name": name, "labels": {"app": "web"}}
        if owner:
            reference = {key: owner["metadata"][key] for key in ("name", "uid")}
            reference.update(apiVersion=owner["apiVersion"], kind=owner["kind"], controller=True)
            metadata["ownerReferences"] = [reference]
        elif kind != "Event":
            tracking_id = f"{self.application}:{group}/{kind}:{self.namespace}/{name}"
            metadata["annotations"] = {labels.TRACKING_ID: tracking_id}
            entry = {"group": group, "version": version, "kind": kind, "name": name}
            self.resources.append({**entry, "namespace": self.namespace, "status": "Synced"})

        path = f"/{'apis' if group else 'api'}/{api}/namespaces/{self.namespace}/{kind.lower()}s/{name}"
        status = fields.pop("status", None)
        manifest = {"apiVersion": api, "kind": kind, "metadata": metadata, **fields}
        created: Manifest = self.cluster.request(f"{path}?fieldManager=test", manifest, _APPLY)
        if status:
            self.cluster.request(f"{path}/status", {"status": status})
        return created

    def deployment(self, name: str, *pod_statuses: Manifest) -> None:
        pod = {"containers": [{"name": "web", "image": IMAGE}]}
        template = {"metadata": {"labels": {"app": "web"}}, "spec": pod}
        spec = {"selector": {"matchLabels": {"app": "web"}}, "template": template}
        deployment = self.create("apps/v1", "Deployment", name, spec=spec)
        replica_set = self.create("apps/v1", "ReplicaSet", f"{name}-6d5f7", owner=deployment, spec=spec)
        for index, status in enumerate(pod_statuses):
            self.create("v1", "Pod", f"{name}-6d5f7-{index}", owner=replica_set, spec=pod, status=status)
