"""Test the replication plan against a fake namespace in which the tests control storage and pods."""

from __future__ import annotations

import json
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

import pytest

from charts_py.contract import labels
from charts_py.contract.manifest import Manifest
from charts_py.contract.schema.load import load
from charts_py.contract.settings.vms import ProtectedVms
from dwcp_runtime.operator.decisions import vm_backup, vm_plan
from dwcp_runtime.operator.decisions.conditions import format_time
from dwcp_runtime.operator.decisions.vm_plan import (
    CreateObject,
    DeleteObject,
    ObservedState,
    TakeSnapshot,
    UpdateStatus,
    VmAction,
)

START = datetime(2026, 12, 22, 6, 25, 37, 123000, UTC)
ENTRY = {"select": {"namespace": "shop", "labels": {"tier": "gold"}}, "to": "eu", "every": "1h"}
KINDS = {
    "ProtectedVM": "protected",
    "VolumeSnapshot": "snapshots",
    "PersistentVolumeClaim": "pvcs",
    "Pod": "pods",
    "VirtualMachineBackup": "backups",
    "VirtualMachineBackupTracker": "trackers",
}


class FakeNamespace:
    """The objects of one namespace, with a clock (`now`) that the tests advance."""

    def __init__(self) -> None:
        self.now = START.timestamp()
        self.entries = [ENTRY]
        self.objects: dict[str, list[Manifest]] = {key: [] for key in ("vms", "instances", *KINDS.values())}
        self._uid_count = 0
        pod = {"containers": [{"name": "copy", "args": [], "volumeMounts": []}], "volumes": []}
        template = {"metadata": {"labels": {"app": "x"}}, "spec": pod}
        self.template = self._with_uid(
            {"kind": "PodTemplate", "metadata": {"name": "t"}, "template": template}
        )

    def add_vm(self, name: str, *volumes: dict[str, Any], gold: bool = True) -> None:
        """Add a running VM. By default, it has one disk that is backed by a PVC."""
        volumes = volumes or ({"name": "root", "dataVolume": {"name": f"{name}-root"}},)
        vm = {"metadata": {"name": name, "labels": {"tier": "gold" if gold else "none"}}}
        self._with_uid(vm)
        self.objects["vms"].append(vm)
        owner = [{"uid": vm["metadata"]["uid"]}]
        instance = {"metadata": {"name": name, "ownerReferences": owner}, "status": {"phase": "Running"}}
        instance["metadata"]["uid"] = f"{name}-run-1"
        self.objects["instances"].append({**instance, "spec": {"domain": {}, "volumes": list(volumes)}})
        for each in volumes:
            if "dataVolume" in each:
                spec = {"volumeMode": "Block", "storageClassName": "fast"}
                status = {"capacity": {"storage": "1Gi"}}
                pvc = {"metadata": {"name": each["dataVolume"]["name"]}, "spec": spec, "status": status}
                self.objects["pvcs"].append(pvc)

    def _with_uid(self, manifest: Manifest) -> Manifest:
        self._uid_count += 1
        manifest["metadata"] |= {"uid": f"uid-{self._uid_count}", "namespace": "shop"}
        return {"apiVersion": "v1", **manifest}

    def plan(self) -> list[VmAction]:
        entries = [load(ProtectedVms, each) for each in self.entries]
        templates = {"eu": self.template, "us": self.template}
        return vm_plan.plan(
            ObservedState(
                namespace="shop", now=self.now, entries=entries, templates=templates, **self.objects
            )
        )

    def execute(self, action: VmAction) -> None:
        match action:
            case CreateObject(body=body):
                self.objects[KINDS[body["kind"]]].append(self._with_uid(body))
            case DeleteObject(manifest=manifest):
                self.objects[KINDS[manifest["kind"]]].remove(manifest)
            case UpdateStatus(protected_vm=protected_vm, status=status):
                self._update_status(protected_vm, **status)
            case TakeSnapshot(protected_vm=protected_vm):
                instant = datetime.fromtimestamp(self.now, UTC)
                if action.cbt_disks:
                    self.execute(
                        CreateObject(
                            body=vm_backup.backup_manifest(
                                protected_vm, instant, full=action.needs_full_backup
                            )
                        )
                    )
                for each in vm_plan.snapshot_manifests(action, instant):
                    self.execute(CreateObject(body=each))
                point = vm_plan.build_recovery_point(action, "here", instant, None)
                self._update_status(protected_vm, tried=format_time(self.now), copy=point.to_json())

    def _update_status(self, protected_vm: Manifest, **status: str | None) -> None:
        merged = {**protected_vm.get("status", {}), **status}
        protected_vm["status"] = {key: value for key, value in merged.items() if value is not None}

    def reconcile(self) -> list[VmAction]:
        """Execute and return all actions that are due."""
        actions = self.plan()
        for each in actions:
            self.execute(each)
        return actions

    def finish_snapshots_and_pods(self) -> None:
        """Mark all snapshots as ready and all pods as succeeded."""
        for each in self.objects["snapshots"]:
            each["status"] = {"readyToUse": True, "restoreSize": "2Gi"}
        for each in self.objects["pods"]:
            each["status"] = {"phase": "Succeeded"}

    def enable_cbt(self) -> None:
        """Report changed block tracking on the first VM, as KubeVirt does."""
        self.objects["instances"][0]["status"] |= {
            "changedBlockTracking": {"state": "Enabled"},
            "nodeName": "node-1",
        }

    def export_backup(self, *volumes: str, **status: Any) -> None:
        """Mark the newest KubeVirt backup as ready to be read."""
        included = [{"volumeName": each, "dataEndpoint": "d", "mapEndpoint": "m"} for each in volumes]
        defaults = {"endpointCert": "PEM", "checkpointName": "second", "includedVolumes": included}
        self.objects["backups"][-1]["status"] = {"type": "Incremental", **defaults, **status}
        self.objects["trackers"][0]["status"] = {"latestCheckpoint": {"name": "first"}}

    def status(self, name: str = "db") -> Any:
        (manifest,) = (each for each in self.objects["protected"] if each["metadata"]["name"] == name)
        return manifest.get("status", {})

    def temporary_objects(self) -> list[Manifest]:
        """Return the objects that were created for individual recovery points."""
        manifests = [each for key in ("snapshots", "pvcs", "pods", "backups") for each in self.objects[key]]
        return [each for each in manifests if labels.VM_COPY in each["metadata"].get("labels", {})]


