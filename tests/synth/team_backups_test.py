"""The Schedules include the volumes that a fleet deploys, and `novacron diff` names each change."""

import json
import re

import pytest
import yaml

from charts_py.contract import labels, names
from charts_py.contract.backup_coverage.declared import EXCLUDES_ANNOTATION
from charts_py.resources.backup import exclusions, team_namespaces
from tests.fakes.team_fleet import TeamFleet, claim, config_map, deployment, namespace
from tests.in_process_cli import novacron
from tests.lab import lab
from tests.repository import git
from tests.review.small_fleet import all_risks

EXCLUDED = {labels.NO_BACKUP: "true"}
OWN = {names.NAMESPACE, names.SYSTEM_NAMESPACE}
CLAIM_VOLUME = {"name": "files", "persistentVolumeClaim": {"claimName": "data"}}
EPHEMERAL = {"name": "files", "ephemeral": {"volumeClaimTemplate": {"spec": claim("shop")["spec"]}}}


def custom(api_version, kind, namespace="shop", **spec):
    metadata = {"name": "db", "namespace": namespace}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}


def labeled(manifest):
    return manifest | {"metadata": manifest["metadata"] | {"labels": EXCLUDED}}


def web(*volumes, excludes=""):
    manifest = deployment("shop")
    template = manifest["spec"]["template"]
    template["spec"]["volumes"] = list(volumes)
    template["metadata"]["annotations"] = {EXCLUDES_ANNOTATION: excludes}
    return manifest


def stateful_set(*volumes, excludes=""):
    manifest = web(excludes=excludes) | {"kind": "StatefulSet"}
    manifest["metadata"]["name"] = "db"
    templates = [{"metadata": {"name": name}, "spec": claim("shop")["spec"]} for name in volumes]
    manifest["spec"]["volumeClaimTemplates"] = templates
    return manifest


def application(**destination):
    return custom("argoproj.io/v1alpha1", "Application", "argocd", destination=destination)


WITH_VOLUMES = {
    "PVC": [claim("shop")],
    "claim template": [stateful_set("data")],
    "one of two templates is excluded": [stateful_set("data", "cache", excludes="cache")],
    "PVC that something else creates": [web(CLAIM_VOLUME)],
    "custom resource": [custom("rabbitmq.com/v1beta1", "RabbitmqCluster")],
    "Prometheus": [custom("monitoring.coreos.com/v1", "Prometheus")],
    "Application": [application(name="in-cluster", namespace="shop")],
}
WITHOUT_VOLUMES = {
    "stateless": [web(), config_map("shop"), custom("networking.istio.io/v1", "VirtualService")],
    "ephemeral volume": [web(EPHEMERAL)],
    "labeled PVC": [labeled(claim("shop")), web(CLAIM_VOLUME)],
    "annotated pod": [claim("shop"), web(CLAIM_VOLUME, excludes="tmp,files")],
    "labeled namespace": [labeled(namespace("shop")), claim("shop")],
    "labeled custom resource": [labeled(custom("rabbitmq.com/v1beta1", "RabbitmqCluster"))],
    "custom resource of an add-on": [custom("example.com/v1", "Solver", "cert-manager")],
    "Application of another cluster": [application(name="other", namespace="shop")],
}


@pytest.mark.parametrize("case", WITH_VOLUMES)
def test_namespace_that_may_have_a_volume_is_included(case):
    assert team_namespaces.with_volumes(lab(), WITH_VOLUMES[case]) == {"shop"}


@pytest.mark.parametrize("case", WITHOUT_VOLUMES)
def test_secrets_of_a_namespace_without_a_wanted_volume_stay_out(case):
    assert team_namespaces.with_volumes(lab(), WITHOUT_VOLUMES[case]) == set()


def is_refused(patterns, claim_name):
    return any(re.search(each, claim_name) for each in patterns)


@pytest.mark.parametrize(
    ("objects", "refused", "admitted"),
    [
        ([claim("shop"), web(CLAIM_VOLUME, excludes="files")], "shop/data", "shop/data-2"),
        ([labeled(claim("shop"))], "shop/data", "workshop/data"),
        ([stateful_set("data", "cache", excludes="cache")], "shop/cache-db-12", "shop/data-db-0"),
        ([web(EPHEMERAL, excludes="files")], "shop/web-7d4b9c6f5-x7k2p-files", "shop/web-upload-files"),
    ],
)
def test_policy_refuses_only_the_pvcs_of_an_excluded_volume(objects, refused, admitted):
    patterns = exclusions.excluded_patterns(objects)
    assert is_refused(patterns, refused)
    assert not is_refused(patterns, admitted)


