import pytest

from charts_py.contract import labels
from charts_py.contract.deletion_protection import with_confirmed_deletion, with_ignored_removal

CONFIRMED = "Prune=confirm,Delete=confirm,PruneLast=true"


def manifest(api_version, kind, annotations=None, **spec):
    metadata = {"name": "data", **({"annotations": annotations} if annotations else {})}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}


def options(item):
    return with_confirmed_deletion(item)["metadata"].get("annotations", {}).get(labels.SYNC_OPTIONS)


@pytest.mark.parametrize(
    ("item", "expected"),
    [
        (manifest("v1", "PersistentVolumeClaim"), CONFIRMED),
        (manifest("postgresql.cnpg.io/v1", "Cluster"), CONFIRMED),
        (manifest("cluster.x-k8s.io/v1", "Machine"), None),
        (manifest("apps/v1", "StatefulSet"), None),
        (
            manifest(
                "apps/v1", "StatefulSet", persistentVolumeClaimRetentionPolicy={"whenDeleted": "Delete"}
            ),
            CONFIRMED,
        ),
        (manifest("v1", "PersistentVolume", persistentVolumeReclaimPolicy="Retain"), None),
        (manifest("v1", "PersistentVolume", persistentVolumeReclaimPolicy="Delete"), CONFIRMED),
        (manifest("v1", "Namespace", {labels.SYNC_OPTIONS: "Prune=false"}), "Prune=false"),
        (
            manifest("v1", "Namespace", {labels.SYNC_OPTIONS: "Validate=false, "}),
            f"Validate=false,{CONFIRMED}",
        ),
        (manifest("v1", "Namespace", {labels.SYNC_OPTIONS: CONFIRMED}), CONFIRMED),
        (manifest("v1", "PersistentVolumeClaim", {labels.HELM_HOOK: "pre-install"}), None),
        ({**manifest("v1", "PersistentVolumeClaim"), "sops": {"mac": "x"}}, None),
    ],
)
def test_only_objects_with_data_get_the_options_that_they_do_not_set(item, expected):
    assert options(item) == expected


@pytest.mark.parametrize(
    ("sync_options", "before", "after"),
    [
        ("Prune=false", "", "IgnoreExtraneous"),
        ("Delete=false, Prune=false", "ServerSideDiff=true", "ServerSideDiff=true,IgnoreExtraneous"),
        ("Prune=false", "IgnoreExtraneous", "IgnoreExtraneous"),
        ("Prune=confirm", "", ""),
    ],
)
def test_object_that_is_never_pruned_does_not_keep_its_application_out_of_sync(sync_options, before, after):
    item = manifest("v1", "ConfigMap", {labels.SYNC_OPTIONS: sync_options, labels.COMPARE_OPTIONS: before})
    assert with_ignored_removal(item)["metadata"]["annotations"][labels.COMPARE_OPTIONS] == after
