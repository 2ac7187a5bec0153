import itertools
import json
from dataclasses import replace
from typing import Any

import pytest

from charts_py.contract import names
from charts_py.contract.region import Region
from charts_py.contract.settings.databases import Archive, DatabaseVolume, Postgresql
from charts_py.contract.settings.platform import Backup, Bucket
from charts_py.contract.zone_loss import replicas_after_zone_loss
from charts_py.fleet.check import check_document
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.resources import volumes
from charts_py.resources.monitoring.alerts import region_alerts
from charts_py.resources.postgresql import archive as postgresql_archive
from charts_py.resources.postgresql import postgresql
from tests.lab import lab

BUCKET = Bucket(name="backups", region="us-east-1")
LAB = lab(postgresql=Postgresql())
ARCHIVED = replace(LAB, provider="aws", backup=Backup(enabled=True, bucket=BUCKET))
REPLICA = replace(
    ARCHIVED,
    name="lab-2",
    postgresql=Postgresql(replica_of="lab-1"),
    postgresql_origin=Archive(region="lab-1", provider="aws", bucket=BUCKET, rebuilds=0),
)


def specs(region: Region) -> dict[str, Any]:
    return {f"{obj['kind']} {obj['metadata']['name']}": obj["spec"] for obj in postgresql.manifests(region)}


def cluster(region: Region) -> dict[str, Any]:
    return specs(region)["Cluster novacron-postgresql"]


def rebuilt(times: int) -> Region:
    return replace(ARCHIVED, postgresql=Postgresql(rebuilds=times))


def test_archive_does_not_expire_during_a_recovery():
    recovering = replace(ARCHIVED, backup=replace(ARCHIVED.backup, recovering=True))
    store = "ObjectStore novacron-postgresql-archive"
    assert specs(ARCHIVED)[store].keys() - specs(recovering)[store].keys() == {"retentionPolicy"}


def sized(replicas: int) -> Region:
    return replace(LAB, postgresql=Postgresql(replicas=replicas))


def placements(instances: int) -> list[tuple[int, ...]]:
    """Return each assignment of instances to three zones that the spread constraint allows."""
    (spread,) = cluster(ARCHIVED)["topologySpreadConstraints"]
    assert spread["whenUnsatisfiable"] == "DoNotSchedule"
    counts = itertools.product(range(instances + 1), repeat=3)
    return [each for each in counts if sum(each) == instances and max(each) - min(each) <= spread["maxSkew"]]


@pytest.mark.parametrize("replicas", range(12))
def test_every_allowed_size_keeps_its_commits_after_the_loss_of_any_zone(replicas: int) -> None:
    regions = [{"name": "one", "postgresql": {"replicas": replicas}}]
    fleet = json.dumps({"environment": "lab", "version": "3.7.0", "regions": regions})
    checked = check_document(read_yaml(fleet.encode(), "lab.yaml"), "lab")
    if not 2 <= replicas <= 9:
        assert isinstance(checked, tuple)
        assert [problem.keys[-1] for problem in checked] == ["replicas"]
        return

    assert not isinstance(checked, tuple)
    spec = cluster(checked.environment.regions[0])
    instances, settings = spec["instances"], spec["postgresql"]["synchronous"]
    confirming = settings["number"]
    assert (settings["dataDurability"], settings["failoverQuorum"]) == ("required", True)
    assert 1 <= confirming < instances, "CloudNativePG's webhook requires this"

    remaining_replicas = set()
    for lost in itertools.chain.from_iterable(placements(instances)):
        assert 1 + confirming > lost, "no zone has all copies of a commit"
        # CloudNativePG's rule R + W > N, for reachable (R), confirming (W) and total (N) replicas.
        assert (instances - lost) + confirming > replicas
        remaining_replicas.add(instances - lost - 1)
    assert min(remaining_replicas) == replicas_after_zone_loss(instances)
    assert (min(remaining_replicas) >= confirming) == (replicas != 3), "only this size blocks writes"


def test_default_size_survives_a_zone_and_has_no_fewer_instances_than_in_3_7() -> None:
    spec = cluster(LAB)
    assert spec["instances"] >= 4
    assert replicas_after_zone_loss(spec["instances"]) >= spec["postgresql"]["synchronous"]["number"]


@pytest.mark.parametrize(("replicas", "needed"), [(2, 1), (3, 2), (4, 2), (9, 4)])
def test_alert_fires_below_the_number_of_confirming_replicas(replicas: int, needed: int) -> None:
    (alert,) = (each for each in region_alerts(sized(replicas)) if each.name.endswith("WritesBlocked"))
    assert alert.expression.endswith(f" >= {needed})")


@pytest.mark.parametrize("provider", ["aws", "gcp", "azure"])
def test_volumes_on_a_cloud_are_retained_and_encrypted_as_those_of_etcd(provider: str) -> None:
    region = replace(LAB, provider=provider)
    classes = {each.pop("metadata")["name"]: each for each in map(dict, volumes.manifests(region))}
    own = classes[cluster(region)["storage"]["storageClass"]]
    assert own["reclaimPolicy"] == "Retain"
    assert own == classes[names.CONSENSUS_STORAGE_CLASS]