@pytest.fixture
def shop() -> Iterator[FakeNamespace]:
    namespace = FakeNamespace()
    namespace.add_vm("db")
    yield namespace


def kinds(actions: list[VmAction]) -> list[str]:
    return [each.body["kind"] if isinstance(each, CreateObject) else type(each).__name__ for each in actions]


def test_sync_creates_snapshot_then_pvc_then_pod_and_cleans_up(shop: FakeNamespace) -> None:
    assert kinds(shop.reconcile()) == ["ProtectedVM"]
    assert kinds(shop.reconcile()) == ["TakeSnapshot"]
    shop.finish_snapshots_and_pods()
    assert kinds(shop.reconcile()) == ["PersistentVolumeClaim"]
    assert shop.objects["pvcs"][-1]["spec"]["resources"]["requests"]["storage"] == "2Gi"
    assert kinds(shop.reconcile()) == ["Pod"]
    shop.finish_snapshots_and_pods()
    shop.reconcile()
    assert shop.status()["newestCopy"] == format_time(START.timestamp())
    assert kinds(shop.reconcile()) == ["DeleteObject"] * 3
    assert (shop.temporary_objects(), shop.reconcile()) == ([], [])
    shop.now += 3600
    assert kinds(shop.reconcile()) == ["TakeSnapshot"]


