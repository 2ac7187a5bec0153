from dataclasses import replace

import pytest
import yaml

from charts_py.contract.clouds import CLOUDS
from charts_py.contract.settings.workloads import Store
from charts_py.fleet.read import read_regions
from charts_py.resources import region_layers
from charts_py.starter.files import starter_files
from charts_py.starter.target import Target


def test_new_repository_uses_xfs_while_existing_fleet_files_keep_ext4():
    files = starter_files(environment="lab", region="lab-1", version="3.7.0", requirement="x")
    assert yaml.safe_load(files["fleet/lab.yaml"])["defaults"]["store"] == {
        "resources": {"requests": {"cpu": "50m", "memory": "512Mi"}, "limits": {"memory": "2304Mi"}},
        "fileSystem": "xfs",
        "history": {"minAgeHours": 24},
    }
    assert Store().file_system == "ext4"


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
def test_starter_keeps_etcd_on_the_nodes_that_the_replica_store_needs_and_adds_no_object(tmp_path, provider):
    region = starter_region(tmp_path, provider)
    new, without_nodes = objects(region), objects(replace(region, nodes=None))
    etcd, store = (
        new["StatefulSet", name]["spec"]["template"]["spec"].get("affinity", {}).get("nodeAffinity")
        for name in ("novacron-consensus", "novacron-dwcp-store")
    )

    assert etcd == store
    assert (etcd is not None) == CLOUDS[provider].is_cloud
    assert new.keys() == without_nodes.keys()