def test_named_class_or_a_cluster_without_a_provider_gets_no_generated_class() -> None:
    named = replace(ARCHIVED, postgresql=Postgresql(volume=DatabaseVolume(storage_class="own")))
    assert cluster(named)["storage"]["storageClass"] == "own"
    assert "storageClass" not in cluster(LAB)["storage"]
    for region in (named, LAB):
        assert names.POSTGRESQL_STORAGE_CLASS not in str(volumes.manifests(region))


def test_isolated_primary_ends_its_sessions_before_its_node_is_marked_unreachable() -> None:
    liveness_probe_seconds, unreachable_seconds = 30, 50
    assert liveness_probe_seconds + cluster(LAB)["smartShutdownTimeout"] < unreachable_seconds


def test_poolers_leave_connections_for_replication_and_sessions() -> None:
    pooled = postgresql.POOLER_COUNT * int(postgresql.pooler_parameters(Postgresql())["max_db_connections"])
    assert pooled + 30 <= int(postgresql.parameters(Postgresql())["max_connections"])


def test_archive_and_daily_backup_exist_only_with_a_bucket() -> None:
    assert "plugins" not in cluster(LAB)
    assert not [name for name in specs(LAB) if name.startswith(("ObjectStore", "ScheduledBackup"))]
    (plugin,) = cluster(ARCHIVED)["plugins"]
    assert plugin["isWALArchiver"]
    assert f"ObjectStore {plugin['parameters']['barmanObjectName']}" in specs(ARCHIVED)
    assert specs(ARCHIVED)["ScheduledBackup novacron-postgresql"]["schedule"] == "0 0 1 * * *"


def test_s3_compatible_endpoint_sets_the_url_and_egress_port() -> None:
    bucket = replace(BUCKET, endpoint="https://s3.lab.example:9000")
    region = replace(ARCHIVED, provider="none", backup=Backup(enabled=True, bucket=bucket))
    configuration = specs(region)["ObjectStore novacron-postgresql-archive"]["configuration"]
    assert configuration["endpointURL"] == "https://s3.lab.example:9000"
    assert postgresql_archive.store_ports(region) == [9000]
    assert postgresql_archive.store_ports(ARCHIVED) == [443]
    assert postgresql_archive.store_ports(LAB) == []


def test_rebuilt_database_restores_the_previous_archive_and_writes_a_new_one() -> None:
    assert "initdb" in cluster(rebuilt(0))["bootstrap"]
    spec = cluster(rebuilt(1))
    (source,) = spec["externalClusters"]
    assert spec["bootstrap"]["recovery"]["source"] == source["name"]
    assert source["plugin"]["parameters"] == cluster(rebuilt(0))["plugins"][0]["parameters"]
    assert spec["plugins"][0]["parameters"] != source["plugin"]["parameters"]


def test_restore_stops_at_the_requested_time_and_otherwise_at_the_end_of_the_archive() -> None:
    time = "2026-03-01T09:30:00Z"
    region = replace(ARCHIVED, postgresql=Postgresql(rebuilds=1, restore_to=time))
    assert cluster(region)["bootstrap"]["recovery"]["recoveryTarget"] == {"targetTime": time}
    assert "recoveryTarget" not in cluster(rebuilt(1))["bootstrap"]["recovery"]


def test_replica_region_reads_the_archive_that_its_origin_writes() -> None:
    spec = cluster(REPLICA)
    (source,) = spec["externalClusters"]
    assert spec["replica"] == {"enabled": True, "source": source["name"]}
    assert spec["bootstrap"]["recovery"]["source"] == source["name"]
    read, written = source["plugin"]["parameters"], cluster(ARCHIVED)["plugins"][0]["parameters"]
    assert read["serverName"] == written["serverName"]
    stores = specs(REPLICA)
    written_store = specs(ARCHIVED)[f"ObjectStore {written['barmanObjectName']}"]["configuration"]
    read_store = stores[f"ObjectStore {read['barmanObjectName']}"]["configuration"]
    assert read_store["destinationPath"] == written_store["destinationPath"]
    assert stores["ObjectStore novacron-postgresql-archive"]["configuration"]["destinationPath"].endswith(
        "lab-2"
    )


def test_promotion_keeps_access_to_the_origin_archive() -> None:
    promoted = replace(REPLICA, postgresql=Postgresql(promoted_from="lab-1"))
    replica_spec, promoted_spec = cluster(REPLICA), cluster(promoted)
    assert promoted_spec.pop("replica") == {"enabled": False, "source": "lab-1"}
    del replica_spec["replica"]
    assert promoted_spec == replica_spec
    assert specs(promoted).keys() == specs(REPLICA).keys()
    assert postgresql_archive.secrets(promoted) == postgresql_archive.secrets(REPLICA)


def test_rebuild_after_promotion_restores_from_the_local_archive() -> None:
    promoted = replace(REPLICA, postgresql=Postgresql(promoted_from="lab-1", rebuilds=1))
    spec = cluster(promoted)
    sources = {each["name"]: each["plugin"]["parameters"] for each in spec["externalClusters"]}
    assert sources[spec["bootstrap"]["recovery"]["source"]] == cluster(ARCHIVED)["plugins"][0]["parameters"]
    assert spec["replica"]["source"] in sources