def test_pod_gets_block_devices_and_disk_images_at_the_annotated_paths(shop: FakeNamespace) -> None:
    shop.add_vm("web", *({"name": each, "dataVolume": {"name": each}} for each in ("a", "b")))
    shop.objects["pvcs"][-1]["spec"]["volumeMode"] = "Filesystem"
    for _ in range(4):
        shop.reconcile()
        shop.finish_snapshots_and_pods()
    (pod,) = (each for each in shop.objects["pods"] if len(each["spec"]["volumes"]) == 2)
    (container,) = pod["spec"]["containers"]
    assert [each["devicePath"] for each in container["volumeDevices"]] == ["/disks/a"]
    assert [each["mountPath"] for each in container["volumeMounts"]] == ["/disks/b"]
    point = json.loads(pod["metadata"]["annotations"][labels.VM_COPY])
    assert point["disks"] == {"a": "/disks/a", "b": "/disks/b/disk.img"}


def test_uefi_and_tpm_state_is_replicated_with_the_disks(shop: FakeNamespace) -> None:
    labelled = {"name": "x-1", "labels": {"persistent-state-for": "db"}}
    shop.objects["pvcs"].append({**shop.objects["pvcs"][0], "metadata": labelled, "spec": {}})
    for _ in range(4):
        shop.reconcile()
        shop.finish_snapshots_and_pods()
    point = json.loads(shop.objects["pods"][0]["metadata"]["annotations"][labels.VM_COPY])
    assert (list(point["disks"]), point["state"]) == (["root"], "/disks/persistent-state-for-this-vm")
    (container,) = shop.objects["pods"][0]["spec"]["containers"]
    assert [each["mountPath"] for each in container["volumeMounts"]] == [point["state"]]


@pytest.mark.parametrize(
    ("volume", "message"),
    [
        ({"name": "logs", "hostDisk": {"path": "/x"}}, "without disk logs, which is stored on its node"),
        (
            {"name": "logs", "persistentVolumeClaim": {"claimName": "x"}},
            "the PVC x of disk logs does not exist",
        ),
        ({"name": "os", "containerDisk": {"image": "x"}}, "none of the VM's disks is backed by a PVC"),
    ],
)
def test_vm_with_a_disk_that_cannot_be_snapshotted_is_skipped_with_a_message(
    volume: Any, message: str
) -> None:
    shop = FakeNamespace()
    shop.add_vm("db", volume)
    shop.reconcile()
    shop.reconcile()
    assert message in shop.status()["message"]
    assert shop.reconcile() == []


def test_leftover_is_deleted_but_an_identical_object_of_another_owner_is_kept(
    shop: FakeNamespace,
) -> None:
    shop.reconcile()
    shop.reconcile()
    (ours,) = shop.temporary_objects()
    theirs = {**ours, "metadata": {**ours["metadata"], "ownerReferences": [{"uid": "another"}]}}
    shop.objects["snapshots"].append(theirs)
    # Simulate an operator that was killed before it could write the status.
    del shop.objects["protected"][0]["status"]["copy"]
    assert [each.manifest for each in shop.plan() if isinstance(each, DeleteObject)] == [ours]


def test_recreated_vm_with_the_same_name_gets_a_new_protected_vm(shop: FakeNamespace) -> None:
    shop.reconcile()
    (before,) = shop.objects["protected"]
    shop.objects["vms"][0]["metadata"]["uid"] = "another"
    assert [each.manifest for each in shop.reconcile() if isinstance(each, DeleteObject)] == [before]
    shop.reconcile()
    assert shop.objects["protected"][0]["spec"]["uid"] == "another"


def test_vm_that_is_not_selected_has_no_protected_vm(shop: FakeNamespace) -> None:
    shop.add_vm("test", gold=False)
    shop.reconcile()
    assert len(shop.objects["protected"]) == 1
    shop.entries = []
    assert kinds(shop.reconcile()) == ["DeleteObject"]
    assert shop.reconcile() == []


def test_concurrent_syncs_are_limited_and_oldest_recovery_points_go_first(shop: FakeNamespace) -> None:
    for number in range(vm_plan.MAX_CONCURRENT_SYNCS):
        shop.add_vm(f"web-{number}")
    shop.reconcile()
    shop.objects["protected"][0]["status"] = {"newestCopy": format_time(START.timestamp() - 9999)}
    started = [
        each.protected_vm["metadata"]["name"] for each in shop.reconcile() if isinstance(each, TakeSnapshot)
    ]
    assert started == [f"web-{number}" for number in range(vm_plan.MAX_CONCURRENT_SYNCS)]
    assert "TakeSnapshot" not in kinds(shop.reconcile())


