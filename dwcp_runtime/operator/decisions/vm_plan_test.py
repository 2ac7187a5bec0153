"""Copies of machines in a namespace that is played: storage and the pod do as they are told, or not."""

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
from dwcp_runtime.operator.decisions.conditions import stamp
from dwcp_runtime.operator.decisions.vm_plan import Make, Remove, Seen, Step, Take, Tell

BEGIN = datetime(2026, 12, 22, 6, 25, 37, 123000, UTC)
ENTRY = {"select": {"namespace": "shop", "labels": {"tier": "gold"}}, "to": "eu", "every": "1h"}
KINDS = {
    "ProtectedVM": "protected",
    "VolumeSnapshot": "snapshots",
    "PersistentVolumeClaim": "claims",
    "Pod": "pods",
    "VirtualMachineBackup": "backups",
    "VirtualMachineBackupTracker": "trackers",
}


class Namespace:
    """What is in it. `now` is the time there."""

    def __init__(self) -> None:
        self.now = BEGIN.timestamp()
        self.entries = [ENTRY]
        self.found: dict[str, list[Manifest]] = {
            key: [] for key in ("machines", "instances", *KINDS.values())
        }
        self._made = 0
        pod = {"containers": [{"name": "copy", "args": [], "volumeMounts": []}], "volumes": []}
        template = {"metadata": {"labels": {"app": "x"}}, "spec": pod}
        self.template = self._with_uid(
            {"kind": "PodTemplate", "metadata": {"name": "t"}, "template": template}
        )

    def add(self, name: str, *volumes: dict[str, Any], gold: bool = True) -> None:
        """A machine that runs, with disks on claims unless `volumes` say otherwise."""
        volumes = volumes or ({"name": "root", "dataVolume": {"name": f"{name}-root"}},)
        machine = {"metadata": {"name": name, "labels": {"tier": "gold" if gold else "none"}}}
        self._with_uid(machine)
        self.found["machines"].append(machine)
        owner = [{"uid": machine["metadata"]["uid"]}]
        instance = {"metadata": {"name": name, "ownerReferences": owner}, "status": {"phase": "Running"}}
        instance["metadata"]["uid"] = f"{name}-run-1"
        self.found["instances"].append({**instance, "spec": {"domain": {}, "volumes": list(volumes)}})
        for each in volumes:
            if "dataVolume" in each:
                spec = {"volumeMode": "Block", "storageClassName": "fast"}
                status = {"capacity": {"storage": "1Gi"}}
                claim = {"metadata": {"name": each["dataVolume"]["name"]}, "spec": spec, "status": status}
                self.found["claims"].append(claim)

    def _with_uid(self, found: Manifest) -> Manifest:
        self._made += 1
        found["metadata"] |= {"uid": f"uid-{self._made}", "namespace": "shop"}
        return {"apiVersion": "v1", **found}

    def plan(self) -> list[Step]:
        entries = [load(ProtectedVms, each) for each in self.entries]
        templates = {"eu": self.template, "us": self.template}
        return vm_plan.plan(
            Seen(namespace="shop", now=self.now, entries=entries, templates=templates, **self.found)
        )

    def do(self, step: Step) -> None:
        match step:
            case Make(body=body):
                self.found[KINDS[body["kind"]]].append(self._with_uid(body))
            case Remove(found=found):
                self.found[KINDS[found["kind"]]].remove(found)
            case Tell(about=about, status=status):
                self._tell(about, **status)
            case Take(about=about):
                instant = datetime.fromtimestamp(self.now, UTC)
                if step.noted:
                    self.do(Make(body=vm_backup.backup(about, instant, whole=step.is_new)))
                for each in vm_plan.snapshots(step, instant):
                    self.do(Make(body=each))
                copy = vm_plan.cut_copy(step, "here", instant, None)
                self._tell(about, tried=stamp(self.now), copy=copy.written())

    def _tell(self, about: Manifest, **status: str | None) -> None:
        merged = {**about.get("status", {}), **status}
        about["status"] = {key: value for key, value in merged.items() if value is not None}

    def turn(self) -> list[Step]:
        """Do all that is due."""
        steps = self.plan()
        for each in steps:
            self.do(each)
        return steps

    def ready(self) -> None:
        """Storage has done its part, and the pod its own."""
        for each in self.found["snapshots"]:
            each["status"] = {"readyToUse": True, "restoreSize": "2Gi"}
        for each in self.found["pods"]:
            each["status"] = {"phase": "Succeeded"}

    def note_writes(self) -> None:
        """As KubeVirt does where it lists changes."""
        self.found["instances"][0]["status"] |= {
            "changedBlockTracking": {"state": "Enabled"},
            "nodeName": "node-1",
        }

    def serve(self, *volumes: str, **status: Any) -> None:
        """KubeVirt's backup is there."""
        served = [{"volumeName": each, "dataEndpoint": "d", "mapEndpoint": "m"} for each in volumes]
        found = {"endpointCert": "PEM", "checkpointName": "second", "includedVolumes": served}
        self.found["backups"][-1]["status"] = {"type": "Incremental", **found, **status}
        self.found["trackers"][0]["status"] = {"latestCheckpoint": {"name": "first"}}

    def status(self, name: str = "db") -> Any:
        (found,) = (each for each in self.found["protected"] if each["metadata"]["name"] == name)
        return found.get("status", {})

    def parts(self) -> list[Manifest]:
        """What was made for copies."""
        found = [each for key in ("snapshots", "claims", "pods", "backups") for each in self.found[key]]
        return [each for each in found if labels.VM_COPY in each["metadata"].get("labels", {})]


