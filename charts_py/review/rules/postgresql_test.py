import copy

import pytest

from charts_py.contract import names
from charts_py.fleet.check import check_document
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.resources.postgresql import postgresql
from charts_py.review.model import Effect
from tests.fakes.reviewed_change import manifest, ratings, risks, verdicts

FLEET = """
environment: lab
version: 3.7.0
defaults:
  backup: {enabled: true, bucket: {name: backups, region: us-east-1}}
  postgresql: {image: registry.example.com:5000/postgresql:%s}
regions:
  - {name: one}
  - {name: two, postgresql: {replicaOf: one, %s}}
"""
UPGRADED = "18.1, upgradedTo: 18"


def check(settings, standby=""):
    return check_document(read_yaml((FLEET % (settings, standby)).encode(), "lab.yaml"), "lab")


def generated(settings, position=0):
    region = check(settings).environment.regions[position]
    return {f"{region.path}/core": postgresql.manifests(region)}


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("17.6", "17.7", set()),
        ("17.6", "17.6, rebuilds: 1", {"warning setting-not-applied"}),
        ("17.6", "18.1", {"danger archive-reused", "warning major-version"}),
        ("17.6", UPGRADED, {"warning major-version"}),
        ("17.6", f"{UPGRADED}, rebuilds: 1", {"danger upgrade-unsupported"}),
        ("17.6-bookworm", "18.1-trixie, upgradedTo: 18", {"danger upgrade-unsupported"}),
        (UPGRADED, "18.1", {"danger upgrade-unsupported"}),
        (UPGRADED, "17.6, rebuilds: 1", {"danger data-deleted"}),
    ],
)
def test_version_change_is_a_danger_unless_it_follows_the_procedure(old, new, expected):
    assert ratings(generated(old), generated(new)) == expected


def test_upgrade_of_a_standby_asks_for_its_replacement():
    (risk,) = verdicts(generated("17.6", 1), generated(UPGRADED, 1))[0].risks
    assert "delete the Cluster" in risk.fix


def test_revert_of_an_upgrade_is_a_danger_and_not_a_refusal_so_that_it_can_be_waived():
    before, after = generated(UPGRADED), generated("17.6")
    assert ratings(before, after) == {"danger upgrade-unsupported"}
    assert Effect.REFUSED not in {verdict.effect for verdict in verdicts(before, after)}


def test_cluster_with_a_catalog_and_the_built_in_archiver_needs_a_new_server_name():
    def cluster(major, **store):
        backup = {"barmanObjectStore": {"destinationPath": "s3://backups", **store}}
        spec = {"imageCatalogRef": {"major": major}, "backup": backup}
        return [manifest("Cluster.postgresql.cnpg.io", "db", {"spec": spec})]

    assert "danger archive-reused" in ratings(cluster(17), cluster(18, serverName="db"))
    assert ratings(cluster(17), cluster(18, serverName="db-18")) == {"warning major-version"}


@pytest.mark.parametrize(
    ("settings", "position", "read", "written"),
    [(f"{UPGRADED}, rebuilds: 1", 0, "0-pg18", "1-pg18"), (UPGRADED, 1, "0-pg18", "0-pg18")],
)
def test_restore_and_standby_read_the_directory_of_their_version(settings, position, read, written):
    (manifests,) = generated(settings, position).values()
    (spec,) = (each["spec"] for each in manifests if each["kind"] == "Cluster")
    assert spec["externalClusters"][0]["plugin"]["parameters"]["serverName"] == f"novacron-postgresql-{read}"
    assert spec["plugins"][0]["parameters"]["serverName"] == f"novacron-postgresql-{written}"


def test_upgraded_to_must_match_the_image_and_the_source_of_a_standby():
    assert "major version of postgresql.image" in check("19.0, upgradedTo: 18")[0].message
    assert "a standby cannot replay" in check(UPGRADED, "upgradedTo: null")[0].message


@pytest.mark.parametrize(
    ("replicas", "expected"),
    [("", "warning volume-added"), (", replicas: 3", "warning zone-loss-blocks-writes")],
)
def test_upgrade_from_3_7_on_a_cloud_names_its_consequences_and_is_not_refused(replicas, expected):
    new = generated(f"18.1{replicas}")
    (cluster,) = (each for each in new["lab/one/core"] if each["kind"] == "Cluster")
    old_cluster = copy.deepcopy(cluster)
    old_cluster["spec"]["instances"] = 4
    old_cluster["spec"]["postgresql"]["synchronous"]["dataDurability"] = "preferred"
    cluster["spec"]["storage"]["storageClass"] = names.POSTGRESQL_STORAGE_CLASS

    change = {"lab/one/core": [old_cluster]}, {"lab/one/core": [cluster]}
    assert ratings(*change) == {expected, "warning setting-not-applied", "warning commit-durability-changed"}
    assert "danger commit-durability-changed" in ratings(*reversed(change))
    assert verdicts(*change)[0].effect is not Effect.REFUSED


@pytest.mark.parametrize(
    ("configuration", "expected"),
    [
        ("synchronous_commit: local", "a commit that no replica has"),
        ("synchronous_commit: 'off'", "without synchronous_commit, a crash"),
        ("fsync: false, full_page_writes: 'off'", "without fsync and full_page_writes, a crash"),
    ],
)
def test_parameter_that_can_lose_commits_is_a_danger(configuration, expected):
    change = generated("18.1"), generated(f"18.1, configuration: {{{configuration}}}")
    assert ratings(*change) == {"danger commit-durability-changed"}
    assert expected in risks(*change)[0].problem
    assert "danger commit-durability-changed" not in ratings(*reversed(change))


def test_parameter_that_still_waits_for_the_replicas_is_no_risk():
    assert not ratings(
        generated("18.1"), generated("18.1, configuration: {synchronous_commit: remote_apply}")
    )


@pytest.mark.parametrize("standby", ["replicaOf: null, promotedFrom: one", "replicaOf: null"])
def test_standby_that_starts_to_accept_writes_is_a_warning(standby):
    fleet = (FLEET % ("18.1", "")).replace("replicaOf: one, ", standby)
    region = check_document(read_yaml(fleet.encode(), "lab.yaml"), "lab").environment.regions[1]
    after = {f"{region.path}/core": postgresql.manifests(region)}
    assert "warning standby-promoted" in ratings(generated("18.1", 1), after)
    assert "warning standby-promoted" not in ratings(after, generated("18.1", 1))
