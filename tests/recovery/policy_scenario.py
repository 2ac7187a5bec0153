"""Back up volumes of every kind from the Schedule, whose volume policy selects the method for each."""

from pathlib import Path

import yaml

from charts_py.contract import labels, names
from charts_py.resources.volumes import VELERO_SNAPSHOT_CLASS
from tests.harness.kubectl import Object
from tests.harness.report import check_equal
from tests.recovery import apps, claims, data, storage, velero
from tests.recovery.lab import REGION, Lab
from tests.recovery.procedures import RUN, deploy

_BACKUP = "policy"
_UNLABELED = "unlabeled"
_WITHOUT_TEAM = "without-team"
_TEAM = "studio"
_MISSING = "later"
_STORE_POD = f"{names.DWCP_STORE}-0"
_STORE_PVC = f"{names.DWCP_DATA}-{_STORE_POD}"
_RESTORED = (claims.STORE, "studio/local", "studio/job")
_CLASSES = {
    "studio-csi": {},
    "studio-local": {"volumeType": "local"},
    "studio-host": {"volumeType": "hostPath"},
    "studio-nfs": {"subDir": "{namespace}-{name}"},
}
_EXISTING = (f"Namespace {_TEAM}", *(f"StorageClass.storage.k8s.io {name}" for name in _CLASSES))


def _snapshot_class_file(lab: Lab) -> Path:
    return lab.git.work / "fleet/manifests/production/snapshots.yaml"


def _excluding_file(lab: Lab) -> Path:
    return lab.git.work / "fleet/manifests/production" / REGION / "excluding.yaml"


def _team_objects() -> list[Object]:
    local_pvc, local = apps.manifests("studio/local", "studio-local")
    pod = local["spec"]["template"]["spec"]
    for kind, source in {"emptyDir": {}, "nfs": {"server": "nfs.example", "path": "/"}}.items():
        pod["volumes"].append({"name": kind.lower(), kind: source})
        pod["containers"][0]["volumeMounts"].append({"name": kind.lower(), "mountPath": f"/{kind}"})

    excluded_pvc, excluded = apps.manifests("studio/excluded", "studio-local")
    excluded_pvc["metadata"]["labels"] = {labels.NO_BACKUP: "true"}

    job_pvc, job = apps.manifests("studio/job", "studio-csi", is_annotated=True)
    job |= {"apiVersion": "batch/v1", "kind": "Job", "spec": {"template": job["spec"]["template"]}}
    job["spec"]["template"]["spec"]["restartPolicy"] = "Never"

    return [
        *(local_pvc, local, excluded_pvc, excluded, job_pvc, job),
        *apps.manifests("studio/annotated", "studio-nfs", is_annotated=True),
        *apps.manifests("studio/host", "studio-host"),
        claims.manifest("studio/pending"),
    ]


def _recreate_store(lab: Lab) -> None:
    """Give the replica store an empty volume of the newest default StorageClass."""
    kubectl = lab.site.kubectl
    kubectl("delete", "pvc", _STORE_PVC, "-n", names.NAMESPACE, "--wait=false")
    kubectl("delete", "pod", _STORE_POD, "-n", names.NAMESPACE)
    for state in ("create", "condition=Ready"):
        kubectl("wait", "pod", _STORE_POD, "-n", names.NAMESPACE, f"--for={state}", "--timeout=2m")


def _create_volumes(lab: Lab) -> None:
    deploy(lab)
    kubectl = lab.site.kubectl
    kubectl.apply([storage.storage_class(name, "Delete", **each) for name, each in _CLASSES.items()])
    kubectl("annotate", "storageclass", "studio-local", "storageclass.kubernetes.io/is-default-class=true")
    _recreate_store(lab)
    apps.start(lab, _TEAM, *_team_objects())

    (snapshot_class,) = (each for each in storage.OBJECTS if each["kind"] == "VolumeSnapshotClass")
    metadata = {"name": _TEAM, "labels": {VELERO_SNAPSHOT_CLASS: "true"}}
    _snapshot_class_file(lab).write_text(yaml.safe_dump({**snapshot_class, "metadata": metadata}))
    lab.region["existing"] |= dict.fromkeys(_EXISTING, "the team")
    lab.region["backup"]["namespaces"].append(_TEAM)
    lab.merge()
    data.wait_until_running(lab)

    kubectl("wait", "pvc/job", "-n", _TEAM, "--for=jsonpath={.status.phase}=Bound")
    (pod,) = kubectl("get", "pods", "-n", _TEAM, "-l", "app=job", "-o", "name").split()
    kubectl("patch", pod, "-n", _TEAM, "--subresource=status", "-p", "status: {phase: Succeeded}")


def _uploads(lab: Lab, kind: str, backup: str = _BACKUP) -> list[Object]:
    selector = f"velero.io/backup-name={backup}"
    return [
        each["spec"] for each in lab.site.kubectl.items(kind, "-n", names.VELERO_NAMESPACE, "-l", selector)
    ]


def _vm_directory(lab: Lab) -> Path:
    return lab.site.storage.volume(names.NAMESPACE, _STORE_PVC) / "vm"