@pytest.fixture
def shop() -> Iterator[Namespace]:
    found = Namespace()
    found.add("db")
    yield found


def kinds(steps: list[Step]) -> list[str]:
    return [each.body["kind"] if isinstance(each, Make) else type(each).__name__ for each in steps]


def test_a_copy_goes_from_snapshot_to_claim_to_pod_and_leaves_nothing(shop: Namespace) -> None:
    assert kinds(shop.turn()) == ["ProtectedVM"]
    assert kinds(shop.turn()) == ["Take"]
    shop.ready()
    assert kinds(shop.turn()) == ["PersistentVolumeClaim"]
    assert shop.found["claims"][-1]["spec"]["resources"]["requests"]["storage"] == "2Gi"
    assert kinds(shop.turn()) == ["Pod"]
    shop.ready()
    shop.turn()
    assert shop.status()["newestCopy"] == stamp(BEGIN.timestamp())
    assert kinds(shop.turn()) == ["Remove"] * 3
    assert (shop.parts(), shop.turn()) == ([], [])
    shop.now += 3600
    assert kinds(shop.turn()) == ["Take"]


def test_the_pod_finds_block_devices_and_disk_images_where_it_is_told(shop: Namespace) -> None:
    shop.add("web", *({"name": each, "dataVolume": {"name": each}} for each in ("a", "b")))
    shop.found["claims"][-1]["spec"]["volumeMode"] = "Filesystem"
    for _ in range(4):
        shop.turn()
        shop.ready()
    (pod,) = (each for each in shop.found["pods"] if len(each["spec"]["volumes"]) == 2)
    (container,) = pod["spec"]["containers"]
    assert [each["devicePath"] for each in container["volumeDevices"]] == ["/disks/a"]
    assert [each["mountPath"] for each in container["volumeMounts"]] == ["/disks/b"]
    told = json.loads(pod["metadata"]["annotations"][labels.VM_COPY])
    assert told["disks"] == {"a": "/disks/a", "b": "/disks/b/disk.img"}


def test_what_its_uefi_and_tpm_keep_is_copied_with_the_disks(shop: Namespace) -> None:
    labelled = {"name": "x-1", "labels": {"persistent-state-for": "db"}}
    shop.found["claims"].append({**shop.found["claims"][0], "metadata": labelled, "spec": {}})
    for _ in range(4):
        shop.turn()
        shop.ready()
    told = json.loads(shop.found["pods"][0]["metadata"]["annotations"][labels.VM_COPY])
    assert (list(told["disks"]), told["state"]) == (["root"], "/disks/persistent-state-for-this-vm")
    (container,) = shop.found["pods"][0]["spec"]["containers"]
    assert [each["mountPath"] for each in container["volumeMounts"]] == [told["state"]]


@pytest.mark.parametrize(
    ("volume", "why"),
    [
        ({"name": "logs", "hostDisk": {"path": "/x"}}, "without disk logs, which is stored on its node"),
        (
            {"name": "logs", "persistentVolumeClaim": {"claimName": "x"}},
            "the PVC x of disk logs does not exist",
        ),
        ({"name": "os", "containerDisk": {"image": "x"}}, "none of the VM's disks is backed by a PVC"),
    ],
)
def test_a_copy_that_would_lack_a_disk_is_none_and_the_status_says_why(volume: Any, why: str) -> None:
    shop = Namespace()
    shop.add("db", volume)
    shop.turn()
    shop.turn()
    assert why in shop.status()["message"]
    assert shop.turn() == []