def edit(fleet, **settings):
    fleet.write("fleet/lab.yaml", yaml.safe_dump(fleet.read("fleet/lab.yaml") | settings))


@pytest.fixture
def fleet(tmp_path):
    backup = {
        "enabled": True,
        "bucket": {"name": "near", "region": "eu-west-1"},
        "crossRegion": {"name": "far", "region": "us-west-2"},
    }
    fleet = TeamFleet.create(tmp_path / "fleet", regions=["one"], applications="separate", backup=backup)
    edit(fleet, runtime=True, version="3.7.0", images={"registry": "registry.example.com/team"})
    return fleet


def generated(fleet, pattern):
    files = sorted((fleet.root / "generated").rglob(pattern))
    return [yaml.safe_load(each.read_text()) for each in files]


def scheduled(fleet):
    """Return the teams' namespaces, which must be the same in all three Schedules."""
    first, *others = (team_namespaces.scheduled([each]) for each in generated(fleet, "Schedule.velero*"))
    assert others == [first, first]
    return first - OWN


def refused(fleet):
    return exclusions.refused(generated(fleet, "core/backup/ValidatingAdmissionPolicy.*"))


def backup_risks(fleet):
    report = json.loads(novacron(fleet, "diff", "HEAD^", "--json").stdout)
    return [each for each in all_risks(report) if each["rule"].startswith("backups-")]


def is_named(risks, rule, words):
    return any(each["rule"] == rule and words in json.dumps(each) for each in risks)


@pytest.mark.slow
def test_volumes_of_charts_and_manifests_are_scheduled_until_their_pods_exclude_them(fleet):
    fleet.set_chart("shop", namespace("shop"), web())
    fleet.commit()
    assert scheduled(fleet) == set()

    fleet.set_chart("shop", namespace("shop"), claim("shop"), web(CLAIM_VOLUME))
    fleet.set_directory("blog", namespace("blog"), claim("blog"))
    fleet.commit()
    assert scheduled(fleet) == {"blog", "shop"}
    assert is_named(backup_risks(fleet), "backups-widened", "reach the bucket: blog, shop")

    workloads = [
        web(CLAIM_VOLUME, EPHEMERAL | {"name": "tmp"}, excludes="files,tmp"),
        stateful_set("data", "cache", excludes="cache"),
    ]
    fleet.set_chart("shop", namespace("shop"), claim("shop"), *workloads)
    fleet.commit()
    assert is_named(backup_risks(fleet), "backups-end", "the volume data is no longer backed up")

    (pvc,), (pods,), (database,) = (
        generated(fleet, f"{kind}*_shop_*") for kind in ("PersistentVolumeClaim", "Deployment", "StatefulSet")
    )
    ephemeral = pods["spec"]["template"]["spec"]["volumes"][1]["ephemeral"]["volumeClaimTemplate"]
    claims = [pvc, ephemeral, *database["spec"]["volumeClaimTemplates"]]
    values = [each["metadata"].get("labels", {}).get(labels.NO_BACKUP) for each in claims]
    assert values == ["true", "true", None, "true"]
    assert is_refused(refused(fleet), "shop/data")


@pytest.mark.slow
def test_patch_of_the_schedules_can_leave_a_namespace_out(fleet):
    patch = {"spec": {"template": {"excludedNamespaces": ["blog"]}}}
    patches = {f"Schedule/{name}": json.loads(json.dumps(patch)) for name in names.BACKUP_SCHEDULES}
    checks = {"rules": {"backup-skips-volume": "warning"}}
    edit(fleet, regions=[{"name": "one", "patches": patches, "checks": checks}])
    fleet.set_directory("teams", namespace("blog"), claim("blog"), namespace("shop"), claim("shop"))
    fleet.commit()
    assert scheduled(fleet) == {"shop"}


@pytest.mark.slow
def test_volume_of_a_pinned_commit_stays_scheduled_even_in_a_shallow_clone(fleet):
    fleet.set_directory("shop", namespace("shop"), claim("shop"))
    with_volume = fleet.commit()
    fleet.set_directory("shop", namespace("shop"))
    fleet.commit()
    assert scheduled(fleet) == set()

    override(fleet, "app/shop", one=with_volume)
    fleet.commit()
    assert scheduled(fleet) == {"shop"}

    git(fleet.root, "clone", "--quiet", "--depth=1", fleet.root.as_uri(), "../clone")
    clone = TeamFleet(root=fleet.root.parent / "clone")
    assert novacron(clone, "synth").returncode == 0
    assert scheduled(clone) == {"shop"}


