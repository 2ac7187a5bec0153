"""A team's access outlives the release that drops it, until it is revoked or forgotten."""

import re
import shutil

import pytest
import yaml

from charts_py import RegionApp, check, load_region
from tests.docs.fleet_edits import shown
from tests.fakes.granted_fleet import API, POSTGRESQL, REDIS, GrantedFleet
from tests.in_process_cli import novacron, novacron_output
from tests.repository import git

pytestmark = pytest.mark.slow

USER = "ExternalSecret/novacron/redis.shop.app"
RECORD = "generated/lab/one/core/app/shop/grants.txt"


@pytest.fixture(scope="module")
def first_release(tmp_path_factory):
    return GrantedFleet.with_calls(tmp_path_factory.mktemp("grants") / "fleet", REDIS, POSTGRESQL, API)


@pytest.fixture
def fleet(first_release, tmp_path):
    return GrantedFleet(root=shutil.copytree(first_release.root, tmp_path / "fleet"))


def access(fleet, base="HEAD^"):
    """Return what the diff says about access, by rule. The change must pass the generated pipeline."""
    risks = fleet.report("--fail-on", "danger", base=base)["risks"]
    return {risk["rule"]: risk["consequence"] for risk in risks if risk["rule"].startswith("access-")}


def without(files, text):
    remaining = {name: content for name, content in files.items() if text not in name}
    assert remaining != files
    return remaining


def has_only_disabled_role(fleet, region="one"):
    objects = map(yaml.safe_load, fleet.grants(region).values())
    return [(each["kind"], each.get("spec", {}).get("login")) for each in objects] == [
        ("DatabaseRole", False)
    ]


def test_removed_access_is_unchanged_until_it_is_forgotten(fleet):
    before = fleet.grants()
    assert {name.partition(".")[0] for name in before} == {
        *("AuthorizationPolicy", "NetworkPolicy", "Database", "DatabaseRole"),
        *("ExternalSecret", "Password", "Role", "RoleBinding"),
    }
    fleet.declare()
    fleet.commit()
    assert list(access(fleet)) == ["access-kept"]
    assert "reference-broken" not in str(fleet.report())

    fleet.commit()
    fleet.commit()
    assert fleet.grants() == before
    assert not access(fleet)

    fleet.commit("--forget-removed")
    assert has_only_disabled_role(fleet)
    assert USER in access(fleet)["access-revoked"]
    assert fleet.effects()["ExternalSecret.external-secrets.io novacron/redis.shop.app"][0] == "pruned"
    novacron_output(fleet, "synth", "--check")

    fleet.commit("--forget-removed")
    assert not list(fleet.root.glob("generated/*/*/core/app"))


def test_documented_patch_revokes_one_user_and_its_removal_restores_nothing(fleet):
    expected = without(fleet.grants(), "redis.shop.app")
    fleet.declare()
    with fleet.editing() as settings:
        settings["defaults"] |= yaml.safe_load(shown("guides/remove-objects", "$patch"))["defaults"]
    fleet.commit()
    report = access(fleet)
    assert report["access-revoked"].endswith(f": {USER}")
    assert USER not in report["access-kept"]
    novacron_output(fleet, "synth", "--check")

    findings = check(RegionApp(load_region("lab/one", root=fleet.root)), root=fleet.root)
    assert "patch-without-object" not in [finding.rule for finding in findings]

    fleet.revoke()
    fleet.commit()
    assert fleet.grants() == expected


def test_misspelled_revocation_is_an_error(fleet):
    fleet.declare()
    fleet.revoke(f"{USER}s")
    result = novacron(fleet, "synth")
    assert result.returncode == 1
    assert "patch-without-object" in result.stdout + result.stderr


def test_renamed_workload_has_the_policies_of_both_names(fleet):
    before = fleet.grants()
    fleet.declare(REDIS, POSTGRESQL, API, name="store")
    fleet.commit()
    assert without(fleet.grants(), "-from-store.") == before


def test_previous_service_account_stays_authorized_until_the_printed_name_is_revoked(fleet):
    def accounts():
        return sorted(re.findall(rb"/ns/shop/sa/(\w+)", b"".join(fleet.grants().values())))

    fleet.declare(REDIS, POSTGRESQL, API, account="store")
    fleet.commit()
    assert accounts() == [b"store", b"web"]
    novacron_output(fleet, "synth", "--check")

    fleet.revoke(access(fleet)["access-kept"].split()[-1])
    fleet.commit()
    assert accounts() == [b"store"]
    fleet.commit("--forget-removed")
    novacron_output(fleet, "synth", "--check")


def test_reverted_release_keeps_the_access_that_it_added(fleet):
    with fleet.editing() as settings:
        settings["defaults"]["consensus"] = {"rights": [{"name": "web", "namespace": "shop"}]}
    fleet.commit()
    fleet.declare(REDIS, POSTGRESQL, API, "consensus.allow_from")
    fleet.commit()
    added = fleet.grants()
    git(fleet.root, "revert", "--no-edit", "HEAD")
    fleet.commit()
    assert fleet.grants() == added
    assert "gains access" in access(fleet)["access-kept"]

    # No manifest differs, so only this warning shows that the access remains.
    assert "access-kept" in novacron_output(fleet, "diff", "HEAD~2", "--synth-check", "success")


