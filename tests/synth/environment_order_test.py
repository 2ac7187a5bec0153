"""`argocd.after` and `argocd.approval`, from the fleet files to the rollouts."""

import json
import posixpath

import pytest
import yaml

from charts_py.contract import labels
from charts_py.contract.argocd import gate_file, records, releases
from charts_py.resources.argocd.rollout import from_jsonnet
from tests.fakes.ordered_fleet import OrderedFleet
from tests.fakes.team_fleet import config_map
from tests.in_process_cli import novacron, novacron_output
from tests.repository import changed_paths

pytestmark = pytest.mark.slow

RECIPE = "guides/environment-order.md#order-environments-without-a-shared-hub"
GATES = (labels.AFTER_RELEASE, labels.AFTER_LOST, labels.APPROVAL)


@pytest.fixture
def fleet(tmp_path):
    fleet = OrderedFleet.create(tmp_path / "fleet")
    fleet.release("shop", "1")
    return fleet


def applications(fleet, environment, team="shop"):
    program = fleet.root / f"argocd/rollouts/{environment}/app/{team}/applications.jsonnet"
    return {each["metadata"]["labels"][labels.REGION]: each for each in from_jsonnet(program.read_text())}


def gates(fleet, environment="production", team="shop"):
    """Return what each region waits for, apart from earlier regions."""
    return {
        region: {key: value for key, value in each["metadata"]["annotations"].items() if key in GATES}
        for region, each in applications(fleet, environment, team).items()
    }


def test_first_wave_waits_for_the_direct_predecessor_and_a_chain_shares_one_shard(fleet):
    fleet.set_environment("dev", ["sandbox"])
    fleet.set_environment("staging", ["test"], after="dev")
    fleet.release("shop", "1", "dev")
    fleet.commit()

    assert gates(fleet, "dev") == {"sandbox": {}}
    assert gates(fleet, "staging") == {"test": {labels.AFTER_RELEASE: "release of dev"}}
    assert gates(fleet) == {"east": {labels.AFTER_RELEASE: "release of staging"}, "west": {}}
    everywhere = [applications(fleet, name).values() for name in ("dev", "staging", "production")]
    assert (
        len({each["metadata"]["labels"][labels.ORDER_SHARD] for group in everywhere for each in group}) == 1
    )


def test_release_program_lists_exactly_the_manifests_of_its_layer(fleet):
    fleet.release("search", "1")
    fleet.commit()
    directory = "argocd/rollouts/production/app/shop"
    listed = releases.from_jsonnet((fleet.root / directory / releases.FILE).read_text())

    manifests = fleet.root.glob("generated/production/*/app/shop/**/*.yaml")
    expected = sorted(file.relative_to(fleet.root).as_posix() for file in manifests)
    assert [posixpath.normpath(f"{directory}/{path}") for path in listed] == expected != []


def test_changed_object_changes_no_rollout_and_the_diff_evaluates_a_new_one(fleet):
    fleet.commit()
    before = fleet.generated_files()
    fleet.release("shop", "2")
    fleet.commit()
    assert {path.split("/")[0] for path in changed_paths(before, fleet.generated_files())} == {"generated"}

    fleet.release("shop", "2", extra=[config_map("default", "added")])
    fleet.commit()
    assert "NOT EVALUATED" not in novacron_output(fleet, "diff", "HEAD^")


def test_diff_blames_the_setting_of_the_other_environment(fleet):
    fleet.set_environment("production", ["east", "west"])
    fleet.commit()
    fleet.set_environment("production", ["east", "west"], after="staging")
    overrides = {"app/shop": {"overrides": {"test": fleet.commit()}}}
    assert "manual edit" not in novacron_output(fleet, "diff", "HEAD^")

    fleet.set_environment("staging", ["test"], layers=overrides)
    fleet.commit()
    assert "manual edit" not in novacron_output(fleet, "diff", "HEAD^")


def test_layer_waits_only_while_staging_has_it_or_both_remove_it(fleet):
    fleet.release("billing", "1", "production")
    fleet.release("wiki", "1")
    fleet.commit()
    assert gates(fleet, team="billing")["east"] == {}

    fleet.remove("shop", "staging")
    fleet.remove("wiki", "staging", "production")
    fleet.commit()
    assert gates(fleet)["east"] == {}
    assert gates(fleet, team="wiki")["east"] == {labels.AFTER_RELEASE: "release of staging"}