@pytest.mark.slow
def test_exclusions_follow_the_pinned_commit_even_in_a_shallow_clone(fleet):
    fleet.set_directory("shop", namespace("shop"), claim("shop"), web(CLAIM_VOLUME, excludes="files"))
    excluding = fleet.commit()
    fleet.set_directory("shop", namespace("shop"), claim("shop"), stateful_set("cache", excludes="cache"))
    fleet.commit()
    assert refused(fleet) == {"^shop/cache-db-[0-9]+$"}

    override(fleet, "app/shop", one=excluding)
    fleet.commit()
    assert refused(fleet) == {"^shop/data$"}

    git(fleet.root, "clone", "--quiet", "--depth=1", fleet.root.as_uri(), "../clone")
    clone = TeamFleet(root=fleet.root.parent / "clone")
    assert novacron(clone, "synth").returncode == 0
    assert refused(clone) == {"^shop/data$"}


@pytest.mark.slow
def test_schedules_name_no_team_so_that_a_namespace_can_be_excluded_at_any_commit(fleet):
    fleet.commit()
    edit(fleet, regions=[{"name": "one", "backup": {"namespaces": ["blog"]}}])
    fleet.set_directory("teams", namespace("blog"), namespace("shop"), claim("shop"))
    listing = fleet.commit()
    templates = [each["spec"]["template"] for each in generated(fleet, "Schedule.velero*")]
    expected = [names.NAMESPACE, names.SYSTEM_NAMESPACE, "blo[g]", "sho[p]"]
    assert [each["includedNamespaces"] for each in templates] == [expected] * 3
    assert is_named(backup_risks(fleet), "backups-widened", "reach the bucket: blog, shop")

    override(fleet, "core", one=listing)
    fleet.set_directory("teams", namespace("blog"), labeled(namespace("shop")), claim("shop"))
    fleet.commit()
    assert is_named(backup_risks(fleet), "backups-end", "no longer include these namespaces: shop")


@pytest.mark.slow
def test_listed_namespace_cannot_be_excluded_too(fleet):
    edit(fleet, regions=[{"name": "one", "backup": {"namespaces": ["shop"]}}])
    fleet.set_directory("shop", labeled(namespace("shop")), claim("shop"))
    result = novacron(fleet, "synth")
    assert result.returncode == 1
    assert "the Namespace shop is listed for backups, but has the label" in result.stdout
    assert "regions[0].backup.namespaces" in result.stdout


@pytest.mark.slow
def test_namespace_is_backed_up_until_its_label_passes_the_override(fleet):
    fleet.set_directory("shop", namespace("shop"), claim("shop"))
    override(fleet, "app/shop", one=fleet.commit())
    fleet.set_directory("shop", labeled(namespace("shop")), claim("shop"))
    fleet.commit()
    assert scheduled(fleet) == {"shop"}

    override(fleet, "app/shop")
    fleet.commit()
    assert scheduled(fleet) == set()


@pytest.mark.slow
def test_change_of_the_schedules_is_traced_to_the_teams_manifest(fleet):
    fleet.set_directory("shop", namespace("shop"), claim("shop"))
    fleet.commit()
    fleet.set_directory("shop", labeled(namespace("shop")), claim("shop"))
    assert novacron(fleet, "synth").returncode == 0
    verdicts = json.loads(novacron(fleet, "diff", "--json").stdout)["verdicts"]
    causes = {each["object"]: each["causes"] for each in verdicts}
    assert causes["Schedule.velero.io velero/novacron-hourly-backup"] == causes["Namespace shop"] != []


def override(fleet, layer, **commits):
    argocd = fleet.read("fleet/lab.yaml")["argocd"]
    edit(fleet, argocd=argocd | {"layers": {layer: {"overrides": commits}} if commits else {}})


