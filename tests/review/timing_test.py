"""`novacron diff` says when each environment gets a change."""

import json
from datetime import UTC, datetime, timedelta

import pytest
import yaml

from tests.fakes.team_fleet import TeamFleet, config_map, deployment, fleet_file
from tests.in_process_cli import novacron_output

pytestmark = pytest.mark.slow

AFTER_STAGING = "production waits until staging runs this commit healthily"


def freeze(name, start_days):
    start, end = (datetime.now(UTC) + timedelta(days=start_days + days) for days in (0, 2))
    return {
        "name": name,
        "start": f"{start:%Y-%m-%d %H:%M}",
        "end": f"{end:%Y-%m-%d %H:%M}",
        "timeZone": "UTC",
    }


PAST, CURRENT, FUTURE = freeze("past", -9), freeze("current", -1), freeze("future", 9)
FROZEN = f"production is frozen by current until {CURRENT['end']} (UTC)."


def configure(fleet, environment, add_on="1", **argocd):
    add_ons = {"certManager": {"values": {"cert-manager": {"release": add_on}}}}
    settings = {"environment": environment, "regions": [environment], "applications": "separate"}
    data = yaml.safe_load(fleet_file(**settings, addOns=add_ons))
    data["argocd"] |= argocd
    fleet.write(f"fleet/{environment}.yaml", yaml.safe_dump(data))


def release(fleet, value, *teams, environment="_all"):
    for team in teams:
        manifest = yaml.safe_dump(config_map("default", team, value))
        fleet.write(f"fleet/manifests/{environment}/{team}/objects.yaml", manifest)
    return fleet.commit()


def create(directory, **production):
    fleet = TeamFleet.create(directory)
    (directory / "fleet/lab.yaml").unlink()
    configure(fleet, "staging")
    configure(fleet, "production", **production)
    release(fleet, "1", "shop", "search")
    return fleet


def report(fleet):
    return json.loads(novacron_output(fleet, "diff", "HEAD^", "--json"))


@pytest.mark.parametrize(
    ("production", "expected"),
    [
        (
            {"freezes": [PAST]},
            ["production and staging change together, because none of them has argocd.after."],
        ),
        ({"after": "staging"}, ["staging changes first.", f"{AFTER_STAGING}."]),
        (
            {"after": "staging", "approval": True, "freezes": [CURRENT]},
            ["staging changes first.", f"{AFTER_STAGING}, and then for an approval.", FROZEN],
        ),
        (
            {"layers": {"app/shop": {"approval": True}}, "freezes": [FUTURE]},
            [
                "production (app/search) and staging change together, because none of them has argocd.after.",
                "production (app/shop) waits for an approval.",
                f"production is not frozen now, but waits during future ({FUTURE['start']} to "
                f"{FUTURE['end']}, UTC).",
            ],
        ),
        (
            {"mode": "per-cluster", "revision": "stable"},
            ["production changes when stable has this commit.", "staging changes when main has this commit."],
        ),
    ],
)
def test_diff_says_what_each_environment_waits_for(tmp_path, production, expected):
    fleet = create(tmp_path, **production)
    release(fleet, "2", "shop", "search")
    assert report(fleet)["when"] == expected


def test_every_format_has_the_statement_and_add_ons_wait_only_for_the_freeze(tmp_path):
    production = {"after": "staging", "freezes": [CURRENT]}
    fleet = create(tmp_path, **production)
    configure(fleet, "production", add_on="2", **production)
    release(fleet, "2", "shop")

    timings = [(each["layers"], each["after"], bool(each["freeze"])) for each in report(fleet)["timings"]]
    assert timings == [
        (["add-ons"], None, True),
        (["app/shop"], "staging", True),
        (["app/shop"], None, False),
    ]
    assert f"when: {FROZEN}\n" in novacron_output(fleet, "diff", "HEAD^")
    assert "**When:** staging changes first. " in novacron_output(fleet, "diff", "HEAD^", "--markdown")


