"""`novacron release --from`: one environment gets the builds that another one runs."""

import pytest

from charts_py.cli import main
from charts_py.fleet.read import read_fleet

NEW, OLD = f"sha256:{'5e' * 32}", f"sha256:{'11' * 32}"
PINNED = f"images: {{registry: staging.example, api: {{digest: '{NEW}'}}}}\n"
ONE = "regions: [{name: a}]\n"


@pytest.fixture
def fleet(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "fleet").mkdir()

    def write(staging, production="images: {registry: production.example}\n" + ONE):
        for name, version, text in (("staging", "3.8.0", staging), ("production", "3.7.0", production)):
            (tmp_path / f"fleet/{name}.yaml").write_text(f"environment: {name}\nversion: {version}\n{text}")
        return tmp_path / "fleet"

    return write


def production(directory):
    return next(each.regions[0] for each in read_fleet(directory) if each.name == "production")


def test_version_and_digests_are_promoted_and_the_registry_stays(fleet, capsys):
    directory = fleet(PINNED + ONE)
    before = (directory / "staging.yaml").read_bytes()
    assert main(["release", "--from", "staging"]) == 0
    assert production(directory).image("api") == f"production.example/novacron/api:3.8.0@{NEW}"
    assert production(directory).image("operator") == "production.example/novacron/operator:3.8.0"
    assert (directory / "staging.yaml").read_bytes() == before
    assert "staging has no digest for consensus, dwcp-network, operator" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("staging", "image"),
    [
        (PINNED + "regions: [{name: a, version: 3.9.0}]\n", "api:3.9.0"),
        (f"regions: [{{name: a, images: {{api: {{digest: '{NEW}'}}}}}}]\n", f"api:3.8.0@{NEW}"),
        ("images: {api: {tag: hotfix}}\n" + ONE, "api:hotfix"),
        ("images: {api: {tag: '1.10'}}\n" + ONE, "api:1.10"),
        (f"images: {{version: 3.7.5, api: {{digest: '{OLD}'}}}}\n" + ONE, "api:3.8.0"),
    ],
)
def test_promotion_takes_what_the_regions_really_run(fleet, staging, image):
    directory = fleet(staging)
    assert main(["release", "--from", "staging", "--environment", "production"]) == 0
    assert production(directory).image("api") == f"production.example/novacron/{image}"


@pytest.mark.parametrize(
    ("staging", "argv", "message"),
    [
        (ONE, [], "pass VERSION, such as 4.0.0, or --from"),
        (ONE, ["--from", "stage"], "--from stage: unknown environment; available: production, staging"),
        (ONE, ["--from", "staging"], "images.api.digest: pins another build"),
        (PINNED + ONE, ["--from", "staging", "--environment", "staging"], "no other environment"),
        (PINNED + ONE, ["3.9.0", "--from", "staging"], "runs 3.8.0, not 3.9.0"),
        (PINNED + ONE, ["--from", "staging", "--digest", f"api={OLD}"], "pins api to another digest"),
        ("regions: [{name: a}, {name: b, version: 3.9.0}]\n", ["--from", "staging"], "regions a and b run"),
    ],
)
def test_unclear_promotion_is_refused_and_writes_nothing(fleet, capsys, staging, argv, message):
    directory = fleet(staging, f"images: {{api: {{digest: '{OLD}'}}}}\n{ONE}")
    before = (directory / "production.yaml").read_bytes()
    assert main(["release", *argv]) == 2
    assert message in capsys.readouterr().err
    assert (directory / "production.yaml").read_bytes() == before
