"""A team's account loses its login when the access ends, and no other account does."""

import shutil

import pytest
import yaml

from tests.fakes.granted_fleet import POSTGRESQL, REDIS, GrantedFleet
from tests.in_process_cli import novacron_output
from tests.repository import git
from tests.review.small_fleet import all_risks

pytestmark = pytest.mark.slow

ROLE = "DatabaseRole.postgresql.cnpg.io novacron/postgresql.shop.app"
PATCH = "DatabaseRole/novacron/postgresql.shop.app"
RETAINED = {"cluster": {"name": "novacron-postgresql"}, "name": "shop_app"}
DISABLED = {**RETAINED, "databaseRoleReclaimPolicy": "retain", "login": False, "disablePassword": True}


def set_layout(fleet, applications):
    with fleet.editing() as settings:
        settings["applications"] = applications


def set_patch(fleet, patch):
    with fleet.editing() as settings:
        settings["defaults"]["patches"] = {PATCH: patch} if patch else {}


@pytest.fixture(scope="module")
def first_release(tmp_path_factory):
    """A fleet with `applications: shared`, whose last commit adds the call."""
    fleet = GrantedFleet.with_calls(tmp_path_factory.mktemp("roles") / "fleet")
    set_layout(fleet, "shared")
    fleet.commit()
    fleet.commit("--forget-removed")
    fleet.declare(POSTGRESQL)
    fleet.commit()
    return fleet


@pytest.fixture
def fleet(first_release, tmp_path):
    return GrantedFleet(root=shutil.copytree(first_release.root, tmp_path / "fleet"))


def roles(fleet):
    """Return the spec of each DatabaseRole by its directory, once the manifests are up to date."""
    novacron_output(fleet, "synth", "--check")
    region = fleet.root / "generated/lab/one"
    files = region.rglob("DatabaseRole*.yaml")
    return {str(file.parent.relative_to(region)): yaml.safe_load(file.read_text())["spec"] for file in files}


def remove_call(fleet):
    fleet.declare()
    return fleet.commit()


def test_removed_call_disables_the_role_until_it_is_forgotten(fleet):
    remove_call(fleet)
    assert roles(fleet) == {"app/shop": DISABLED}
    assert fleet.effects()[ROLE][0] != "pruned"
    assert "access-left" not in {risk["rule"] for risk in all_risks(fleet.report("--fail-on", "danger"))}

    fleet.commit()
    fleet.commit()
    assert roles(fleet) == {"app/shop": DISABLED}

    fleet.commit("--forget-removed")
    assert not roles(fleet)
    risks = all_risks(fleet.report())
    assert "access-left" not in {risk["rule"] for risk in risks}
    assert [risk["severity"] for risk in risks if "not yet disabled" in risk["consequence"]] == ["warning"]


def test_role_of_a_removed_app_is_disabled_and_the_call_enables_it_again(fleet):
    before = roles(fleet)
    shutil.rmtree(fleet.root / "fleet/app")
    fleet.commit("--forget-removed")
    assert roles(fleet) == {"app/shop": DISABLED}

    fleet.declare(POSTGRESQL)
    fleet.commit()
    assert roles(fleet) == before


def test_reverted_call_is_disabled(fleet):
    git(fleet.root, "revert", "--no-edit", "HEAD")
    fleet.commit()
    assert roles(fleet) == {"app/shop": DISABLED}


def test_call_that_moves_to_another_chart_stays_enabled(fleet):
    before = roles(fleet)["app/shop"]
    app = fleet.root / "fleet/app/main.py"
    app.write_text(app.read_text().replace('Chart(app, "shop")', 'Chart(app, "store")'))
    fleet.commit()
    assert roles(fleet) == {"app/store": before}


def test_disabled_role_moves_to_core_when_the_team_gets_its_own_application(fleet):
    remove_call(fleet)
    set_layout(fleet, "separate")
    fleet.commit()
    assert roles(fleet) == {"core/app/shop": DISABLED}


def test_kept_role_is_disabled_when_it_is_revoked(fleet):
    set_layout(fleet, "separate")
    fleet.commit()
    remove_call(fleet)
    assert roles(fleet)["core/app/shop"]["login"]

    fleet.revoke("ExternalSecret/novacron/postgresql.shop.app")
    fleet.commit()
    assert roles(fleet) == {"core/app/shop": DISABLED}


def record_as_3_6(fleet):
    fleet.write("generated/.minimum-novacron-version", "3.6.0\n")
    git(fleet.root, "commit", "--quiet", "--all", "--amend", "--no-edit")


