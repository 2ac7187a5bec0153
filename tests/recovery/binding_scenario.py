"""Back up and restore beside volumes that a temporary PVC could bind, overwrite and delete."""

import re
from pathlib import Path

from charts_py.contract import labels, names
from charts_py.resources.backup import temporary_claims
from tests.harness.kubectl import Object
from tests.harness.report import check_equal
from tests.harness.wait import wait_until
from tests.recovery import apps, claims, data, storage, velero
from tests.recovery.lab import REGION, Lab
from tests.recovery.procedures import deploy

_PRECIOUS = {"file": "in no backup"}
_ZONE = {labels.ZONE: "a"}


def _restore(lab: Lab, namespace: str, *options: str, code: int = 0) -> str:
    command = f"novacron restore run production/{REGION} --volume {namespace}/data --backup {namespace}"
    return lab.shell(" ".join([command, *options]), code=code)


def _cancel(lab: Lab, namespace: str) -> None:
    lab.shell(f"novacron restore cancel production/{REGION} --namespace {namespace}")


def _start(lab: Lab, namespace: str, *objects: Object, is_annotated: bool = True) -> Path:
    """Run an application on the StorageClass that has the namespace's name, and return its disk."""
    claim, deployment = apps.manifests(f"{namespace}/data", namespace, is_annotated=is_annotated)
    deployment["spec"]["template"]["spec"]["nodeSelector"] = _ZONE
    apps.start(lab, namespace, *objects, claim, deployment)
    claims.write(lab.site, f"{namespace}/data", "backed up")
    return claims.disk(lab.site, f"{namespace}/data")


def _remove(lab: Lab, namespace: str) -> None:
    kubectl = lab.site.kubectl
    apps.remove(lab, namespace)
    for volume in kubectl.items("persistentvolumes"):
        if volume["spec"].get("storageClassName") == namespace:
            kubectl("delete", "pv", volume["metadata"]["name"], "--ignore-not-found")
    kubectl("delete", "storageclass", namespace)
    velero.velero(lab.site.plane, "backup", "delete", namespace, "--confirm")


def _make_available(lab: Lab, volume: str) -> None:
    lab.site.kubectl("patch", "pv", volume, "--type=merge", "-p", "spec: {claimRef: null}")
    lab.site.kubectl("wait", f"pv/{volume}", "--for=jsonpath={.status.phase}=Available")


def _check_untouched(lab: Lab, disk: Path, policy: str = "Retain") -> None:
    volume = lab.site.storage.persistent_volume(disk.name)
    state = [volume["status"]["phase"], volume["spec"]["persistentVolumeReclaimPolicy"], apps.files(disk)]
    check_equal(f"the volume {disk.name}", ["Available", policy, _PRECIOUS], state)


def _use_beside_available_volume(lab: Lab) -> None:
    deploy(lab)
    site = lab.site
    disk = _start(lab, "cleared", storage.storage_class("cleared"), is_annotated=False)
    (disk / "file").write_text(_PRECIOUS["file"])
    site.kubectl("delete", "deployment/data", "pvc/data", "-n", "cleared")
    _start(lab, "cleared", is_annotated=False)
    _make_available(lab, disk.name)

    options = ("--include-namespaces=cleared", "--snapshot-move-data", "--storage-location=novacron")
    velero.velero(site.plane, "backup", "create", "cleared", *options)
    wait_until(
        "the policy denies the volume to Velero",
        lambda: temporary_claims.POLICY in site.kubectl("get", "events", "-n", names.VELERO_NAMESPACE),
        seconds=120,
    )
    site.kubectl("patch", "pv", disk.name, "-p", "spec: {claimRef: {namespace: cleared, name: old}}")
    velero.wait_for(site.plane, "backups.velero.io/cleared", "jsonpath={.status.phase}=Completed")
    _check_untouched(lab, disk)

    _make_available(lab, disk.name)
    claims.write(site, "cleared/data", "changed")
    (reserve,) = re.findall(r"`(kubectl patch .*)`", _restore(lab, "cleared", code=1))
    lab.shell(reserve)
    _restore(lab, "cleared")
    check_equal("the restored file", "backed up", claims.read(site, "cleared/data"))
    _check_untouched(lab, disk)
    _remove(lab, "cleared")