def test_change_of_one_environment_that_waits_for_nothing_has_no_statement(tmp_path):
    fleet = create(tmp_path, after="staging", freezes=[CURRENT])
    release(fleet, "1", "tools", environment="staging")
    assert report(fleet)["when"] == []


def test_override_passes_the_order_the_approval_and_the_freeze(tmp_path):
    production = {"after": "staging", "approval": True, "freezes": [CURRENT]}
    fleet = create(tmp_path, **production)
    good = release(fleet, "2", "shop")
    release(fleet, "3", "shop")
    configure(fleet, "production", **production, layers={"app/shop": {"overrides": {"production": good}}})
    fleet.commit()
    assert report(fleet)["when"] == ["production gets its override without waiting."]


def test_override_in_staging_holds_a_change_of_production(tmp_path):
    fleet = create(tmp_path, after="staging")
    good = release(fleet, "2", "shop")
    configure(fleet, "staging", layers={"app/shop": {"overrides": {"staging": good}}})
    fleet.commit()
    release(fleet, "3", "shop", "search")

    result = report(fleet)
    assert result["when"] == [
        "staging changes first.",
        "production (app/search) waits until staging runs this commit healthily.",
        "production (app/shop) waits until staging has no override and runs this commit healthily.",
    ]
    assert [each["layers"] for each in result["timings"] if each["held"]] == [["app/shop"]]


@pytest.mark.parametrize(
    ("production", "changed", "is_noted"),
    [
        ({"after": "staging"}, ["staging", "production"], False),
        ({"after": "staging"}, ["production"], True),
        ({"approval": True}, ["staging", "production"], True),
    ],
)
def test_new_image_needs_no_promotion_if_production_waits_until_staging_runs_it(
    tmp_path, production, changed, is_noted
):
    fleet = create(tmp_path, **production)
    for tag, environments in (("1.0", ["staging", "production"]), ("1.1", changed)):
        for environment in environments:
            manifest = yaml.safe_dump(deployment("default", tag=tag))
            fleet.write(f"fleet/manifests/{environment}/shop/web.yaml", manifest)
        fleet.commit()
    rules = {risk["rule"] for verdict in report(fleet)["verdicts"] for risk in verdict["risks"]}
    assert ("image-not-promoted" in rules) == is_noted


@pytest.mark.parametrize(("remaining", "is_lifted"), [([CURRENT], False), ([PAST, FUTURE], True)])
def test_lifting_a_current_freeze_needs_acceptance(tmp_path, remaining, is_lifted):
    fleet = create(tmp_path, freezes=[PAST, CURRENT, FUTURE])
    configure(fleet, "production", freezes=remaining)
    fleet.commit()
    risks = [(risk["severity"], risk["rule"]) for risk in report(fleet)["risks"]]
    assert risks == ([("danger", "gate-removed")] if is_lifted else [])


@pytest.mark.parametrize(
    ("gate", "statement"),
    [
        ({"after": "staging"}, f"{AFTER_STAGING}."),
        ({"approval": True}, "production waits for an approval."),
        ({"freezes": [CURRENT]}, FROZEN),
    ],
    # FROZEN contains a time, and every pytest worker must collect the same IDs.
    ids=["after", "approval", "freezes"],
)
def test_first_gate_of_a_single_region_holds_its_own_commit(tmp_path, gate, statement):
    fleet = create(tmp_path)
    configure(fleet, "production", **gate)
    release(fleet, "2", "shop")

    result = report(fleet)
    assert (result["when"], result["risks"]) == (["staging changes first.", statement], [])


def test_shorter_soak_of_a_single_staging_region_is_a_warning(tmp_path):
    fleet = create(tmp_path, after="staging")
    for soak in ("30m", "1m"):
        configure(fleet, "staging", soak=soak)
        fleet.commit()
    assert [risk["rule"] for risk in report(fleet)["risks"]] == ["rollout-weakened"]