@pytest.mark.slow
def test_volume_of_a_held_region_stays_scheduled_until_the_hold_ends(fleet):
    def in_held_region():
        return team_namespaces.scheduled(generated(fleet, "two/**/Schedule.velero*")) - OWN

    edit(fleet, regions=[{"name": "one"}, {"name": "two"}])
    fleet.set_directory("blog", namespace("blog"), claim("blog"))
    fleet.set_directory("shop", namespace("shop"))
    good = fleet.commit()
    fleet.set_directory("shop", namespace("shop"), namespace("cart"), claim("cart"))
    fleet.commit()
    override(fleet, "app/shop", one=good)
    fleet.commit()

    fleet.set_directory("blog", namespace("blog"))
    fleet.set_directory("shop", namespace("shop"))
    for options in ([], [], ["--forget-removed"], []):
        fleet.commit(*options)
        assert in_held_region() == {"cart"}

    override(fleet, "app/shop")
    fleet.commit()
    assert in_held_region() == set()


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["hub", "per-cluster"])
def test_archive_move_is_refused_until_the_source_syncs_before_its_standby(fleet, mode):
    def regions(rebuilds=0, **source):
        standby = {"name": "two", "postgresql": {"replicaOf": "one", "rebuilds": rebuilds}}
        return [standby, {"name": "one", "postgresql": source}]

    edit(fleet, argocd=fleet.read("fleet/lab.yaml")["argocd"] | {"mode": mode})
    edit(fleet, regions=regions(archiveInRegion=True))
    before = fleet.commit()

    edit(fleet, regions=regions(archiveInRegion=False))
    result = novacron(fleet, "synth")
    assert result.returncode != 0
    assert "its standby two could sync first" in result.stderr
    assert not git(fleet.root, "status", "--porcelain", "generated")

    edit(fleet, regions=regions(rebuilds=1, archiveInRegion=False))
    assert novacron(fleet, "synth").returncode == 0

    edit(fleet, regions=regions(archiveInRegion=False)[::-1])
    assert (novacron(fleet, "synth").returncode == 0) is (mode == "hub")
    override(fleet, "core", two=before)
    fleet.commit()


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["hub", "none"])
@pytest.mark.parametrize(
    ("source", "before", "standby"),
    [
        ({}, {}, {}),
        ({}, {"replicaOf": "one"}, {"replicaOf": "one"}),
        ({}, {"replicaOf": "one"}, {"promotedFrom": "one"}),
        ({"rebuilds": 1}, {"replicaOf": "one"}, {"replicaOf": "one", "rebuilds": 1}),
    ],
    ids=["alone", "standby", "promotion", "restore"],
)
def test_existing_archive_moves_only_on_request(fleet, mode, source, before, standby):
    def synth(source, standby):
        edit(fleet, regions=[{"name": "one", "postgresql": source}, {"name": "two", "postgresql": standby}])
        return novacron(fleet, "synth")

    if mode == "none":
        edit(fleet, argocd={"mode": "none"})
    synth({"archiveInRegion": True}, before)  # 3.7.0 always archived there.
    fleet.commit()

    for _ in range(2):
        result = synth(source, standby)
        assert result.returncode == 2
        assert "archive of lab/one would move" in result.stderr
        assert not git(fleet.root, "status", "--porcelain", "generated")

    assert synth(source | {"archiveInRegion": True}, standby).returncode == 0
    assert synth(source | {"archiveInRegion": False}, standby).returncode == 0
    fleet.commit()
    assert synth(source, standby).returncode == 0


@pytest.mark.slow
def test_archive_moves_with_a_base_backup_and_its_standby_unless_it_is_kept_in_the_region(fleet):
    def deploy(**source):
        standby = {"name": "two", "postgresql": {"replicaOf": "one", "archiveInRegion": True}}
        edit(fleet, regions=[{"name": "one", "postgresql": source}, standby])
        fleet.commit()
        stores = {each["metadata"]["name"]: each["spec"] for each in generated(fleet, "one/**/ObjectStore*")}
        (cluster,), (origin,) = (
            generated(fleet, "one/**/Cluster.postgresql*"),
            generated(fleet, "Obj*origin*"),
        )
        written = stores[cluster["spec"]["plugins"][0]["parameters"]["barmanObjectName"]]["configuration"]
        assert written["destinationPath"] == origin["spec"]["configuration"]["destinationPath"]
        assert written["s3Credentials"]["accessKeyId"]["name"] == names.POSTGRESQL_ARCHIVE
        (schedule,) = generated(fleet, "one/**/ScheduledBackup*")
        return written["destinationPath"], schedule["metadata"]["name"]

    # These are the names of 3.7.0.
    assert deploy(archiveInRegion=True) == ("s3://near/postgresql/lab/one", "novacron-postgresql")
    assert "archiveInRegion" not in str(generated(fleet, "NovaCronRegion*"))

    assert deploy(archiveInRegion=False) == (
        "s3://far/postgresql/lab/one",
        "novacron-postgresql-cross-region",
    )
    risks = backup_risks(fleet)
    assert [each["rule"] for each in risks] == ["backups-out-of-sight"] * 2
    assert is_named(risks, "backups-out-of-sight", "starts to reach backup.crossRegion")
    assert is_named(risks, "backups-out-of-sight", "a standby stops replicating")