def _local_volume(lab: Lab, name: str, class_name: str, size: str, policy: str = "Retain") -> Object:
    disk = lab.site.storage.disks / name
    (disk / "lost+found").mkdir(parents=True)
    in_zone = {"matchExpressions": [{"key": labels.ZONE, "operator": "In", "values": [*_ZONE.values()]}]}
    spec = {
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": size},
        "storageClassName": class_name,
        "persistentVolumeReclaimPolicy": policy,
        "local": {"path": str(disk)},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [in_zone]}},
    }
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec}


def _bind_ordinary_claim(lab: Lab) -> None:
    kubectl = lab.site.kubectl
    claim = claims.manifest(f"{names.VELERO_NAMESPACE}/export-minio")
    claim["spec"]["storageClassName"] = "minio"
    kubectl.apply([_local_volume(lab, "minio", "minio", "1Gi"), claim])
    velero.wait_for(lab.site.plane, "pvc/export-minio", "jsonpath={.status.phase}=Bound")
    kubectl("delete", "pvc/export-minio", "pv/minio", "-n", names.VELERO_NAMESPACE)


def _refuse_shared_directory(lab: Lab) -> None:
    disk = _start(lab, "by-name", storage.storage_class("by-name", "Delete", subDir="{name}"))
    data.back_up_namespace(lab.site, "by-name")
    (disk / "file").write_text(_PRECIOUS["file"])

    for _ in ("first attempt", "retry"):
        output = _restore(lab, "by-name", code=1)
        check_equal("the advice about subDir", True, "its own directory" in output)
    _cancel(lab, "by-name")
    for volume in lab.site.kubectl.items("persistentvolumes"):
        spec = volume["spec"]
        if spec.get("storageClassName") == "by-name" and spec["claimRef"]["namespace"] != "by-name":
            check_equal("a staged volume's policy", "Retain", spec["persistentVolumeReclaimPolicy"])
    check_equal("the live files", _PRECIOUS, apps.files(disk))
    _remove(lab, "by-name")


def _restore_without_provisioner(lab: Lab) -> None:
    site = lab.site
    storage_class = storage.storage_class("static") | {"provisioner": "kubernetes.io/no-provisioner"}
    _start(lab, "static", storage_class, _local_volume(lab, "static-live", "static", "1Gi"))
    data.back_up_namespace(lab.site, "static")
    claims.write(site, "static/data", "changed")

    # Kubernetes binds the smallest volume first.
    volumes = [_local_volume(lab, "static-used", "static", "1Gi", "Delete")]
    volumes += [_local_volume(lab, f"static-{number}", "static", "2Gi") for number in (1, 2)]
    used = site.storage.disks / "static-used"
    (used / "file").write_text(_PRECIOUS["file"])
    site.kubectl.apply(volumes)

    output = _restore(lab, "static", "--until download")
    check_equal("the note about the used volume", True, "static-used already has data" in output)
    _cancel(lab, "static")
    _check_untouched(lab, used, "Delete")

    _restore(lab, "static")
    check_equal("the restored file", "backed up", claims.read(site, "static/data"))
    _check_untouched(lab, used, "Delete")
    _remove(lab, "static")


STEPS = {
    "a backup and a restore leave a disk without a claimRef alone": _use_beside_available_volume,
    "an ordinary PVC in Velero's namespace binds an existing volume": _bind_ordinary_claim,
    "no download starts in the live volume's directory": _refuse_shared_directory,
    "a restore chooses the empty one of the pre-created volumes": _restore_without_provisioner,
}
