"""`novacron diff` reports what happens to a fleet's Applications, projects and removal records."""

import json

import pytest

from charts_py.contract import labels
from tests.fakes.reviewed_change import manifest, workload
from tests.in_process_cli import novacron, novacron_output
from tests.repository import git
from tests.review.small_fleet import FLEET, WEST, SmallFleet, risks

pytestmark = pytest.mark.slow

ROLLOUT = "argocd/rollouts/lab/app/shop/applications.jsonnet"
SETTINGS, PRICES = manifest("ConfigMap", "settings"), manifest("ConfigMap", "prices")
LEDGER = manifest("ConfigMap", "ledger", namespace="payments")
UNINSTALL = workload(
    "uninstall",
    "{restartPolicy: Never, containers: [{name: main, image: 'registry.example.com/wipe:1'}]}",
    kind="Job.batch",
    annotations={labels.HOOK: "PreDelete"},
)


@pytest.fixture(scope="module")
def committed(tmp_path_factory):
    root = tmp_path_factory.mktemp("fleet")
    fleet = SmallFleet.create(root, shop=[SETTINGS, PRICES, UNINSTALL], payments=[LEDGER])
    git(root, "tag", "start")
    return fleet


@pytest.fixture
def fleet(committed):
    git(committed.root, "reset", "-q", "--hard", "start")
    git(committed.root, "clean", "-qfd")
    return committed


def test_new_order_of_regions_patches_their_applications(fleet):
    fleet.change(FLEET, WEST, "")
    fleet.change(FLEET, "regions:\n", f"regions:\n{WEST}")
    fleet.set_objects()
    report = fleet.report(code=0)
    verdict = next(each for each in report["verdicts"] if each["object"].endswith("lab-west-app-shop"))
    assert [(change["old"], change["new"]) for change in verdict["changes"]] == [
        ("east west", "west east"),
        ("1", "0"),
    ]
    assert (verdict["detail"], verdict["argocd_clusters"]) == (verdict["words"], verdict["places"])
    assert report["other_files"] == []


def test_removed_region_runs_the_delete_hook_of_its_application(fleet):
    fleet.change(FLEET, WEST, "")
    git(fleet.root, "rm", "-rq", "generated/lab/west")
    fleet.set_objects()
    report = fleet.report(code=1)
    dangerous = [each["object"] for each in report["verdicts"] if each["risks"]]
    assert dangerous == ["Application.argoproj.io argocd/novacron-lab-west-app-shop"]
    assert risks(report) == {"danger delete-hook-runs Application"}


@pytest.mark.parametrize(
    ("values", "hook"),
    [
        ({"cleanUpCRDs": True}, "Job.batch velero/velero-cleanup-crds"),
        ({"extraObjects": [UNINSTALL]}, "Job.batch shop/uninstall"),
    ],
)
def test_delete_hook_of_an_add_on_blocks_a_rename_and_is_a_danger_after_a_takeover(fleet, values, hook):
    west = {"name": "west", "addOns": {"certManager": {}, "velero": {"values": {"velero": values}}}}
    fleet.change(FLEET, WEST, f"  - {json.dumps(west)}\n")
    fleet.set_objects(shop=[SETTINGS])
    fleet.commit()

    fleet.change(FLEET, '"name": "west"', '"name": "south", "cluster": "west"')
    refusal = novacron(fleet, "synth")
    assert refusal.returncode == 2
    assert f"{hook} in novacron-lab-west-velero" in refusal.stderr

    git(fleet.root, "checkout", "-q", ".")
    fleet.change(FLEET, '"velero": {"values"', '"velero": {"managed": false, "values"')
    fleet.set_objects()
    assert "danger delete-hook-runs Application" in risks(fleet.report(code=1))


def test_application_that_keeps_only_a_hook_is_emptied(fleet):
    fleet.set_objects(shop=[SETTINGS, UNINSTALL])
    assert fleet.report(code=0)["other_files"] == []
    fleet.set_objects(shop=[UNINSTALL])
    assert risks(fleet.report(code=1)) == {"danger application-emptied ConfigMap"}


def test_emptied_application_without_allow_empty_leaves_its_objects(fleet):
    """Argo CD's `autoSync` skips a sync that would prune everything. Only synth adds allowEmpty."""
    git(fleet.root, "rm", "-rq", "generated/lab/west/app/payments")
    (verdict,) = fleet.report(code=0)["verdicts"]
    assert (verdict["object"], verdict["effect"]) == ("ConfigMap payments/ledger", "left in the cluster")
    assert "without allowEmpty" in verdict["detail"]
    assert verdict["risks"] == []


def test_team_that_enters_the_namespace_of_another_team_gains_rights(fleet):
    fleet.set_objects(shop=[SETTINGS, PRICES, UNINSTALL, manifest("ConfigMap", "spy", namespace="payments")])
    report = fleet.report(code=1)
    assert risks(report) == {"danger more-rights AppProject"}
    assert not any("remain there" in verdict["detail"] for verdict in report["verdicts"])


