from dataclasses import replace
from typing import Any

import pytest

from charts_py.contract.settings.platform import Backup, Bucket, ServiceMesh
from charts_py.resources.backup import consensus as consensus_backup
from tests.lab import lab

REGION = lab(
    service_mesh=ServiceMesh(enabled=True),
    backup=Backup(enabled=True, bucket=Bucket(name="backups", region="us-east-1")),
)


@pytest.fixture
def template() -> dict[str, Any]:
    (deployment,) = consensus_backup.manifests(REGION)
    assert deployment["spec"]["replicas"] == 1
    assert deployment["spec"]["strategy"] == {"type": "Recreate"}
    return deployment["spec"]["template"]


def test_snapshot_pod_can_start_in_an_empty_namespace(template: dict[str, Any]) -> None:
    spec = template["spec"]
    assert "serviceAccountName" not in spec
    assert [
        volume for volume in spec["volumes"] if "secret" in volume and not volume["secret"]["optional"]
    ] == []


@pytest.mark.parametrize(
    ("quota", "expected"),
    [("2Gi", "6Gi"), ("8Gi", "24Gi"), ("8G", "24G"), ("2.1Gi", "6452Mi"), ("512Mi", "6Gi")],
)
def test_snapshot_volume_and_its_request_grow_with_the_etcd_quota(quota: str, expected: str) -> None:
    region = replace(REGION, consensus=replace(REGION.consensus, store_limit=quota))
    (deployment,) = consensus_backup.manifests(region)
    spec = deployment["spec"]["template"]["spec"]
    (volume,) = (each for each in spec["volumes"] if each["name"] == consensus_backup.VOLUME)
    assert volume["emptyDir"] == {"sizeLimit": expected}
    assert spec["containers"][0]["resources"]["requests"]["ephemeral-storage"] == expected