def test_what_no_status_names_is_removed_and_a_neighbours_of_the_same_name_and_labels_stays(
    shop: Namespace,
) -> None:
    shop.turn()
    shop.turn()
    (ours,) = shop.parts()
    theirs = {**ours, "metadata": {**ours["metadata"], "ownerReferences": [{"uid": "another"}]}}
    shop.found["snapshots"].append(theirs)
    # As after an operator that was killed before it could say so.
    del shop.found["protected"][0]["status"]["copy"]
    assert [each.found for each in shop.plan() if isinstance(each, Remove)] == [ours]


def test_another_machine_of_the_same_name_is_protected_anew(shop: Namespace) -> None:
    shop.turn()
    (before,) = shop.found["protected"]
    shop.found["machines"][0]["metadata"]["uid"] = "another"
    assert [each.found for each in shop.turn() if isinstance(each, Remove)] == [before]
    shop.turn()
    assert shop.found["protected"][0]["spec"]["uid"] == "another"


def test_a_machine_that_the_fleet_no_longer_selects_is_left_alone(shop: Namespace) -> None:
    shop.add("test", gold=False)
    shop.turn()
    assert len(shop.found["protected"]) == 1
    shop.entries = []
    assert kinds(shop.turn()) == ["Remove"]
    assert shop.turn() == []


def test_a_few_machines_are_copied_at_a_time_those_with_the_oldest_copies_first(shop: Namespace) -> None:
    for number in range(vm_plan.MOST_AT_ONCE):
        shop.add(f"web-{number}")
    shop.turn()
    shop.found["protected"][0]["status"] = {"newestCopy": stamp(BEGIN.timestamp() - 9999)}
    taken = [each.about["metadata"]["name"] for each in shop.turn() if isinstance(each, Take)]
    assert taken == [f"web-{number}" for number in range(vm_plan.MOST_AT_ONCE)]
    assert "Take" not in kinds(shop.turn())


def test_a_copy_that_failed_says_why_and_is_tried_again_before_the_next_is_due(shop: Namespace) -> None:
    for _ in range(4):
        shop.turn()
        shop.ready()
    terminated = {"exitCode": 5, "message": "the disk is full\n"}
    failed = {"phase": "Failed", "containerStatuses": [{"state": {"terminated": terminated}}]}
    shop.found["pods"][0]["status"] = failed
    shop.turn()
    assert shop.status()["message"] == "the disk is full"
    shop.turn()
    assert shop.turn() == []
    shop.now += vm_plan.AGAIN_SECONDS + 1
    assert kinds(shop.turn()) == ["Take"]


def test_a_clock_that_was_ahead_puts_no_copy_off_for_good(shop: Namespace) -> None:
    shop.turn()
    shop.found["protected"][0]["status"] = {"tried": stamp(BEGIN.timestamp() + 10 * 365 * 86400)}
    assert kinds(shop.turn()) == ["Take"]


def test_storage_that_is_never_ready_is_named_and_given_up(shop: Namespace) -> None:
    shop.turn()
    shop.turn()
    shop.found["snapshots"][0]["status"] = {"error": {"message": "no space in the pool"}}
    shop.turn()
    assert shop.status()["message"] == "root: no space in the pool"
    shop.now += vm_plan.PATIENCE_SECONDS + 1
    shop.turn()
    assert "timed out after 6 hours: root: no space in the pool" in shop.status()["message"]
    assert "copy" not in shop.status()


def test_a_definition_has_nothing_of_cloud_init(shop: Namespace) -> None:
    user = {"name": "init", "cloudInitNoCloud": {"userData": "password: hunter2"}}
    shop.add("web", {"name": "root", "dataVolume": {"name": "x"}}, user)
    shop.turn()
    shop.turn()
    found = json.loads(shop.status("web")["copy"])["definition"]
    assert "hunter2" not in found
    assert json.loads(found)["spec"]["template"]["spec"]["volumes"][1] == {
        "name": "init",
        "cloudInitNoCloud": {},
    }