@pytest.mark.parametrize(
    ("lost", "expected"),
    [(["b"], {labels.AFTER_RELEASE: "release of staging", labels.AFTER_LOST: "b"}), (["a", "b"], {})],
)
def test_lost_regions_are_not_awaited_and_do_not_take_the_first_wave(fleet, lost, expected):
    fleet.set_environment("staging", ["a", "b"], lostRegions=lost)
    fleet.set_environment("production", ["east", "west"], after="staging", lostRegions=["east"])
    fleet.commit()
    assert gates(fleet) == {"east": {}, "west": expected}


def test_override_in_staging_holds_every_wave_and_one_in_production_passes(fleet):
    overrides = {"app/shop": {"overrides": {"test": fleet.commit()}}}
    fleet.set_environment("staging", ["test"], layers=overrides)
    commit = fleet.commit()
    held = {labels.AFTER_RELEASE: releases.OVERRIDDEN}
    assert gates(fleet) == {"east": held, "west": held}

    overrides = {"app/shop": {"overrides": {"east": commit}}}
    fleet.set_environment("production", ["east", "west"], after="staging", approval=True, layers=overrides)
    fleet.commit()
    east = applications(fleet, "production")["east"]
    assert (gates(fleet)["east"], east["metadata"]["annotations"][labels.APPROVED]) == ({}, "none")


@pytest.mark.parametrize(
    ("settings", "shop", "search"),
    [
        ({"approval": True}, releases.EVERY_RELEASE, releases.EVERY_RELEASE),
        ({"approval": True, "layers": {"app/shop": {"approval": False}}}, None, releases.EVERY_RELEASE),
        ({"layers": {"app/shop": {"approval": True}}}, releases.EVERY_RELEASE, None),
        ({"kubernetes": "1.35"}, releases.FIRST_RELEASE, releases.FIRST_RELEASE),
    ],
)
def test_approval_applies_to_an_environment_or_a_layer(fleet, settings, shop, search):
    fleet.release("search", "1")
    fleet.set_environment("production", ["east"], after="staging", **settings)
    fleet.commit()
    assert [gates(fleet, team=team)["east"].get(labels.APPROVAL) for team in ("shop", "search")] == [
        shop,
        search,
    ]


def record(fleet, environment):
    """Return the wave of the shop's record, whether its CRD may be missing, and what it proves."""
    (manifest,) = from_jsonnet(
        (fleet.root / f"argocd/rollouts/{environment}/app/shop/{records.FILE}").read_text()
    )
    annotations = manifest["metadata"]["annotations"]
    proof = [annotations.get(key) for key in (labels.WAVES, labels.SOAK, labels.REFRESH)]
    proof.append(manifest["spec"]["source"].get("name"))
    return annotations[labels.SYNC_WAVE], labels.SYNC_OPTIONS in annotations, list(filter(None, proof))


@pytest.mark.parametrize(
    ("settings", "wave", "proof"),
    [
        ({"soak": "1m"}, "2", ["a b", "60s", "normal"]),
        ({"lostRegions": ["a"]}, "1", ["b"]),
        ({"regionByRegion": False}, "1", ["a,b"]),
        ({"regionByRegion": False, "lostRegions": ["a"]}, "0", ["b"]),
    ],
)
def test_record_follows_the_regions_of_staging_and_stops_production_without_its_crd(
    fleet, settings, wave, proof
):
    fleet.set_environment("staging", ["a", "b"], **settings)
    fleet.commit()
    assert record(fleet, "staging") == (wave, True, [*proof, "release of staging"])
    assert record(fleet, "production") == ("0", False, [])
    project = fleet.read("argocd/applicationsets/app/AppProject.argoproj.io_argocd_novacron-app-rollout.yaml")
    assert records.KIND in [each["kind"] for each in project["spec"]["namespaceResourceWhitelist"]]


def test_record_beside_an_override_proves_nothing_and_lets_only_the_override_pass_without_its_crd(fleet):
    commit = fleet.commit()
    fleet.set_environment("staging", ["test"], layers={"app/shop": {"overrides": {"test": commit}}})
    overrides = {"app/shop": {"overrides": {"west": commit}}}
    fleet.set_environment("production", ["east", "west"], after="staging", layers=overrides)
    fleet.commit()
    assert record(fleet, "staging") == record(fleet, "production") == ("-1", True, [])


