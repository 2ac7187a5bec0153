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
