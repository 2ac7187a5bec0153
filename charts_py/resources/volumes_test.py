from dataclasses import replace

import pytest

from charts_py.contract.clouds import CLOUDS
from charts_py.contract.settings.workloads import Consensus, Store, Volume
from charts_py.resources import volumes
from tests.lab import lab

LAB = lab()


@pytest.mark.parametrize("provider", sorted({*CLOUDS} - {"none"}))
def test_storage_classes_retain_volumes_and_allow_expansion(provider):
    region = replace(LAB, provider=provider, store=Store(file_system="xfs"))
    classes = {
        storage_class["parameters"]["csi.storage.k8s.io/fstype"]: storage_class
        for storage_class in volumes.manifests(region)
    }
    assert classes.keys() == {"ext4", "xfs"}
    for file_system, storage_class in classes.items():
        assert storage_class["metadata"]["name"] == volumes.storage_class(region, Volume(), file_system)
        assert (storage_class["reclaimPolicy"], storage_class["allowVolumeExpansion"]) == ("Retain", True)
        assert storage_class["volumeBindingMode"] == "WaitForFirstConsumer"


def test_user_storage_class_is_used_instead_of_a_generated_one():
    fast = Volume(storage_class="fast")
    region = replace(LAB, provider="aws", consensus=Consensus(volume=fast), store=Store(volume=fast))
    assert volumes.manifests(region) == []
    assert volumes.manifests(replace(region, store=Store())) != []
    assert [external.name for external in volumes.externals(region)] == ["fast"]