def _back_up(lab: Lab) -> None:
    for claim in _RESTORED:
        claims.write(lab.site, claim, _BACKUP)
    _vm_directory(lab).mkdir()
    for name, content in {".kopiaignore": "/older\n", "older": "1", "latest": "2"}.items():
        (_vm_directory(lab) / name).write_text(content)
    data.back_up(lab.site, _BACKUP)

    pods = [each["pod"] for each in _uploads(lab, "podvolumebackups")]
    copied = sorted(pod["name"] for pod in pods if pod["namespace"] in (_TEAM, names.NAMESPACE))
    # The name of a Deployment's pod has two random suffixes.
    owners = [name if name == _STORE_POD else name.rsplit("-", 2)[0] for name in copied]
    check_equal("the file system backups", ["annotated", "local", names.CONSENSUS_BACKUP, _STORE_POD], owners)

    snapshots = [each for each in _uploads(lab, "datauploads") if each["sourceNamespace"] == _TEAM]
    check_equal("the team's snapshots", ["job"], [each["sourcePVC"] for each in snapshots])


def _restore(lab: Lab) -> None:
    for claim in _RESTORED:
        claims.write(lab.site, claim, "too late")
    lab.shell(f"{RUN} --backup {_BACKUP} " + " ".join(f"--volume {claim}" for claim in _RESTORED))

    for claim in _RESTORED:
        check_equal(f"the file in {claim}", _BACKUP, claims.read(lab.site, claim))
    restored = sorted(each.name for each in _vm_directory(lab).iterdir())
    check_equal("the VM's files", [".kopiaignore", "latest"], restored)


def _back_up_before_the_label_arrives(lab: Lab) -> None:
    """Git excludes a StatefulSet's template, whose existing PVCs Kubernetes does not label."""
    _, deployment = apps.manifests(f"{_TEAM}/db")
    template = claims.manifest(f"{_TEAM}/data")
    template["metadata"] = {"name": "data", "labels": {labels.NO_BACKUP: "true"}}
    del deployment["spec"]["template"]["spec"]["volumes"]
    spec = {**deployment["spec"], "replicas": 0, "volumeClaimTemplates": [template]}
    _excluding_file(lab).parent.mkdir(exist_ok=True)
    _excluding_file(lab).write_text(yaml.safe_dump({**deployment, "kind": "StatefulSet", "spec": spec}))
    lab.merge()
    data.wait_until_running(lab)
    copied, snapshotted = f"{_TEAM}/data-db-0", f"{_TEAM}/data-db-1"
    apps.start(
        lab, _TEAM, *apps.manifests(copied, "studio-local"), *apps.manifests(snapshotted, "studio-csi")
    )

    data.back_up(lab.site, _UNLABELED, phase="PartiallyFailed")
    snapshots = [
        each for each in _uploads(lab, "datauploads", _UNLABELED) if each["sourceNamespace"] == _TEAM
    ]
    check_equal("the team's snapshots", ["job"], [each["sourcePVC"] for each in snapshots])
    selector = f"velero.io/backup-name={_UNLABELED}"
    phases = {
        each["spec"]["pod"]["name"].rsplit("-", 2)[0]: each["status"]["phase"]
        for each in lab.site.kubectl.items("podvolumebackups", "-n", names.VELERO_NAMESPACE, "-l", selector)
        if each["spec"]["pod"]["namespace"] == _TEAM
    }
    expected = {"annotated": "Completed", "local": "Completed", "data-db-0": "Failed"}
    check_equal("the team's file system backups", expected, phases)
    velero.velero(lab.site.plane, "backup", "delete", _UNLABELED, "--confirm")


def _back_up_without_the_team(lab: Lab) -> None:
    """The Schedule still lists both namespaces, as it does while a freeze or an override holds `core`."""
    lab.region["existing"][f"Namespace {_MISSING}"] = "a team that has not synced yet"
    lab.region["backup"]["namespaces"].append(_MISSING)
    lab.merge()
    data.wait_until_running(lab)
    lab.site.kubectl("label", "namespace", _TEAM, f"{labels.NO_BACKUP}=true")

    data.back_up(lab.site, _WITHOUT_TEAM)
    namespaces = {each["pod"]["namespace"] for each in _uploads(lab, "podvolumebackups", _WITHOUT_TEAM)}
    namespaces |= {each["sourceNamespace"] for each in _uploads(lab, "datauploads", _WITHOUT_TEAM)}
    check_equal("the namespaces with uploads", {names.NAMESPACE, "shop"}, namespaces)

    velero.velero(lab.site.plane, "backup", "delete", _WITHOUT_TEAM, "--confirm")
    lab.region["backup"]["namespaces"].remove(_MISSING)
    del lab.region["existing"][f"Namespace {_MISSING}"]


def _clean_up(lab: Lab) -> None:
    velero.velero(lab.site.plane, "backup", "delete", _BACKUP, "--confirm")
    _snapshot_class_file(lab).unlink()
    _excluding_file(lab).unlink()
    lab.region["backup"]["namespaces"].remove(_TEAM)
    for key in _EXISTING:
        del lab.region["existing"][key]
    lab.merge()
    data.wait_until_running(lab)

    kubectl = lab.site.kubectl
    apps.remove(lab, _TEAM)
    kubectl("delete", "storageclass", *_CLASSES)
    _recreate_store(lab)
    for volume in kubectl.items("persistentvolumes"):
        if volume["spec"].get("storageClassName") in _CLASSES:
            kubectl("delete", "pv", volume["metadata"]["name"], "--ignore-not-found")
    data.check_no_temporary_objects(lab.site)


STEPS = {
    "the replica store and a team have volumes without snapshots": _create_volumes,
    "the backup has a finished Job's volume, but no excluded or inline volume": _back_up,
    "the volumes are restored without the files that the replica store excludes": _restore,
    "a volume that Git excludes stays out although its PVC has no label": _back_up_before_the_label_arrives,
    "a backup completes although one namespace is excluded and another is missing": _back_up_without_the_team,
    "the region returns to its CSI volumes": _clean_up,
}