def test_forgetting_keeps_a_disabled_role_that_is_not_merged(fleet):
    record_as_3_6(fleet)
    git(fleet.root, "checkout", "--quiet", "-b", "change")
    remove_call(fleet)
    fleet.commit("--forget-removed")
    assert roles(fleet) == {"app/shop": DISABLED}


def test_forgetting_keeps_a_disabled_role_that_an_override_withholds(fleet):
    remove_call(fleet)
    fleet.override("app", "HEAD^")
    fleet.commit()
    fleet.commit("--forget-removed")
    assert roles(fleet) == {"app/shop": DISABLED}


def test_upgrade_does_not_change_a_role_whose_call_an_earlier_release_removed(fleet):
    record_as_3_6(fleet)
    git(fleet.root, "revert", "--no-edit", "HEAD")
    fleet.commit()
    assert not roles(fleet)


@pytest.mark.parametrize(
    "patch",
    [{"spec": {"name": "legacy"}}, {"spec": {"databaseRoleReclaimPolicy": "delete"}}, {"$patch": "delete"}],
)
def test_role_that_a_patch_has_taken_over_is_not_disabled(fleet, patch):
    set_patch(fleet, patch)
    fleet.commit()
    assert DISABLED not in roles(fleet).values()
    if "$patch" not in patch:
        set_patch(fleet, None)
        remove_call(fleet)
        assert not roles(fleet)


@pytest.mark.parametrize("name", ["own", "postgresql.shop.app"])
def test_users_own_object_takes_over_the_role_and_is_never_disabled(fleet, name):
    own = {
        "apiVersion": "postgresql.cnpg.io/v1",
        "kind": "DatabaseRole",
        "metadata": {"name": name, "namespace": "novacron"},
        "spec": {**RETAINED, "login": True},
    }
    fleet.set_directory("", own)
    remove_call(fleet)
    assert list(roles(fleet).values()) == [own["spec"]]

    fleet.commit()
    shutil.rmtree(fleet.root / "fleet/manifests")
    fleet.commit()
    assert not roles(fleet)


@pytest.fixture
def applied(fleet):
    """A fleet without Argo CD, whose last commit adds a Redis user to the team's database."""
    with fleet.editing() as settings:
        del settings["argocd"], settings["applications"]
    fleet.commit()
    fleet.declare(POSTGRESQL, REDIS)
    fleet.commit()
    return fleet


def redis_targets(fleet):
    """Return the Secret that each Redis account generates, and whether the list of users selects it."""
    files = fleet.root.glob("generated/lab/one/app/shop/ExternalSecret*_novacron_redis.shop.app.yaml")
    targets = [yaml.safe_load(file.read_text())["spec"]["target"] for file in files]
    return [(each.get("name"), "novacron.io/redis-user" in str(each)) for each in targets]


DISABLED_USER = [("redis.shop.app.disabled", False)]


def test_removed_team_is_disabled_without_argocd_until_it_is_forgotten(applied):
    assert redis_targets(applied) == [(None, True)]
    shutil.rmtree(applied.root / "fleet/app")
    applied.commit("--forget-removed")
    report = applied.report()
    assert "reference-broken" not in str(report)
    (revoked,) = (each["consequence"] for each in report["risks"] if each["rule"] == "access-revoked")
    assert revoked.endswith("/postgresql.shop.app, ExternalSecret/novacron/redis.shop.app")
    for _ in range(2):
        assert (roles(applied), redis_targets(applied)) == ({"app/shop": DISABLED}, DISABLED_USER)
        applied.commit()

    novacron_output(applied, "synth", "--forget-removed")
    assert not roles(applied)
    applied.commit()
    assert not roles(applied)
    assert not list(applied.root.glob("generated/lab/one/app/*/*"))


def test_removed_team_is_disabled_without_git_and_can_return(applied):
    before = roles(applied), redis_targets(applied)
    shutil.rmtree(applied.root / ".git")
    applied.declare()
    novacron_output(applied, "synth")
    assert (roles(applied), redis_targets(applied)) == ({"app/shop": DISABLED}, DISABLED_USER)

    applied.declare(POSTGRESQL, REDIS)
    novacron_output(applied, "synth")
    assert (roles(applied), redis_targets(applied)) == before


def test_reverted_call_is_disabled_without_argocd(applied):
    git(applied.root, "revert", "--no-edit", "HEAD")
    applied.commit()
    assert redis_targets(applied) == DISABLED_USER
    assert roles(applied)["app/shop"]["login"]