def test_failed_sync_reports_its_cause_and_is_retried_before_the_next_interval(shop: FakeNamespace) -> None:
    for _ in range(4):
        shop.reconcile()
        shop.finish_snapshots_and_pods()
    terminated = {"exitCode": 5, "message": "the disk is full\n"}
    failed = {"phase": "Failed", "containerStatuses": [{"state": {"terminated": terminated}}]}
    shop.objects["pods"][0]["status"] = failed
    shop.reconcile()
    assert shop.status()["message"] == "the disk is full"
    shop.reconcile()
    assert shop.reconcile() == []
    shop.now += vm_plan.RETRY_INTERVAL_SECONDS + 1
    assert kinds(shop.reconcile()) == ["TakeSnapshot"]


def test_attempt_dated_in_the_future_does_not_postpone_the_sync(shop: FakeNamespace) -> None:
    shop.reconcile()
    shop.objects["protected"][0]["status"] = {"tried": format_time(START.timestamp() + 10 * 365 * 86400)}
    assert kinds(shop.reconcile()) == ["TakeSnapshot"]


def test_snapshot_that_never_becomes_ready_is_reported_and_times_out(shop: FakeNamespace) -> None:
    shop.reconcile()
    shop.reconcile()
    shop.objects["snapshots"][0]["status"] = {"error": {"message": "no space in the pool"}}
    shop.reconcile()
    assert shop.status()["message"] == "root: no space in the pool"
    shop.now += vm_plan.PREPARE_TIMEOUT_SECONDS + 1
    shop.reconcile()
    assert "timed out after 6 hours: root: no space in the pool" in shop.status()["message"]
    assert "copy" not in shop.status()


def test_vm_definition_omits_cloud_init_data(shop: FakeNamespace) -> None:
    user = {"name": "init", "cloudInitNoCloud": {"userData": "password: hunter2"}}
    shop.add_vm("web", {"name": "root", "dataVolume": {"name": "x"}}, user)
    shop.reconcile()
    shop.reconcile()
    definition = json.loads(shop.status("web")["copy"])["definition"]
    assert "hunter2" not in definition
    assert json.loads(definition)["spec"]["template"]["spec"]["volumes"][1] == {
        "name": "init",
        "cloudInitNoCloud": {},
    }


def test_vm_with_cbt_uses_a_kubevirt_backup_instead_of_snapshots(
    shop: FakeNamespace,
) -> None:
    shop.enable_cbt()
    shop.reconcile()
    assert kinds(shop.reconcile()) == ["VirtualMachineBackupTracker", "PersistentVolumeClaim"]
    assert kinds(shop.reconcile()) == ["TakeSnapshot"]
    shop.reconcile()
    assert shop.status()["message"] == "the KubeVirt backup is not ready: it has not started"
    shop.export_backup("root")
    assert kinds(shop.reconcile())[0] == "Pod"
    (pod,) = shop.objects["pods"]
    export = json.loads(pod["metadata"]["annotations"][labels.VM_COPY])["served"]
    assert export["disks"] == {"root": ["d", "m"]}
    # Writes between two runs of a VM are not tracked, so the checkpoints include the run.
    assert (export["since"], export["mark"]) == (
        "first db-run-1 root=db-root",
        "second db-run-1 root=db-root",
    )
    (term,) = pod["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"][
        "nodeSelectorTerms"
    ]
    assert term["matchFields"][0]["values"] == ["node-1"]
    shop.finish_snapshots_and_pods()
    shop.reconcile()
    assert shop.status()["newestCopy"] == format_time(START.timestamp())
    assert kinds(shop.reconcile()) == ["DeleteObject"] * 2
    # The tracker and the scratch PVC are kept for the next sync.
    assert (shop.temporary_objects(), len(shop.objects["trackers"]), len(shop.objects["pvcs"])) == ([], 1, 2)
    shop.now += 3600
    assert kinds(shop.reconcile()) == ["TakeSnapshot"]


