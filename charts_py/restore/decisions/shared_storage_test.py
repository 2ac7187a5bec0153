"""The volumes have the fields that their drivers' provisioners write."""

import pytest

from charts_py.restore.decisions import shared_storage

OLD, NEW = "pvc-c88ac5b9", "pvc-f024f3e7"
CLASSES = {
    "default": {"parameters": {"provisioningMode": "efs-ap"}},
    "suffix": {"parameters": {"subPathPattern": "${.PVC.name}"}},
    "by-volume": {"parameters": {"subPathPattern": "${.PV.name}", "ensureUniqueDirectory": "false"}},
    "by-claim": {"parameters": {"subPathPattern": "${.PVC.name}", "ensureUniqueDirectory": "false"}},
}


def volume(name, spec):
    return {"metadata": {"name": name, "annotations": {"pv.kubernetes.io/provisioned-by": "a"}}, "spec": spec}


def csi(driver, handle, **attributes):
    return {"csi": {"driver": driver, "volumeHandle": handle, "volumeAttributes": attributes}}


def csi_nfs(name, directory):
    handle = f"nas#export#{directory}#{name}#"
    return csi("nfs.csi.k8s.io", handle, server="nas", share="/export/", subDir=directory)


def smb(name, directory):
    return csi("smb.csi.k8s.io", f"nas/share#{directory}#{name}#", source="//nas/share", subdir=directory)


def azure_files(name, share):
    return csi("file.csi.azure.com", f"group#account#{share}##{name}#shop", shareName="${pvc.metadata.name}")


def efs(handle, storage_class):
    return csi("efs.csi.aws.com", handle) | {"storageClassName": storage_class}


def nfs(path, server="nas"):
    return {"nfs": {"server": server, "path": path}}


def on_nodes(*nodes):
    return {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": list(nodes)}]}


def local(path, *nodes, alternatives=()):
    terms = [on_nodes(*nodes), *map(on_nodes, alternatives)]
    return {"local": {"path": path}, "nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}


def disks(driver, **attributes):
    return csi(driver, "disk-1", **attributes), csi(driver, "disk-2", **attributes)


SHARED = {
    "same handle": (csi("ebs.csi.aws.com", "vol-1"), csi("ebs.csi.aws.com", "vol-1")),
    "in-tree disk": (
        {"gcePersistentDisk": {"pdName": "a"}},
        {"gcePersistentDisk": {"pdName": "a", "readOnly": True}},
    ),
    "node in a second affinity term": (local("/data", "a", alternatives=["b"]), local("/data", "b")),
    "NFS subDir": (csi_nfs(OLD, "shop-data"), csi_nfs(NEW, "shop-data")),
    "NFS with and without CSI": (csi_nfs(OLD, OLD), nfs(f"/export/{OLD}/")),
    "NFS pathPattern": (nfs("/export/shop"), nfs("/export/shop")),
    "NFS server by address": (nfs("/export/shop"), nfs("/export/shop", "192.0.2.1")),
    "contains the other": (csi_nfs(OLD, "shop"), csi_nfs(NEW, "shop/data")),
    "inside the other": (csi_nfs(OLD, "shop/data"), csi_nfs(NEW, "shop")),
    "SMB subDir": (smb(OLD, "Data"), smb(NEW, "data")),
    "Azure shareName": (azure_files(OLD, "data"), azure_files(NEW, "data")),
    "imported Azure share": (azure_files(OLD, OLD), csi("file.csi.azure.com", "imported", shareName=OLD)),
    "EFS subPathPattern": (efs("fs-1::fsap-1", "by-claim"), efs("fs-1::fsap-2", "by-claim")),
    "EFS without its class": (efs("fs-1::fsap-1", "deleted"), efs("fs-1::fsap-2", "deleted")),
    "JuiceFS pathPattern": disks("csi.juicefs.com", subPath="data"),
    "local path": (local("/data", "a"), local("/data", "a", "b")),
    "local path on any node": (local("/data", "a"), {"hostPath": {"path": "/data"}}),
}
SEPARATE = {
    "EBS": disks("ebs.csi.aws.com"),
    "Persistent Disk": disks("pd.csi.storage.gke.io"),
    "Azure Disk": disks("disk.csi.azure.com", skuName="Premium_LRS"),
    "Ceph RBD": disks("rbd.csi.ceph.com", clusterID="ceph", pool="replicated"),
    "Longhorn": disks("driver.longhorn.io", numberOfReplicas="3", share="true"),
    "default NFS": (csi_nfs(OLD, OLD), csi_nfs(NEW, NEW)),
    "default SMB": (smb(OLD, OLD), smb(NEW, NEW)),
    "common prefix": (csi_nfs(OLD, "data"), csi_nfs(NEW, "data-2")),
    "export of the provisioner": (nfs(f"/export/shop-data-{OLD}"), nfs("/export")),
    "export of another server": (nfs("/export/data"), nfs("/", "archive")),
    "Azure shares": (azure_files(OLD, "data"), azure_files(NEW, "logs")),
    "default EFS": (efs("fs-1::fsap-1", "default"), efs("fs-1::fsap-2", "default")),
    "EFS with a suffix": (efs("fs-1::fsap-1", "suffix"), efs("fs-1::fsap-2", "suffix")),
    "EFS by volume": (efs("fs-1::fsap-1", "by-volume"), efs("fs-1::fsap-2", "by-volume")),
    "EFS file systems": (efs("fs-1::fsap-1", "by-claim"), efs("fs-2::fsap-2", "by-claim")),
    "local path on two nodes": (local("/data", "a"), local("/data", "b")),
    "local and NFS": (local("/data", "a"), nfs("/data")),
}


def problem(old, new):
    volumes = [volume(OLD, old), volume(NEW, new)]
    return shared_storage.problem(volumes[0], volumes, CLASSES)


@pytest.mark.parametrize("case", SHARED)
def test_volume_that_may_share_its_storage_names_the_other_volume(case):
    assert NEW in problem(*SHARED[case])


@pytest.mark.parametrize("case", SEPARATE)
def test_volume_with_its_own_storage_is_deletable(case):
    assert problem(*SEPARATE[case]) is None


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        (csi("ebs.csi.aws.com", "vol-1"), False),
        (local(f"/storage/{OLD}_shop_data", "a"), False),
        (azure_files(OLD, OLD.replace("pvc", "pvcn")), False),
        (csi_nfs(OLD, "staging-data"), False),
        (csi_nfs(OLD, "data"), True),
        (efs("fs-1::fsap-1", "by-claim"), True),
    ],
)
def test_only_directory_without_a_unique_name_may_be_reused(spec, expected):
    assert shared_storage.may_reuse_directory(volume(OLD, spec), CLASSES, "staging", "") == expected
