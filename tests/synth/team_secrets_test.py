"""A team's entries of the secret store, and its database in a standby region, from the app to the diff."""

import json

import pytest
import yaml

from charts_py.contract.accessors import text, value_at
from charts_py.contract.labels import SYNC_OPTIONS
from tests.fakes.granted_fleet import GrantedFleet
from tests.fakes.team_fleet import deployment, namespace
from tests.in_process_cli import novacron_output
from tests.review.small_fleet import all_risks

pytestmark = pytest.mark.slow

APP = """\
import cdk8s

from charts_py import Manifests, RegionApp


def build(region):
    app = RegionApp(region)
    chart = cdk8s.Chart(app, "shop")
    objects = Manifests(chart, "objects", {objects!r})
    web = objects.object("Deployment")
    {lines}
    return app
"""
SECRET = 'secret = app.core.secrets.add_secret(web, "payments", env={"KEY": "api-key"})'
MIGRATION = (
    'job = objects.object("Job")',
    "web.add_dependency(job)",
    'app.core.postgresql.add_database(web, env={"DB": "uri"})',
    'app.core.postgresql.add_database(job, env={"DB": "uri"})',
)
PASSWORD = "ExternalSecret.external-secrets.io_novacron_postgresql.shop.app.yaml"


def write_app(fleet, *lines, objects=()):
    manifests = [namespace("shop"), deployment("shop"), *objects]
    fleet.write("fleet/app/main.py", APP.format(objects=manifests, lines="\n    ".join(lines)))


def team_objects(fleet, region):
    files = sorted(fleet.root.glob(f"generated/lab/{region}/app/shop/*.yaml"))
    return {manifest["kind"]: manifest for manifest in (yaml.safe_load(file.read_text()) for file in files)}


def listed(fleet, region):
    return {each["name"]: each for each in json.loads(novacron_output(fleet, "secrets", region, "--json"))}


def dangers(fleet):
    return {risk["rule"] for risk in all_risks(fleet.report()) if risk["severity"] == "danger"}


def test_secret_is_listed_needs_no_waiver_and_outlasts_its_call(tmp_path):
    fleet = GrantedFleet.with_calls(tmp_path)
    write_app(fleet, SECRET)
    fleet.commit()
    secret = listed(fleet, "one")["secrets-payments"]
    assert (secret["namespace"], secret["keys"]) == ("shop", ["api-key"])
    assert secret["entry"] == "novacron_lab_one_team__shop_payments"
    assert dangers(fleet) == set()
    grants = fleet.grants()
    assert [name.partition(".")[0] for name in sorted(grants)] == ["ExternalSecret", "Role", "RoleBinding"]

    write_app(fleet)
    fleet.commit()
    assert fleet.grants() == grants


def test_changed_entry_of_a_grant_crosses_the_teams_boundary(tmp_path):
    fleet = GrantedFleet.with_calls(tmp_path)
    patch = (
        'cdk8s.JsonPatch.replace("/spec/dataFrom/0/extract/key", "novacron_lab_one_team__billing_payments")'
    )
    write_app(fleet, SECRET, f'secret.object("ExternalSecret", namespace="novacron").add_json_patch({patch})')
    fleet.commit()
    assert not any(name.startswith("ExternalSecret") for name in fleet.grants())
    assert dangers(fleet) == {"more-rights"}


def test_standby_has_its_sources_password_and_migrates_only_after_its_promotion(tmp_path):
    def set_standby(**postgresql):
        with fleet.editing() as settings:
            settings["regions"] = [
                {
                    "name": name,
                    "provider": "aws",
                    "network": {"dwcpEndpoint": f"{name}.example.com:8888"},
                    "backup": {"enabled": True, "bucket": {"name": f"acme-{name}", "region": "us-east-1"}},
                    "postgresql": postgresql if name == "two" else {},
                }
                for name in ("one", "two")
            ]
        fleet.commit()

    def password(region):
        return yaml.safe_load(fleet.grants(region)[PASSWORD])["spec"]

    fleet = GrantedFleet.with_calls(tmp_path)
    pod = {**deployment("shop")["spec"]["template"]["spec"], "restartPolicy": "Never"}
    metadata = {"name": "migrate", "namespace": "shop", "annotations": {"argocd.argoproj.io/hook": "Sync"}}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": {"template": {"spec": pod}}}
    write_app(fleet, *MIGRATION, objects=[job])
    set_standby(replicaOf="one")

    standby, standbys_password = team_objects(fleet, "two"), password("two")
    assert "Job" in team_objects(fleet, "one")
    assert "Job" not in standby
    assert password("one")["target"] == standbys_password["target"]
    for region in ("one", "two"):
        entry = listed(fleet, region)["postgresql.shop.app"]["entry"]
        assert password(region)["dataFrom"] == [{"extract": {"key": entry}}]

    set_standby(promotedFrom="one")
    promoted = team_objects(fleet, "two")
    assert password("two") == standbys_password
    assert text(promoted["Job"], "metadata", "name") == "migrate"
    # Argo CD ignores a new hook when it decides whether to sync.
    assert promoted["ExternalSecret"] != standby["ExternalSecret"]
    assert value_at(promoted["Deployment"], "spec") == value_at(standby["Deployment"], "spec")


def test_password_that_the_cluster_generates_is_not_listed(tmp_path):
    fleet = GrantedFleet.with_calls(tmp_path)
    write_app(fleet, SECRET, "app.core.postgresql.add_database(web)", "app.core.redis.add_user(web)")
    fleet.commit()
    assert [name for name in listed(fleet, "one") if not name.startswith("novacron-")] == ["secrets-payments"]


def test_release_prunes_its_previous_secret_only_when_it_is_healthy(tmp_path):
    fleet = GrantedFleet.with_calls(tmp_path)
    write_app(fleet, SECRET, 'app.core.postgresql.add_database(web, env={"DB": "uri"})')
    fleet.commit()

    for name in ("secrets-payments", "postgresql-app"):
        objects = [fleet.read(file) for file in tmp_path.glob(f"generated/lab/one/app/shop/*_{name}.yaml")]
        options = {each["kind"]: text(each, "metadata", "annotations", SYNC_OPTIONS) for each in objects}
        assert options.keys() == {"ExternalSecret", "SecretStore", "ServiceAccount"}
        assert all("PruneLast=true" in each.split(",") for each in options.values())
