"""Run small applications that are not in Git, each with one PVC. A claim is `NAMESPACE/NAME`."""

from pathlib import Path

from tests.harness.kubectl import Object
from tests.recovery import claims
from tests.recovery.lab import Lab
from tests.recovery.procedures import deploy


def manifests(claim: str, storage_class: str = "standard", *, is_annotated: bool = False) -> list[Object]:
    """Return a PVC and a Deployment that mounts it. The annotation requests a file system backup."""
    namespace, name = claim.split("/")
    pvc = claims.manifest(claim)
    pvc["spec"]["storageClassName"] = storage_class

    mounts = [{"name": "data", "mountPath": "/data"}]
    pod = {
        "containers": [{"name": name, "image": f"registry.example/{name}:1.0", "volumeMounts": mounts}],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}],
    }
    annotations = {"backup.velero.io/backup-volumes": "data"} if is_annotated else {}
    template = {"metadata": {"labels": {"app": name}, "annotations": annotations}, "spec": pod}
    deployment = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"selector": {"matchLabels": {"app": name}}, "template": template},
    }
    return [pvc, deployment]


def start(lab: Lab, namespace: str, *objects: Object) -> None:
    """Create the namespace and the objects, and wait for the Deployments."""
    deploy(lab)
    kubectl = lab.site.kubectl
    kubectl.apply([{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}, *objects])
    kubectl("rollout", "status", "deployments", "-n", namespace, "--timeout=3m")


def remove(lab: Lab, namespace: str) -> None:
    """Delete the namespace and its PersistentVolumes, so that later scenarios do not list them."""
    kubectl = lab.site.kubectl
    kubectl("delete", "namespace", namespace)
    for volume in kubectl.items("persistentvolumes"):
        if volume["spec"].get("claimRef", {}).get("namespace") == namespace:
            kubectl("delete", "pv", volume["metadata"]["name"], "--ignore-not-found")


def files(disk: Path) -> dict[str, str] | None:
    """Return the content of each file, or None if the disk was deleted."""
    if not disk.exists():
        return None
    return {each.name: each.read_text() for each in disk.iterdir() if each.is_file()}