def test_where_kubevirt_notes_what_is_written_its_own_backup_takes_the_place_of_snapshots(
    shop: Namespace,
) -> None:
    shop.note_writes()
    shop.turn()
    assert kinds(shop.turn()) == ["VirtualMachineBackupTracker", "PersistentVolumeClaim"]
    assert kinds(shop.turn()) == ["Take"]
    shop.turn()
    assert shop.status()["message"] == "the KubeVirt backup is not ready: it has not started"
    shop.serve("root")
    assert kinds(shop.turn())[0] == "Pod"
    (pod,) = shop.found["pods"]
    told = json.loads(pod["metadata"]["annotations"][labels.VM_COPY])["served"]
    assert told["disks"] == {"root": ["d", "m"]}
    # What was written between two runs of a machine, nobody has noted.
    assert (told["since"], told["mark"]) == ("first db-run-1 root=db-root", "second db-run-1 root=db-root")
    (term,) = pod["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"][
        "nodeSelectorTerms"
    ]
    assert term["matchFields"][0]["values"] == ["node-1"]
    shop.ready()
    shop.turn()
    assert shop.status()["newestCopy"] == stamp(BEGIN.timestamp())
    assert kinds(shop.turn()) == ["Remove"] * 2
    # What the next copy needs again stays.
    assert (shop.parts(), len(shop.found["trackers"]), len(shop.found["claims"])) == ([], 1, 2)
    shop.now += 3600
    assert kinds(shop.turn()) == ["Take"]


@pytest.mark.parametrize(
    ("status", "why"),
    [
        (
            {"includedVolumes": [{"volumeName": "x", "mapEndpoint": "m"}]},
            "the KubeVirt backup does not include root",
        ),
        ({"conditions": [{"type": "Failed", "status": "True", "message": "no space"}]}, "no space"),
    ],
)
def test_a_backup_of_kubevirt_that_lacks_a_disk_or_failed_is_no_copy(
    shop: Namespace, status: Any, why: str
) -> None:
    shop.note_writes()
    for _ in range(3):
        shop.turn()
    shop.serve("root", **status)
    shop.turn()
    assert (shop.status()["message"], "copy" in shop.status()) == (why, False)


def test_disks_are_found_where_newer_versions_of_kubevirt_say_that_they_are(shop: Namespace) -> None:
    shop.note_writes()
    for _ in range(3):
        shop.turn()
    volumes = [{"volumeName": "root", "dataEndpoint": "d", "mapEndpoint": "m"}]
    included = [{"volumeName": "root", "type": "Incremental"}]
    links = {"internal": {"cert": "PEM", "volumes": volumes}}
    shop.serve(endpointCert=None, type=None, includedVolumes=included, links=links)
    shop.turn()
    told = json.loads(shop.found["pods"][0]["metadata"]["annotations"][labels.VM_COPY])["served"]
    assert (told["disks"], told["authority"], told["since"]) == (
        {"root": ["d", "m"]},
        "PEM",
        "first db-run-1 root=db-root",
    )


def test_checkpoint_does_not_apply_after_a_disk_moves_to_another_pvc(shop: Namespace) -> None:
    shop.note_writes()
    for _ in range(3):
        shop.turn()
    shop.found["instances"][0]["spec"]["volumes"] = [
        {"name": "root", "persistentVolumeClaim": {"claimName": "other"}}
    ]
    shop.serve("root")
    shop.turn()
    served = json.loads(shop.found["pods"][0]["metadata"]["annotations"][labels.VM_COPY])["served"]
    # The pod reads everything unless this equals the mark that it stored: "first db-run-1 root=db-root".
    assert served["since"] == "first db-run-1 root=other"


def test_all_is_read_where_kubevirt_makes_a_whole_backup_or_a_disk_was_added_to_the_running_machine(
    shop: Namespace,
) -> None:
    shop.note_writes()
    for _ in range(3):
        shop.turn()
    shop.serve("root", type="Full")
    shop.turn()
    told = json.loads(shop.found["pods"][0]["metadata"]["annotations"][labels.VM_COPY])
    assert told["served"]["since"] is None
    added = Namespace()
    added.add("db")
    added.note_writes()
    added.found["instances"][0]["status"]["volumeStatus"] = [{"name": "root", "hotplugVolume": {}}]
    added.turn()
    added.turn()
    assert added.found["snapshots"]