def test_overridden_and_held_regions_keep_access_until_the_override_is_gone(fleet):
    with fleet.editing() as settings:
        settings["regions"].append({"name": "two"})
    good = fleet.commit()
    before = fleet.grants()
    fleet.declare()
    fleet.commit()

    fleet.override("app/shop", good)
    fleet.commit("--forget-removed")
    with fleet.editing() as settings:
        del settings["argocd"]["layers"]
    fleet.commit("--forget-removed")
    assert fleet.grants("one") == fleet.grants("two") == before

    fleet.commit("--forget-removed")
    assert has_only_disabled_role(fleet, "one")
    assert has_only_disabled_role(fleet, "two")


def test_forgetting_keeps_access_whose_removal_is_not_merged(fleet):
    before = fleet.grants()
    git(fleet.root, "checkout", "--quiet", "-b", "change")
    fleet.declare()
    fleet.commit()
    fleet.commit("--forget-removed")
    assert fleet.grants() == before


def test_older_branch_does_not_restore_forgotten_access(fleet):
    git(fleet.root, "branch", "older")
    fleet.declare()
    fleet.commit()
    fleet.commit("--forget-removed")
    git(fleet.root, "checkout", "--quiet", "older")
    git(fleet.root, "merge", "--quiet", "--no-ff", "--no-commit", "main")
    fleet.commit()
    fleet.commit()
    assert has_only_disabled_role(fleet)


def test_rollback_after_a_revocation_passes_with_a_warning_and_restores_nothing(fleet):
    fleet.declare()
    fleet.revoke(USER)
    fleet.commit()
    before = fleet.grants()

    fleet.override("app/shop", "HEAD^")
    assert f"core does not have: {USER};" in novacron_output(fleet, "synth")
    fleet.commit()
    assert fleet.grants() == before
    assert access(fleet)["access-missing"].endswith(f": {USER}")


def test_diff_says_that_an_override_of_core_delays_or_undoes_a_revocation(fleet):
    fleet.declare()
    kept = fleet.commit()
    fleet.revoke(USER)
    revoked = fleet.commit()
    fleet.override("core", kept)
    fleet.commit()
    for base in (kept, revoked):
        ((rule, message),) = access(fleet, base).items()
        assert rule == "access-kept"
        assert message.endswith(f"core is overridden or held: {USER}")


def test_upgrade_does_not_restore_access_that_was_removed_without_a_record(fleet):
    git(fleet.root, "rm", "--quiet", RECORD)
    fleet.write("generated/.minimum-novacron-version", "3.6.0\n")
    git(fleet.root, "commit", "--quiet", "--all", "--message=As 3.6.0 wrote it")
    fleet.declare()
    git(fleet.root, "rm", "--quiet", "-r", "generated/lab/one/core/app")
    git(fleet.root, "commit", "--quiet", "--all", "--message=As 3.6.0 removed it")
    fleet.commit()
    assert not fleet.grants()


def test_access_is_not_kept_without_the_controller_of_its_objects(fleet):
    fleet.declare()
    with fleet.editing() as settings:
        del settings["defaults"]["redis"], settings["defaults"]["postgresql"]
        settings["defaults"]["serviceMesh"]["enabled"] = False
    fleet.commit()
    assert {name.partition(".")[0] for name in fleet.grants()} == {"NetworkPolicy"}


@pytest.mark.parametrize("mode", ["hub", "per-cluster"])
def test_removed_chart_loses_its_access_and_can_declare_it_again(fleet, mode):
    with fleet.editing() as settings:
        settings["argocd"]["mode"] = mode
    fleet.commit()
    before, record = fleet.grants(), (fleet.root / RECORD).read_text()
    shutil.rmtree(fleet.root / "fleet/app")
    fleet.commit()
    report = fleet.report()
    assert "reference-broken" not in str(report)
    assert [USER in risk["consequence"] for risk in report["risks"] if "access-" in risk["rule"]] == [True]
    assert has_only_disabled_role(fleet)
    novacron_output(fleet, "synth", "--check")

    fleet.declare(REDIS, POSTGRESQL, API)
    fleet.commit()
    assert (fleet.root / RECORD).read_text() == record
    assert fleet.grants() == before


def test_removed_chart_keeps_its_access_while_a_region_runs_it(fleet):
    with fleet.editing() as settings:
        settings["regions"].append({"name": "two"})
    good, before = fleet.commit(), fleet.grants()

    app = fleet.root / "fleet/app/main.py"
    only_in_two = "    if region.name == 'one':\n        return app\n    web ="
    app.write_text(app.read_text().replace("    web =", only_in_two))
    fleet.commit()
    assert not list(fleet.root.glob("generated/lab/one/app/shop/*.yaml"))
    assert fleet.grants("one") == before

    shutil.rmtree(fleet.root / "fleet/app")
    fleet.override("app/shop", good)
    fleet.commit()
    assert fleet.grants("one") == fleet.grants("two") == before

    with fleet.editing() as settings:
        del settings["argocd"]["layers"]
    fleet.commit()
    assert has_only_disabled_role(fleet, "one")
    assert has_only_disabled_role(fleet, "two")
    novacron_output(fleet, "synth", "--check")
