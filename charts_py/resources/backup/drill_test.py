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


def test_region_without_drill_has_no_drill_objects() -> None:
    without = replace(REGION, drill=None)
    assert drill.manifests(without) == []
    for objects in (namespaces.manifests(without), network_policies.manifests(without)):
        assert "novacron-drill" not in str(objects)


def test_drill_can_only_list_volumes_in_the_workload_namespaces() -> None:
    bound = {each["metadata"]["namespace"] for each in of_kind("RoleBinding")}
    assert bound == {"novacron-drill", "velero"}
    (role,) = of_kind("ClusterRole")
    assert all(rule["verbs"] == ["list"] for rule in role["rules"])
    resources = {resource for rule in role["rules"] for resource in rule["resources"]}
    assert resources == {"namespaces", "persistentvolumeclaims", "persistentvolumes", "volumesnapshotclasses"}
    for role in of_kind("Role"):
        assert "secrets" not in str(role["rules"])
        assert "*" not in str(role["rules"])