def test_no_backup_is_begun_beside_another_one_nor_with_too_little_room(shop: Namespace) -> None:
    shop.note_writes()
    shop.turn()
    notes = shop.found["instances"][0]["status"]["changedBlockTracking"]
    notes["backupStatus"] = {"backupName": "theirs"}
    shop.turn()
    assert (shop.status()["message"], shop.found["trackers"]) == (
        "another KubeVirt backup of the VM is in progress",
        [],
    )
    del notes["backupStatus"]
    shop.turn()
    shop.found["claims"][0]["status"]["capacity"]["storage"] = "5Gi"
    assert kinds(shop.turn()) == ["Remove"]
    assert kinds(shop.turn()) == ["PersistentVolumeClaim"]
    assert kinds(shop.turn()) == ["Take"]


def test_a_guest_that_did_not_freeze_for_kubevirts_backup_is_told_of(shop: Namespace) -> None:
    shop.note_writes()
    for _ in range(3):
        shop.turn()
    shop.serve("root")
    notes = shop.found["instances"][0]["status"]["changedBlockTracking"]
    notes["backupStatus"] = {"backupMsg": "no answer from its agent"}
    for _ in range(2):
        shop.turn()
        shop.ready()
    shop.turn()
    assert shop.status()["message"] == "the recovery point is only crash-consistent: no answer from its agent"


def test_a_disk_without_a_mark_has_kubevirt_begin_anew(shop: Namespace) -> None:
    shop.note_writes()
    shop.turn()
    shop.turn()
    for volumes, is_new in (["root"], False), (["logs"], True):
        marked = {"name": "first", "volumes": [{"volumeName": each} for each in volumes]}
        shop.found["trackers"][0]["status"] = {"latestCheckpoint": marked}
        (step,) = shop.plan()
        assert isinstance(step, Take)
        assert step.is_new == is_new


def test_a_machine_that_stops_before_its_disks_are_read_holds_up_no_other(shop: Namespace) -> None:
    shop.note_writes()
    for _ in range(3):
        shop.turn()
    shop.serve("root")
    shop.found["instances"].clear()
    shop.turn()
    assert shop.status()["message"] == "the VM was stopped before its disks were read"


def test_snapshots_use_the_configured_class_or_none(shop: Namespace) -> None:
    shop.add("web", gold=False)
    shop.entries = [{**ENTRY, "snapshotClass": "ceph-delete"}, {"select": {"namespace": "shop"}, "to": "eu"}]
    shop.turn()
    shop.turn()
    classes = {
        each["spec"]["source"]["persistentVolumeClaimName"]: each["spec"].get("volumeSnapshotClassName")
        for each in shop.found["snapshots"]
    }
    assert classes == {"db-root": "ceph-delete", "web-root": None}


def test_disks_follow_the_device_order_and_exclude_virtiofs_shares() -> None:
    namespace = Namespace()
    namespace.add("db", *({"name": each, "dataVolume": {"name": each}} for each in ("share", "data", "root")))
    (instance,) = namespace.found["instances"]
    instance["spec"]["domain"]["devices"] = {
        "disks": [{"name": "root"}, {"name": "data"}],
        "filesystems": [{"name": "share", "virtiofs": {}}],
    }
    assert [each.name for each in vm_plan.disks_of(instance, namespace.found["claims"])] == ["root", "data"]


def test_refused_kubevirt_backup_falls_back_to_snapshots_for_a_day(shop: Namespace) -> None:
    shop.note_writes()
    for _ in range(3):
        shop.turn()
    shop.now += vm_backup.ATTACH_TIMEOUT_SECONDS + 1
    shop.turn()
    assert "UtilityVolumes" in shop.status()["message"]
    shop.turn()
    assert (len(shop.found["snapshots"]), shop.found["backups"]) == (1, [])
    for _ in range(3):
        shop.ready()
        shop.turn()
    assert "newestCopy" in shop.status()
    shop.now += vm_backup.RETRY_AFTER_REFUSAL_SECONDS
    shop.turn()
    assert len(shop.found["backups"]) == 1


def test_slow_kubevirt_backup_is_awaited_once_its_scratch_pvc_is_attached(shop: Namespace) -> None:
    shop.note_writes()
    for _ in range(3):
        shop.turn()
    scratch = shop.found["backups"][0]["spec"]["pvcName"]
    shop.found["instances"][0]["spec"]["utilityVolumes"] = [{"name": "target", "claimName": scratch}]
    shop.now += vm_backup.ATTACH_TIMEOUT_SECONDS + 1
    shop.turn()
    assert shop.status()["message"] == "the KubeVirt backup is not ready: it has not started"
