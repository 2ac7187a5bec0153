from dataclasses import replace
from typing import Any

from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Backup, Bucket, Copies
from charts_py.resources.backup import backup, restore
from charts_py.resources.backup import locations as backup_locations
from tests.lab import lab

LOCAL_BUCKET = Bucket(name="backups-here", region="us-east-1")
CROSS_REGION_BUCKET = Bucket(name="backups-far", region="eu-west-1")
PEER_BUCKET = Bucket(name="backups-theirs", region="us-east-1")
REGION = lab(
    provider="aws", backup=Backup(enabled=True, bucket=LOCAL_BUCKET, cross_region=CROSS_REGION_BUCKET)
)


def specs(region: Region) -> dict[tuple[str, str], dict[str, Any]]:
    return {(obj["kind"], obj["metadata"]["name"]): obj["spec"] for obj in backup_locations.manifests(region)}


def test_region_has_only_its_own_storage_locations_regardless_of_fleet_size() -> None:
    backups = tuple(Copies(region=f"lab-{n}", provider="aws", bucket=PEER_BUCKET) for n in range(2, 100))
    access = {
        name: spec["accessMode"]
        for (_, name), spec in specs(replace(REGION, copies=backups)).items()
        if "accessMode" in spec
    }
    assert access == {"novacron": "ReadWrite", "novacron-cross-region": "ReadWrite"}


def test_read_only_location_matches_the_location_that_the_source_region_writes() -> None:
    written = specs(REGION)[("BackupStorageLocation", "novacron-cross-region")]
    backups = Copies(region=REGION.name, provider="aws", bucket=CROSS_REGION_BUCKET)
    read = backup_locations.read_only_location(REGION.environment, backups)
    assert read["metadata"]["name"] == "novacron-of-lab-1"
    assert read["spec"] == {**written, "accessMode": "ReadOnly"}


def test_regions_of_different_environments_use_different_prefixes() -> None:
    other = replace(REGION, environment="staging")
    assert specs(REGION) != specs(other)
    for spec in specs(other).values():
        assert spec.get("objectStorage", {"prefix": "staging/"})["prefix"].startswith("staging/")


def test_another_region_reads_both_buckets_without_write_access():
    locations = restore.foreign_locations(REGION, None)
    assert [each["spec"]["objectStorage"]["bucket"] for each in locations] == ["backups-far", "backups-here"]
    assert {each["spec"]["accessMode"] for each in locations} == {"ReadOnly"}
    assert len({each["metadata"]["name"] for each in locations}) == 2


def test_recovering_region_neither_creates_nor_expires_backups():
    region = replace(REGION, backup=replace(REGION.backup, recovering=True))
    assert [each["spec"]["paused"] for each in backup.schedules(region)] == [True] * 3
    assert [each["spec"]["accessMode"] for each in backup_locations.storage_locations(region)] == [
        "ReadOnly"
    ] * 2


def test_every_schedule_includes_the_team_namespaces_once():
    region = replace(REGION, backup=replace(REGION.backup, namespaces=("shop", "novacron")))
    included = [each["spec"]["template"]["includedNamespaces"] for each in backup.schedules(region)]
    assert included == [["novacron", "novacron-system", "shop"]] * 3
