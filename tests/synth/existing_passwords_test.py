"""The passwords of `add_database` in a region that has or gets a standby."""

import json
import shutil

import pytest
import yaml

from tests.fakes.granted_fleet import POSTGRESQL, REDIS, GrantedFleet
from tests.in_process_cli import novacron_output
from tests.repository import git

pytestmark = pytest.mark.slow

PASSWORD = "ExternalSecret.external-secrets.io_novacron_postgresql.shop.app.yaml"


def region(name, **postgresql):
    return {
        "name": name,
        "provider": "aws",
        "network": {"dwcpEndpoint": f"{name}.example.com:8888"},
        "backup": {"enabled": True, "bucket": {"name": f"acme-{name}", "region": "us-east-1"}},
        "postgresql": postgresql,
    }


def keys_by_account(fleet, name):
    secrets = json.loads(novacron_output(fleet, "secrets", name, "--json"))
    return {each["name"]: each["keys"] for each in secrets if ".shop." in each["name"]}


def test_only_a_password_from_before_the_standby_needs_its_key_in_the_entry(tmp_path):
    fleet = GrantedFleet.with_calls(tmp_path, POSTGRESQL, REDIS)
    assert keys_by_account(fleet, "one") == {}

    with fleet.editing() as settings:
        settings["regions"] = [region("one"), region("two", replicaOf="one")]
    fleet.commit()
    password = fleet.grants()[PASSWORD]

    fleet.change(
        "fleet/app/main.py", "    return", '    app.core.postgresql.add_database(web, "new")\n    return'
    )
    fleet.commit()

    assert fleet.grants()[PASSWORD] == password
    expected = {"postgresql.shop.app": ["seed", "shop_app"], "postgresql.shop.new": ["seed"]}
    assert keys_by_account(fleet, "one") == keys_by_account(fleet, "two") == expected


def with_standby(root, **settings):
    """Return a fleet whose team has added its database after the standby."""
    fleet = GrantedFleet.with_calls(root)
    with fleet.editing() as current:
        current.update(settings, regions=[region("one"), region("two", replicaOf="one")])
    fleet.declare(POSTGRESQL)
    fleet.commit()
    return fleet


def template(fleet):
    """Return the password's template, which both regions must have."""
    one, two = (yaml.safe_load(file.read_text()) for file in fleet.root.glob(f"generated/**/{PASSWORD}"))
    assert one["spec"]["target"] == two["spec"]["target"]
    return one["spec"]["target"]["template"]["data"]["password"]


@pytest.mark.long(seconds=15)
@pytest.mark.parametrize("argocd", [{}, {"argocd": {"mode": "none"}}], ids=["hub", "without Argo CD"])
def test_password_lasts_as_long_as_its_team_and_a_later_team_gets_another(tmp_path, argocd):
    fleet = with_standby(tmp_path, applications="shared", **argocd)
    first = template(fleet)
    git(fleet.root, "commit", "--allow-empty", "-m", "Change nothing")
    shutil.rmtree(fleet.root / "generated")
    novacron_output(fleet, "synth")
    assert template(fleet) == first

    fleet.declare()
    fleet.commit()
    fleet.commit("--forget-removed")
    fleet.declare(POSTGRESQL)
    fleet.commit()
    assert template(fleet) != first
    novacron_output(fleet, "synth", "--check")


@pytest.mark.long(seconds=15)
@pytest.mark.parametrize("argocd", [{}, {"argocd": {"mode": "none"}}], ids=["hub", "without Argo CD"])
def test_password_survives_a_new_name_for_its_environment_and_all_of_its_regions(tmp_path, argocd):
    fleet = with_standby(tmp_path, **argocd)
    first = template(fleet)

    with fleet.editing() as settings:
        settings["environment"] = "live"
        one, two = settings["regions"]
        one.update(name="east", cluster="one")
        two.update(name="west", cluster="two", postgresql={"replicaOf": "east"})
    git(fleet.root, "mv", "fleet/lab.yaml", "fleet/live.yaml")
    fleet.commit()

    assert template(fleet) == first
    novacron_output(fleet, "synth", "--check")


@pytest.mark.long(seconds=15)
def test_kept_account_keeps_its_password_and_an_old_branch_does_not_restore_a_revoked_one(
    tmp_path, monkeypatch
):
    fleet = with_standby(tmp_path)
    first = template(fleet)
    git(fleet.root, "branch", "old")
    for calls in ([], [POSTGRESQL]):
        fleet.declare(*calls)
        fleet.commit()
    assert template(fleet) == first

    monkeypatch.setenv("GIT_COMMITTER_DATE", "2099-01-01T00:00:00Z")
    for calls, options in (([], []), ([], ["--forget-removed"]), ([POSTGRESQL], [])):
        fleet.declare(*calls)
        fleet.commit(*options)
    second = template(fleet)
    assert second != first

    git(fleet.root, "switch", "old")
    git(fleet.root, "merge", "--no-ff", "--no-commit", "-")
    novacron_output(fleet, "synth")
    assert template(fleet) == second
