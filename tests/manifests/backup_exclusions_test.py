"""A real API server refuses the requests with which Velero 1.18 would read an excluded volume."""

import pytest

from charts_py.resources.backup import exclusions
from tests.fakes.reviewed_change import manifest
from tests.fakes.schemaless_crd import schemaless_crd
from tests.harness.apply import apply_crds
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.kubectl import as_list
from tests.harness.processes import Supervisor
from tests.harness.wait import wait_until

pytestmark = pytest.mark.long(seconds=30)

REFUSED = "The fleet excludes this volume"


def upload(name, namespace, claim=None):
    fields = {"spec": {"pod": {"namespace": namespace}}}
    result = manifest("PodVolumeBackup.velero.io", name, fields, namespace="velero")
    if claim:
        result["metadata"] |= {
            "labels": {"velero.io/pvc-uid": "1"},
            "annotations": {"velero.io/pvc-name": claim},
        }
    return result


@pytest.fixture(scope="module")
def kubectl():
    kinds = {"PodVolumeBackup": "velero.io", "VolumeSnapshot": "snapshot.storage.k8s.io"}
    crds = [schemaless_crd(kind, group, "v1") for kind, group in kinds.items()]
    crds[1]["metadata"]["annotations"] = {"api-approved.kubernetes.io": "unapproved"}
    with Supervisor() as supervisor:
        kubectl = start_control_plane(supervisor, start_etcd(supervisor), "lab", controllers=False).kubectl
        for namespace in ("velero", "shop", "blog"):
            kubectl("create", "namespace", namespace)
        kubectl("create", "serviceaccount", "default", "-n", "velero")
        apply_crds(kubectl, crds)
        kubectl.apply(
            [
                upload("excluded", "shop", "cache"),
                upload("wanted", "shop", "data"),
                upload("elsewhere", "blog", "cache"),
                upload("etcd", "novacron"),
            ]
        )
        exclude_cache(kubectl)
        yield kubectl


def exclude_cache(kubectl):
    for each in exclusions.manifests():
        kubectl.apply([exclusions.refusing(["^shop/cache$"], each) if exclusions.is_policy(each) else each])
    wait_until("snapshots are refused", lambda: REFUSED in try_snapshot(kubectl, "shop"), seconds=60)
    wait_until("pods are refused", lambda: REFUSED in try_read_files(kubectl, "excluded"), seconds=60)


def try_create(kubectl, request, labels):
    request["metadata"]["labels"] = labels
    return kubectl.error_output("create", "--dry-run=server", "-f", "-", stdin=as_list([request]))


def try_snapshot(kubectl, namespace, source=None, label="velero.io/backup-name"):
    fields = {"spec": {"source": source or {"persistentVolumeClaimName": "cache"}}}
    snapshot = manifest("VolumeSnapshot.snapshot.storage.k8s.io", "probe", fields, namespace=namespace)
    return try_create(kubectl, snapshot, {label: "hourly"})


def try_read_files(kubectl, name):
    fields = {"spec": {"containers": [{"name": "velero", "image": "registry.example.com/velero:1"}]}}
    pod = manifest("Pod", name, fields, namespace="velero")
    return try_create(kubectl, pod, {"velero.io/pod-volume-backup": name})


def test_only_veleros_snapshot_of_the_excluded_volume_is_refused(kubectl):
    assert REFUSED in try_snapshot(kubectl, "shop")
    assert try_snapshot(kubectl, "shop", {"persistentVolumeClaimName": "data"}) == ""
    assert try_snapshot(kubectl, "blog") == ""
    assert try_snapshot(kubectl, "shop", {"volumeSnapshotContentName": "restored"}) == ""
    assert try_snapshot(kubectl, "shop", label="team") == ""


def test_only_the_pod_that_reads_the_excluded_volume_is_refused(kubectl):
    assert REFUSED in try_read_files(kubectl, "excluded")
    for name in ("wanted", "elsewhere", "etcd"):
        assert try_read_files(kubectl, name) == ""


def test_policies_without_a_volume_refuse_nothing(kubectl):
    kubectl.apply(exclusions.manifests())
    try:
        wait_until("the snapshot is admitted", lambda: try_snapshot(kubectl, "shop") == "", seconds=60)
        wait_until("the pod is admitted", lambda: try_read_files(kubectl, "excluded") == "", seconds=60)
    finally:
        exclude_cache(kubectl)
