"""`novacron release` pins and promotes the versions of add-ons and databases, and `explain` shows them."""

import json

import pytest

from charts_py.fleet.read import read_regions
from charts_py.resources.versions import DEFAULT_CHART_VERSIONS, POSTGRESQL_IMAGE, versions_in_use
from tests.in_process_cli import novacron, novacron_output
from tests.repository import Repository

ISTIO = ("addOns", "istio", "version")
HEAD = 'version: 3.7.0\nargocd: {mode: hub, repoURL: "https://git.example.com/fleet.git"}\n'
STAGING = """\
defaults:
  serviceMesh: {enabled: true}
  addOns: {istio: {version: 1.30.99}}
  postgresql: {image: "example.com/postgresql:18.99"}
regions: [{name: north}]
"""
PRODUCTION = """\
images: {registry: mirror.example.com, others: registry, flat: true}
defaults:
  serviceMesh: {enabled: true}
  addOns: {}   # all of them
regions:
  - name: east
    postgresql:
      replicas: 2
  - name: west
"""


def create(root, staging=STAGING, production=PRODUCTION, head=HEAD):
    (root / "fleet").mkdir()
    for name, text in (("staging", staging), ("production", production)):
        content = f"\ufeffenvironment: {name}\n{head}{text}".replace("\n", "\r\n")
        (root / f"fleet/{name}.yaml").write_bytes(content.encode())
    return Repository(root=root)


def running(fleet):
    return {region.name: versions_in_use(region) for region in read_regions(fleet.root / "fleet")}


def promote(fleet, *options):
    return json.loads(novacron_output(fleet, "release", "--from", "staging", "--json", *options))


def test_pin_writes_every_version_without_changing_any(tmp_path):
    fleet = create(tmp_path)
    before = running(fleet)
    novacron_output(fleet, "release", "--pin")

    text = (tmp_path / "fleet/production.yaml").read_text()
    assert running(fleet) == before
    assert all(text.count(version) == 1 for version in before["east"].values())
    assert "# all of them" in text
    assert "\n    istio:" in text
    assert "nothing to change" in novacron_output(fleet, "release", "--pin")


def test_pin_without_the_runtime_installs_no_add_on_in_another_region(tmp_path):
    text = "defaults: {addOns: {certManager: {}}}\n"
    text += "regions: [{name: a%s, addOns: {argoRollouts: {}}}, {name: b%s}]"
    fleet = create(tmp_path, text % (1, 1), text % (2, 2), head=HEAD + "runtime: false\n")
    before = running(fleet)
    assert "regions[0].addOns.argoRollouts.version" in novacron_output(fleet, "release", "--pin")
    assert running(fleet) == before


def test_pin_installs_no_add_on_that_only_another_region_needs(tmp_path):
    fleet = create(tmp_path)
    assert "regions[0].addOns.cloudNativePg.version" in novacron_output(fleet, "release", "--pin")
    assert ("addOns", "cloudNativePg", "version") not in running(fleet)["west"]


@pytest.mark.parametrize(("chart", "expected"), [("keda", "v2.21.0"), ("other", "2.20.2")])
def test_users_add_on_is_promoted_if_it_has_the_same_chart(tmp_path, chart, expected):
    text = "defaults: {addOns: {keda: {chart: %s, version: %s, repository: 'oci://example.com/charts'}}}\n"
    text += "regions: [{name: %s}]"
    fleet = create(tmp_path, text % (chart, "v2.21.0", "north"), text % ("keda", "2.20.2", "east"))
    assert bool(promote(fleet, "--add-ons")["left_behind"]) == (chart == "other")
    assert running(fleet)["east"]["addOns", "keda", "version"] == expected
    assert expected in novacron_output(fleet, "explain", "production.east.addOns.keda.version")


def test_plain_promotion_only_lists_the_versions(tmp_path):
    result = promote(create(tmp_path))
    assert not result["changes"]
    assert {each["path"]: each["reason"] for each in result["left_behind"]} == {
        "defaults.addOns.istio.version": "staging runs 1.30.99; pass --add-ons to promote it",
        "regions[0].postgresql.image": "staging runs 18.99; pass --databases to promote it",
    }


def test_options_promote_their_own_versions_and_keep_the_mirror(tmp_path):
    fleet = create(tmp_path)
    fleet.change("fleet/staging.yaml", "3.7.0", "3.7.1")
    assert len(promote(fleet, "--add-ons")["changes"]) == 1
    assert running(fleet)["west"][ISTIO] == "1.30.99"

    assert not promote(fleet, "--databases")["left_behind"]
    assert running(fleet)["east"][POSTGRESQL_IMAGE] == "mirror.example.com/cloudnative-pg-postgresql:18.99"
    assert POSTGRESQL_IMAGE not in running(fleet)["west"]


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ("18.99", "99.1", "for a major version"),
        ("postgresql:18", "postgis:18", "edit the image yourself"),
        ("north}", "north}, {name: south, postgresql: {image: 'postgresql:18.1'}}", "finish the rollout"),
    ],
)
def test_database_version_that_needs_a_decision_stays_behind(tmp_path, old, new, reason):
    result = promote(create(tmp_path, STAGING.replace(old, new)), "--databases")
    assert not result["changes"]
    assert reason in result["left_behind"][-1]["reason"]


def test_regional_override_stays_behind(tmp_path):
    production = PRODUCTION.replace("addOns: {}", "addOns: {istio: {version: 1.30.2}}")
    fleet = create(tmp_path, production=production + "    addOns: {istio: {version: 1.30.1}}\n")
    assert "remove this override" in str(promote(fleet, "--add-ons"))
    assert [running(fleet)[name][ISTIO] for name in ("east", "west")] == ["1.30.99", "1.30.1"]


def test_promotion_below_a_default_version_warns(tmp_path):
    fleet = create(tmp_path, STAGING.replace("1.30.99", "1.29.0"))
    assert "moves to an older version" in novacron(fleet, "release", "--from", "staging", "--add-ons").stderr


@pytest.mark.parametrize("arguments", ["--add-ons", "--pin 3.7.0", "--pin --from staging"])
def test_contradictory_options_are_refused(tmp_path, arguments):
    assert novacron(create(tmp_path), "release", *arguments.split()).returncode == 2


def test_explain_shows_the_default_version_of_an_add_on(tmp_path):
    output = novacron_output(create(tmp_path), "explain", "production.east.addOns.istio.version")
    assert output.split()[1:3] == [DEFAULT_CHART_VERSIONS["istio"], "default:"]
