"""Velero's server and node agent."""

import gzip
import io
import json
import tarfile

from charts_py.contract import names
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS, uid
from tests.restore.model import storage
from tests.restore.model.objects import (
    PV,
    PVC,
    SELECTED_NODE,
    annotations_of,
    backup_pod,
    key_of,
    labels_of,
    make,
    owned_by,
    phase,
    pod_spec,
)

_RESOURCES = (PVC, "namespaces", "secrets", "configmaps", "pods", "leases.coordination.k8s.io")


def back_up(world, name, namespaces):
    objects = {}
    for resource in _RESOURCES:
        objects[resource] = [each for each in world.all(resource) if _is_included(each, namespaces)]
    bound = [key_of(claim) for claim in objects[PVC] if phase(claim) == "Bound"]
    objects[PV] = [world.objects[PV][world.disk_of(claim)] for claim in bound]
    _write_archive(world.directory / f"BackupContents-{name}", objects)
    records = json.dumps([_volume_record(world, claim) for claim in bound])
    (world.directory / f"BackupVolumeInfos-{name}").write_bytes(gzip.compress(records.encode()))

    errors = {}
    for claim in objects[PVC]:
        if phase(claim) != "Bound":
            message = f"PVC {key_of(claim)} has no volume backing this claim"
            error = f" name: /{claim['metadata']['name']} message: /Error backing up item error: /{message}"
            errors.setdefault(claim["metadata"]["namespace"], []).append(error)
    results = json.dumps({"errors": {"namespaces": errors}, "warnings": {}})
    (world.directory / f"BackupResults-{name}").write_bytes(gzip.compress(results.encode()))

    status = {"phase": "Completed", "startTimestamp": world.timestamp, "completionTimestamp": world.timestamp}
    spec = {"pod": backup_pod("novacron")["metadata"], "tags": {"backup": name}}
    world.create(make("PodVolumeBackup", f"velero/{name}", "velero.io/v1", spec=spec, status=status))
    status["hookStatus"] = {"hooksAttempted": 1}
    if errors:
        status |= {"phase": "PartiallyFailed", "errors": len(objects[PVC]) - len(bound)}
    spec = {"storageLocation": names.BACKUP_LOCATION}
    world.create(make("Backup", f"velero/{name}", "velero.io/v1", spec=spec, status=status))


def _is_included(manifest, namespaces):
    is_excluded = key_of(manifest) in MEMBER_CLAIMS or "velero.io/exclude-from-backup" in labels_of(manifest)
    return key_of(manifest).partition("/")[0] in namespaces and not is_excluded


def _write_archive(path, objects):
    with tarfile.open(path, "w:gz") as archive:
        for resource, manifests in objects.items():
            for each in manifests:
                content = json.dumps(each).encode()
                scope = "namespaces" if "namespace" in each["metadata"] else "cluster"
                member = tarfile.TarInfo(f"resources/{resource}/{scope}/{key_of(each)}.json")
                member.size = len(content)
                archive.addfile(member, io.BytesIO(content))


def _volume_record(world, claim):
    namespace, name = claim.split("/")
    disk = world.disk_of(claim)
    method = "pvbInfo" if name == "invoices" else "snapshotDataMovementInfo"
    upload = {"snapshotHandle": world.disks[disk], "size": len(world.disks[disk]), "uploaderType": "kopia"}
    return {"pvcNamespace": namespace, "pvcName": name, "pvName": disk, "result": "succeeded", method: upload}


def reconcile(world):
    for repository in _new(world, "backuprepositories"):
        world.set_status(repository, phase="Ready")
    for restore in _new(world, "restores"):
        namespace, backup = restore["spec"]["namespaceMapping"]["novacron"], restore["spec"]["backupName"]
        world.ensure(backup_pod(namespace, annotations={"snapshot": world.snapshots[backup]}))
        world.set_status(restore, phase="PartiallyFailed" if "snapshot" in world.faults else "Completed")
    for request in [*_new(world, "datadownloads"), *_new(world, "podvolumerestores")]:
        world.set_status(request, phase=_download(world, request))


def _new(world, resource):
    return [each for each in world.all(resource) if phase(each) in (None, "Accepted")]


def _download(world, request):
    spec = request["spec"]
    if spec.get("cancel"):
        return "Canceled"
    claim, node = _target(world, spec)
    if claim is None:
        return None
    if node and not _can_run_on(world, request, node):
        return "Accepted"

    fault = world.faults.get(claim["metadata"]["name"])
    if fault == "hang":
        return None
    if fault == "fail" or ("pod" not in spec and phase(claim) == "Bound"):
        return "Failed"
    content = spec["snapshotID"][: -1 if fault == "truncate" else None]
    if "pod" in spec:
        world.disks[claim["spec"]["volumeName"]] = content
    else:
        storage.move_data(world, claim, content)
    return "Completed"


def _target(world, spec):
    """Return the PVC and the node of a download, as soon as it can start."""
    if "pod" in spec:
        pod = world.objects["pods"].get("{namespace}/{name}".format(**spec["pod"]))
        if phase(pod) != "Running":
            return None, None
        claim = next((each for each in world.all(PVC) if uid(each) == spec["volume"]), None)
        return claim, pod["spec"]["nodeName"]
    claim = world.objects[PVC].get("{namespace}/{pvc}".format(**spec["targetVolume"]))
    if claim is None or storage.waits_for_consumer(world, claim):
        return None, None
    return claim, annotations_of(claim).get(SELECTED_NODE)


def _can_run_on(world, request, node):
    """Velero pins its download pod to the node, without the tolerations of the volume's consumer."""
    if not world.objects["nodes"][node]["spec"].get("taints"):
        return True
    spec = pod_spec() | {"nodeSelector": {"kubernetes.io/hostname": node}}
    return (
        phase(world.ensure(make("Pod", key_of(request), metadata=owned_by(request), spec=spec))) == "Running"
    )
