import pytest

from charts_py.contract.clouds import CLOUDS
from charts_py.fleet.read import read_regions
from charts_py.resources import region_layers
from charts_py.starter.files import starter_files
from charts_py.starter.target import Target


def starter_region(directory, provider):
    target = Target(provider=provider)
    files = starter_files(environment="lab", region="lab-1", version="3.7.0", requirement="", target=target)
    (directory / "lab.yaml").write_text(files["fleet/lab.yaml"])
    (region,) = read_regions(directory)
    return region


def objects(region):
    groups = [group for layer in region_layers.manifests(region).values() for group in layer.values()]
    return {(each["kind"], each["metadata"]["name"]): each for group in groups for each in group}


@pytest.mark.parametrize("provider", CLOUDS)
def test_etcd_and_the_replica_store_avoid_spot_nodes_without_any_node_setting(tmp_path, provider):
    region = starter_region(tmp_path, provider)
    generated = objects(region)
    etcd, store = (
        generated["StatefulSet", name]["spec"]["template"]["spec"].get("affinity", {}).get("nodeAffinity")
        for name in ("novacron-consensus", "novacron-dwcp-store")
    )

    assert region.nodes is None
    assert etcd == store
    assert (etcd is not None) == CLOUDS[provider].is_cloud


@pytest.mark.parametrize("provider", CLOUDS)
def test_starter_retains_a_day_of_recovery_points_only_on_a_volume_with_xfs(tmp_path, provider):
    region = starter_region(tmp_path, provider)
    generated = objects(region)
    (claim,) = generated["StatefulSet", "novacron-dwcp-store"]["spec"]["volumeClaimTemplates"]
    storage_class = generated.get(("StorageClass", claim["spec"].get("storageClassName")), {})
    has_xfs = storage_class.get("parameters", {}).get("csi.storage.k8s.io/fstype") == "xfs"

    assert has_xfs == CLOUDS[provider].is_cloud
    assert region.store.history.min_age_hours == (24 if has_xfs else None)
