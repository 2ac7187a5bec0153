from dataclasses import replace
from typing import Any

from charts_py.contract.processes.backup_drill import BackupDrill
from charts_py.contract.settings.platform import Backup, Bucket
from charts_py.resources import namespaces
from charts_py.resources.backup import drill
from charts_py.resources.network import policies as network_policies
from tests.lab import lab

REGION = lab(
    backup=Backup(enabled=True, bucket=Bucket(name="backups", region="us-east-1")),
    drill=BackupDrill(day=3, hour=4),
)


def of_kind(kind: str) -> list[dict[str, Any]]:
    return [each for each in drill.manifests(REGION) if each["kind"] == kind]


def test_a_region_that_asks_for_no_drills_has_nothing_of_them() -> None:
    without = replace(REGION, drill=None)
    assert drill.manifests(without) == []
    for made in (namespaces.manifests(without), network_policies.manifests(without)):
        assert "novacron-drill" not in str(made)


def test_a_drill_has_no_rights_where_the_region_runs() -> None:
    bound = {each["metadata"]["namespace"] for each in of_kind("RoleBinding")}
    assert bound == {"novacron-drill", "velero"}
    assert of_kind("ClusterRole") == []
    for role in of_kind("Role"):
        assert "secrets" not in str(role["rules"])
        assert "*" not in str(role["rules"])