def test_renamed_team_has_no_risk_until_its_records_are_dropped(fleet):
    fleet.set_objects(payments=[], billing=[LEDGER])
    assert not risks(fleet.report(code=0))
    fleet.commit()
    novacron_output(fleet, "synth", "--forget-removed")
    assert risks(fleet.report(code=0)) == {"warning record-dropped Application"}


def test_dropped_copy_of_a_moved_object_is_a_danger_only_while_the_object_is_in_git(fleet):
    fleet.set_objects(shop=[SETTINGS, UNINSTALL], payments=[LEDGER, PRICES])
    fleet.commit()
    for copy in fleet.root.glob("generated/**/moved/*/*.jsonnet"):
        copy.unlink()
    report = fleet.report(code=1)
    assert risks(report) == {"danger record-dropped ConfigMap"}
    assert [verdict["effect"] for verdict in report["verdicts"]] == ["unchanged"]
    git(fleet.root, "checkout", "-q", ".")
    fleet.set_objects(payments=[LEDGER])
    assert "danger record-dropped ConfigMap" not in risks(fleet.report(code=0))


def test_object_that_changes_while_it_moves_can_be_reverted(fleet):
    changed = manifest("ConfigMap", "prices", {"data": {"tea": "3"}})
    fleet.set_objects(shop=[SETTINGS, UNINSTALL], payments=[LEDGER, changed])
    assert "warning application-changed ConfigMap" in risks(fleet.report(code=1))
    fleet.set_objects(payments=[LEDGER, PRICES])
    assert risks(fleet.report(code=1)) == {"danger more-rights AppProject"}


def test_narrowed_project_drops_a_record(fleet):
    fleet.set_objects(shop=[SETTINGS, PRICES])
    fleet.commit()
    novacron_output(fleet, "synth", "--forget-removed")
    assert risks(fleet.report(code=0)) == {"warning record-dropped AppProject"}


@pytest.mark.parametrize(
    ("path", "old", "new"),
    [
        (ROLLOUT, "for region in regions", "for region in regions[:1]"),
        (ROLLOUT, "local regions = [", "local regions = [7, "),
        ("generated/lab/east/app/shop/extra.jsonnet", "", "{}"),
        ("generated/lab/east/app/shop/own/moved/other/ConfigMap_shop_a.jsonnet", "", "{}"),
    ],
)
def test_edited_jsonnet_is_not_evaluated(fleet, path, old, new):
    if old:
        fleet.change(path, old, new)
    else:
        fleet.write({path: new})
    assert [entry["file"] for entry in fleet.report(code=1)["not_evaluated"]] == [path]


def test_deleted_file_that_was_invalid_is_not_evaluated(fleet):
    path = "generated/lab/east/app/shop/own/ConfigMap_shop_prices.yaml"
    fleet.write({path: "<<<<<<< HEAD\n"})
    fleet.commit()
    fleet.write({path: ""})
    (entry,) = fleet.report(code=1)["not_evaluated"]
    assert (entry["file"], entry["application"]) == (path, "novacron-lab-east-app-shop")


def test_fleet_with_an_app_passes_only_after_a_successful_check(fleet):
    fleet.write({"fleet/app/main.py": "raise SystemExit('the diff must not run the app')\n"})
    assert fleet.report(code=1)["not_evaluated"][0]["file"] == "fleet/app/main.py"
    assert risks(fleet.report("--synth-check", "failure", code=1)) == {"danger manifests-outdated"}
    assert not fleet.report("--synth-check", "success", code=0)["not_evaluated"]


def test_app_is_evaluated_from_a_run_of_synth_until_the_next_edit(fleet):
    app = "from charts_py import RegionApp\n\ndef build(region):\n    return RegionApp(region)\n"
    fleet.write({"fleet/app/main.py": app})
    novacron_output(fleet, "synth")
    assert not fleet.report(code=0)["not_evaluated"]

    fleet.write({"fleet/app/main.py": f"{app}# edited\n"})
    assert fleet.report(code=1)["not_evaluated"][0]["file"] == "fleet/app/main.py"


@pytest.mark.slow
def test_app_that_ran_with_other_packages_than_the_locked_ones_names_the_lock(fleet):
    app = "from charts_py import RegionApp\n\ndef build(region):\n    return RegionApp(region)\n"
    fleet.write({"fleet/app/main.py": app, "constraints.txt": "cdk8s==2.0.0\n"})
    novacron_output(fleet, "synth")
    (entry,) = fleet.report(code=1)["not_evaluated"]
    assert "constraints.txt" in entry["reason"]


def test_fleet_edit_without_synth_fails_the_check(fleet):
    fleet.write({"fleet/manifests/lab/payments/objects.yaml": [LEDGER, manifest("ConfigMap", "new")]})
    assert risks(fleet.report(code=1)) == {"danger manifests-outdated"}


def test_synth_warns_about_a_kind_that_argo_cd_ignores(fleet):
    slice_ = manifest(
        "EndpointSlice.discovery.k8s.io", "db", "{addressType: IPv4, endpoints: []}", "payments"
    )
    warnings = fleet.set_objects(payments=[LEDGER, slice_])
    assert warnings.count("standard installation ignores the kind EndpointSlice") == 1
    assert risks(fleet.report(code=0)) == {"warning kind-ignored EndpointSlice"}