@pytest.mark.parametrize(
    ("status", "message"),
    [
        (
            {"includedVolumes": [{"volumeName": "x", "mapEndpoint": "m"}]},
            "the KubeVirt backup does not include root",
        ),
        ({"conditions": [{"type": "Failed", "status": "True", "message": "no space"}]}, "no space"),
    ],
)
def test_failed_or_incomplete_kubevirt_backup_aborts_the_sync(
    shop: FakeNamespace, status: Any, message: str
) -> None:
    shop.enable_cbt()
    for _ in range(3):
        shop.reconcile()
    shop.export_backup("root", **status)
    shop.reconcile()
    assert (shop.status()["message"], "copy" in shop.status()) == (message, False)


def test_export_urls_are_read_from_the_links_of_newer_kubevirt_versions(shop: FakeNamespace) -> None:
    shop.enable_cbt()
    for _ in range(3):
        shop.reconcile()
    volumes = [{"volumeName": "root", "dataEndpoint": "d", "mapEndpoint": "m"}]
    included = [{"volumeName": "root", "type": "Incremental"}]
    links = {"internal": {"cert": "PEM", "volumes": volumes}}
    shop.export_backup(endpointCert=None, type=None, includedVolumes=included, links=links)
    shop.reconcile()
    export = json.loads(shop.objects["pods"][0]["metadata"]["annotations"][labels.VM_COPY])["served"]
    assert (export["disks"], export["authority"], export["since"]) == (
        {"root": ["d", "m"]},
        "PEM",
        "first db-run-1 root=db-root",
    )


def test_checkpoint_does_not_apply_after_a_disk_moves_to_another_pvc(shop: FakeNamespace) -> None:
    shop.enable_cbt()
    for _ in range(3):
        shop.reconcile()
    shop.objects["instances"][0]["spec"]["volumes"] = [
        {"name": "root", "persistentVolumeClaim": {"claimName": "other"}}
    ]
    shop.export_backup("root")
    shop.reconcile()
    served = json.loads(shop.objects["pods"][0]["metadata"]["annotations"][labels.VM_COPY])["served"]
    # The pod reads everything unless this equals the mark that it stored: "first db-run-1 root=db-root".
    assert served["since"] == "first db-run-1 root=other"


def test_full_backup_or_hotplugged_disk_causes_a_full_read(
    shop: FakeNamespace,
) -> None:
    shop.enable_cbt()
    for _ in range(3):
        shop.reconcile()
    shop.export_backup("root", type="Full")
    shop.reconcile()
    point = json.loads(shop.objects["pods"][0]["metadata"]["annotations"][labels.VM_COPY])
    assert point["served"]["since"] is None
    added = FakeNamespace()
    added.add_vm("db")
    added.enable_cbt()
    added.objects["instances"][0]["status"]["volumeStatus"] = [{"name": "root", "hotplugVolume": {}}]
    added.reconcile()
    added.reconcile()
    assert added.objects["snapshots"]


def test_backup_waits_for_another_backup_and_for_a_large_enough_scratch_pvc(shop: FakeNamespace) -> None:
    shop.enable_cbt()
    shop.reconcile()
    cbt_status = shop.objects["instances"][0]["status"]["changedBlockTracking"]
    cbt_status["backupStatus"] = {"backupName": "theirs"}
    shop.reconcile()
    assert (shop.status()["message"], shop.objects["trackers"]) == (
        "another KubeVirt backup of the VM is in progress",
        [],
    )
    del cbt_status["backupStatus"]
    shop.reconcile()
    shop.objects["pvcs"][0]["status"]["capacity"]["storage"] = "5Gi"
    assert kinds(shop.reconcile()) == ["DeleteObject"]
    assert kinds(shop.reconcile()) == ["PersistentVolumeClaim"]
    assert kinds(shop.reconcile()) == ["TakeSnapshot"]