def test_first_gate_stops_an_application_that_follows_the_branch_until_its_rollout_replaces_it(fleet):
    def excluded():
        return applications(fleet, "production")["east"]["spec"]["source"]["directory"].get("exclude")

    def gate_files():
        return [file.parent.relative_to(fleet.root).as_posix() for file in fleet.root.rglob(gate_file.NAME)]

    fleet.set_environment("production", ["east"])
    fleet.commit()
    fleet.set_environment("production", ["east"], after="staging")
    gated = fleet.commit()
    novacron_output(fleet, "synth", "--check")
    assert (gate_files(), excluded()) == (["generated/production/east/app/shop"], gate_file.NAME)

    fleet.commit("--forget-removed")
    assert (gate_files(), excluded()) == ([], None)
    assert "NOT EVALUATED" not in novacron_output(fleet, "diff", "HEAD^")

    fleet.set_environment("production", ["east"], layers={"app/shop": {"overrides": {"east": gated}}})
    fleet.commit()
    assert excluded() == gate_file.NAME


def test_without_mutating_policies_every_region_names_staging_and_one_binding_reads_all_records(fleet):
    fleet.set_environment("production", ["east", "west"], after="staging", kubernetes="1.35")
    fleet.commit()
    regions = applications(fleet, "production").values()
    assert [each["metadata"]["annotations"][labels.AFTER_KNOWN] for each in regions] == ["staging"] * 2
    *_, binding = yaml.safe_load_all((fleet.root / "argocd/install/region-order.yaml").read_text())
    assert binding["spec"]["paramRef"]["selector"] == {}


def test_fleet_without_the_keys_has_no_releases(fleet):
    fleet.set_environment("production", ["east", "west"])
    fleet.commit()
    assert not (fleet.root / "argocd/rollouts/staging/app/shop/applications.jsonnet").exists()
    assert not list(fleet.root.glob("argocd/**/*.libsonnet"))
    assert not list(fleet.root.rglob(records.FILE))
    assert (
        "release" not in (fleet.root / "argocd/rollouts/production/app/shop/applications.jsonnet").read_text()
    )


@pytest.mark.parametrize(
    ("staging", "production", "messages"),
    [
        ({}, {"after": "stage"}, ["unknown environment; the other environments are: staging", RECIPE]),
        ({}, {"after": "production"}, ["cycle (production after production)"]),
        (
            {"after": "production"},
            {"after": "staging"},
            ["cycle (production after staging after production)"],
        ),
        ({"mode": "per-cluster"}, {"after": "staging"}, ["its argocd.mode is per-cluster", RECIPE]),
        ({}, {"after": "staging", "mode": "per-cluster"}, ["argocd.mode is per-cluster", RECIPE]),
        ({"context": "a"}, {"after": "staging", "context": "b"}, ["its argocd.context is a", RECIPE]),
        ({}, {"after": "staging", "revision": "production"}, ["its argocd.revision is main", RECIPE]),
        ({}, {"after": "staging", "admissionPolicies": False}, ["remove after, or enable admissionPolicies"]),
        ({}, {"approval": True, "mode": "per-cluster"}, ["argocd.approval", "only a hub"]),
        ({}, {"layers": {"app/shop": {"approval": True}}, "admissionPolicies": False}, ["remove approval"]),
        ({"applications": "shared"}, {"after": "staging"}, ["`applications` differs from staging"]),
    ],
)
def test_order_that_no_hub_can_enforce_is_refused(fleet, staging, production, messages):
    fleet.set_environment("staging", ["test"], **staging)
    fleet.set_environment("production", ["east"], **production)
    result = novacron(fleet, "synth")
    output = " ".join(f"{result.stdout}{result.stderr}".split())
    assert result.returncode == 2
    assert [message for message in ("fleet/production.yaml", *messages) if message not in output] == []


@pytest.mark.parametrize("options", [(), ("--check",)])
def test_hand_written_manifest_that_would_pass_the_order_is_refused(fleet, options):
    fleet.commit()
    directory = "generated/production/west/app/shop"
    fleet.write(f"{directory}/notes.md", "Argo CD ignores this file.")
    novacron_output(fleet, "synth", *options)

    fleet.write(f"{directory}/extra.json", json.dumps(config_map("default", "extra")))
    result = novacron(fleet, "synth", *options)
    assert result.returncode == 2
    assert f"{directory}/extra.json: was not generated by NovaCron" in result.stderr
