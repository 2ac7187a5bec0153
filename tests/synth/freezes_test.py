"""`argocd.freezes`: its validation, and the Applications that it changes."""

import json

import pytest
import yaml

from charts_py.contract import labels
from charts_py.contract.argocd import records
from charts_py.contract.argocd.objects import is_skipped
from charts_py.resources.argocd.rollout import from_jsonnet, release_reference
from tests.fakes.team_fleet import TeamFleet, config_map, fleet_file
from tests.in_process_cli import novacron, novacron_output
from tests.review.small_fleet import risks

WEEKEND = {"name": "weekend", "start": "Fri 16:00", "end": "Mon 08:00", "timeZone": "Europe/Berlin"}
HOLIDAY = {**WEEKEND, "name": "holiday", "start": "2030-12-20 18:00", "end": "2031-01-06 08:00"}
IN_ROOT, IN_PARENT = "argocd/applicationsets/add-ons/lab/one.yaml", "argocd/rollouts/lab/add-ons/one.yaml"
RECORD = "argocd/rollouts/lab/add-ons/_record.yaml"


def configure(fleet, cert_manager=None, **argocd):
    data = yaml.safe_load(fleet_file(regions=["one"], addOns={"certManager": cert_manager or {}}))
    data["argocd"] |= argocd
    fleet.write("fleet/lab.yaml", yaml.safe_dump(data))


@pytest.fixture
def fleet(tmp_path):
    fleet = TeamFleet.create(tmp_path / "fleet")
    fleet.set_directory("", config_map("default"))
    return fleet


@pytest.mark.parametrize(
    ("argocd", "message"),
    [
        ({"freezes": [{**WEEKEND, "start": "Friday"}]}, "as in `2030-12-20 18:00` or `Fri 16:00`"),
        ({"freezes": [{**WEEKEND, "end": HOLIDAY["end"]}]}, "must both have a date"),
        ({"freezes": [{**WEEKEND, "end": WEEKEND["start"]}]}, "must end after it starts"),
        ({"freezes": [{**HOLIDAY, "end": "2030-01-06 08:00"}]}, "must end after it starts"),
        ({"freezes": [{**HOLIDAY, "end": "2031-02-30 08:00"}]}, "not a valid calendar date"),
        ({"freezes": [{**WEEKEND, "timeZone": "Europe/Berlim"}]}, "unknown time zone"),
        ({"freezes": [{"name": "a", "start": "Fri 16:00", "end": "Mon 08:00"}]}, "timeZone"),
        ({"freezes": [WEEKEND, WEEKEND]}, "another freeze has this name"),
        ({"freezes": [WEEKEND], "mode": "per-cluster"}, "use mode: hub with admissionPolicies"),
        ({"freezes": [WEEKEND], "admissionPolicies": False}, "use mode: hub with admissionPolicies"),
    ],
)
def test_freeze_that_could_not_work_is_refused(fleet, argocd, message):
    configure(fleet, **argocd)
    result = novacron(fleet, "synth")
    assert result.returncode != 0
    assert message in " ".join((result.stdout + result.stderr).split())


@pytest.mark.slow
def test_freeze_pins_a_single_region_and_hands_its_add_ons_to_their_own_parent(fleet):
    configure(fleet)
    fleet.commit()
    configure(fleet, freezes=[WEEKEND, HOLIDAY])
    fleet.commit()
    novacron_output(fleet, "synth", "--check")
    report = json.loads(novacron_output(fleet, "diff", "HEAD^", "--json"))
    assert risks(report) == set()

    (core,) = from_jsonnet((fleet.root / "argocd/rollouts/lab/core/applications.jsonnet").read_text())
    for application in (core, fleet.read(IN_PARENT)):
        assert application["metadata"]["annotations"][labels.FREEZES] == (
            "weekend,Fri 16:00,Mon 08:00,Europe/Berlin;"
            "holiday,2030-12-20 18:00,2031-01-06 08:00,Europe/Berlin"
        )
    assert fleet.read(RECORD)["kind"] == records.KIND
    assert core["spec"]["source"]["name"] == release_reference("lab")
    assert is_skipped(fleet.read(IN_ROOT))

    configure(fleet)
    fleet.commit()
    assert not (fleet.root / RECORD).exists()
    assert labels.FREEZES not in fleet.read(IN_PARENT)["metadata"]["annotations"]
    assert is_skipped(fleet.read(IN_ROOT))

    fleet.commit("--forget-removed")
    novacron_output(fleet, "synth", "--check")
    assert (fleet.root / IN_PARENT).exists()
    assert not (fleet.root / IN_ROOT).exists()


@pytest.mark.slow
def test_project_allows_the_former_repository_of_a_frozen_add_on_until_the_cleanup(fleet):
    def commit(repository, *options):
        configure(fleet, {"repository": repository}, freezes=[HOLIDAY])
        fleet.commit(*options)
        (file,) = fleet.root.glob("argocd/applicationsets/add-ons/AppProject*_novacron-add-ons.yaml")
        return {old, new} & set(yaml.safe_load(file.read_text())["spec"]["sourceRepos"])

    old, new = "https://old.example/charts", "https://new.example/charts"
    assert commit(old) == {old}
    assert commit(new) == {old, new}
    fleet.write("README.md", "A later commit keeps the record.")
    assert commit(new) == {old, new}
    assert commit(new, "--forget-removed") == {new}