def test_unquiesced_kubevirt_backup_is_reported_as_crash_consistent(shop: FakeNamespace) -> None:
    shop.enable_cbt()
    for _ in range(3):
        shop.reconcile()
    shop.export_backup("root")
    cbt_status = shop.objects["instances"][0]["status"]["changedBlockTracking"]
    cbt_status["backupStatus"] = {"backupMsg": "no answer from its agent"}
    for _ in range(2):
        shop.reconcile()
        shop.finish_snapshots_and_pods()
    shop.reconcile()
    assert shop.status()["message"] == "the recovery point is only crash-consistent: no answer from its agent"


def test_disk_without_a_checkpoint_forces_a_full_backup(shop: FakeNamespace) -> None:
    shop.enable_cbt()
    shop.reconcile()
    shop.reconcile()
    for volumes, needs_full_backup in (["root"], False), (["logs"], True):
        checkpoint = {"name": "first", "volumes": [{"volumeName": each} for each in volumes]}
        shop.objects["trackers"][0]["status"] = {"latestCheckpoint": checkpoint}
        (action,) = shop.plan()
        assert isinstance(action, TakeSnapshot)
        assert action.needs_full_backup == needs_full_backup


def test_sync_is_aborted_if_the_vm_stops_before_its_disks_are_read(shop: FakeNamespace) -> None:
    shop.enable_cbt()
    for _ in range(3):
        shop.reconcile()
    shop.export_backup("root")
    shop.objects["instances"].clear()
    shop.reconcile()
    assert shop.status()["message"] == "the VM was stopped before its disks were read"


def test_snapshots_use_the_configured_class_or_none(shop: FakeNamespace) -> None:
    shop.add_vm("web", gold=False)
    shop.entries = [{**ENTRY, "snapshotClass": "ceph-delete"}, {"select": {"namespace": "shop"}, "to": "eu"}]
    shop.reconcile()
    shop.reconcile()
    classes = {
        each["spec"]["source"]["persistentVolumeClaimName"]: each["spec"].get("volumeSnapshotClassName")
        for each in shop.objects["snapshots"]
    }
    assert classes == {"db-root": "ceph-delete", "web-root": None}


def test_disks_follow_the_device_order_and_exclude_virtiofs_shares() -> None:
    namespace = FakeNamespace()
    namespace.add_vm(
        "db", *({"name": each, "dataVolume": {"name": each}} for each in ("share", "data", "root"))
    )
    (instance,) = namespace.objects["instances"]
    instance["spec"]["domain"]["devices"] = {
        "disks": [{"name": "root"}, {"name": "data"}],
        "filesystems": [{"name": "share", "virtiofs": {}}],
    }
    assert [each.name for each in vm_plan.disks_to_replicate(instance, namespace.objects["pvcs"])] == [
        "root",
        "data",
    ]


def test_refused_kubevirt_backup_falls_back_to_snapshots_for_a_day(shop: FakeNamespace) -> None:
    shop.enable_cbt()
    for _ in range(3):
        shop.reconcile()
    shop.now += vm_backup.ATTACH_TIMEOUT_SECONDS + 1
    shop.reconcile()
    assert "UtilityVolumes" in shop.status()["message"]
    shop.reconcile()
    assert (len(shop.objects["snapshots"]), shop.objects["backups"]) == (1, [])
    for _ in range(3):
        shop.finish_snapshots_and_pods()
        shop.reconcile()
    assert "newestCopy" in shop.status()
    shop.now += vm_backup.RETRY_AFTER_REFUSAL_SECONDS
    shop.reconcile()
    assert len(shop.objects["backups"]) == 1


def test_slow_kubevirt_backup_is_awaited_once_its_scratch_pvc_is_attached(shop: FakeNamespace) -> None:
    shop.enable_cbt()
    for _ in range(3):
        shop.reconcile()
    scratch = shop.objects["backups"][0]["spec"]["pvcName"]
    shop.objects["instances"][0]["spec"]["utilityVolumes"] = [{"name": "target", "claimName": scratch}]
    shop.now += vm_backup.ATTACH_TIMEOUT_SECONDS + 1
    shop.reconcile()
    assert shop.status()["message"] == "the KubeVirt backup is not ready: it has not started"
