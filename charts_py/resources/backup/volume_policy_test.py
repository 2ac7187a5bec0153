"""`tests/recovery/policy_scenario.py` gives the policy to a real Velero."""

import pytest
import yaml

from charts_py.contract.settings.platform import Backup, Bucket
from charts_py.contract.settings.workloads import Store, Volume
from charts_py.resources.backup import backup, volume_policy
from tests.lab import lab

BACKUP = Backup(enabled=True, bucket=Bucket(name="backups", region="us-east-1"))
CEPH = {"kind": "StorageClass", "metadata": {"name": "ceph"}, "provisioner": "rbd.csi.ceph.com"}
UNLABELED = {"kind": "VolumeSnapshotClass", "metadata": {"name": "ceph"}, "driver": "rbd.csi.ceph.com"}
LABELED = {**UNLABELED, "metadata": {"labels": {"velero.io/csi-volumesnapshot-class": "true"}}}


def rules(**settings):
    (document,) = volume_policy.config_map(lab(backup=BACKUP, **settings))["data"].values()
    return yaml.safe_load(document)["volumePolicies"]


def conditions(action, **settings):
    return [each["conditions"] for each in rules(**settings) if each["action"]["type"] == action]


def test_every_schedule_uses_the_generated_policy():
    region = lab(backup=BACKUP)
    (policy,) = (each for each in backup.manifests(region) if "policy.yaml" in each.get("data", {}))
    used = {each["spec"]["template"]["resourcePolicy"]["name"] for each in backup.schedules(region)}
    assert used == {policy["metadata"]["name"]}


def test_exclusion_overrides_all_other_rules():
    excluded = {"pvcLabels": {"velero.io/exclude-from-backup": "true"}}
    assert rules()[0] == {"conditions": excluded, "action": {"type": "skip"}}


@pytest.mark.parametrize("provider", ["none", "aws"])
def test_rules_suit_velero_1_18_0_and_match_no_inline_volume(provider):
    only_for_claims = {"capacity", "storageClass", "pvcLabels", "pvcPhase"}
    for rule in rules(provider=provider):
        assert rule["conditions"].keys() <= {*only_for_claims, "csi", "nfs", "volumeTypes"}
        assert rule["conditions"].keys() & only_for_claims


def test_file_system_backups_do_not_replace_native_snapshots():
    types = {name for each in conditions("fs-backup") for name in each.get("volumeTypes", ())}
    assert types >= {"local", "nfs"}
    assert types.isdisjoint({"awsElasticBlockStore", "azureDisk", "gcePersistentDisk", "csi"})


def test_snapshots_override_annotations_only_if_velero_is_sure_to_find_both_classes():
    expected = {"csi": {"driver": "rbd.csi.ceph.com"}, "storageClass": ["ceph"]}
    existing = {"StorageClass.storage.k8s.io ceph": "Rook"}
    assert conditions("snapshot", manifests=(CEPH, LABELED)) == [expected]
    assert conditions("snapshot", manifests=(LABELED,), existing=existing) == [expected]
    for manifests in ((CEPH,), (LABELED,), (CEPH, UNLABELED)):
        assert conditions("snapshot", manifests=manifests) == []


@pytest.mark.parametrize(
    ("settings", "is_copied"),
    [
        ({}, True),
        ({"provider": "aws"}, False),
        ({"manifests": (UNLABELED,)}, False),
        ({"existing": {"VolumeSnapshotClass.snapshot.storage.k8s.io ceph": "Rook"}}, False),
        (
            {
                "provider": "aws",
                "manifests": (CEPH,),
                "store": Store(volume=Volume(size="1Gi", storage_class="ceph")),
            },
            True,
        ),
    ],
)
def test_replica_store_gets_a_file_system_backup_unless_it_may_have_snapshots(settings, is_copied):
    assert ({"pvcLabels": {"app": "novacron-dwcp-store"}} in conditions("fs-backup", **settings)) == is_copied
