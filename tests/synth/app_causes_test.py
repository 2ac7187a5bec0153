"""The app of the settings guide: its values and its lines in errors, `explain` and the diff."""

import json
import re

import pytest

from tests.fakes.team_fleet import TeamFleet
from tests.in_process_cli import novacron, novacron_output
from tests.repository import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("rebuild_in_process")]

GUIDE = (ROOT / "docs/guides/app-settings.md").read_text()
SETTINGS, APP, ERROR, EXPLAIN = re.findall(r"```\w+\n(.*?)```", GUIDE, flags=re.DOTALL)
FLEET = "fleet/production.yaml"
MAIN = "fleet/app/main.py"
TEAM = """\
import cdk8s_plus_35 as kplus
def add(chart):
    workload = kplus.Deployment(
        chart,
        "NAME",
        replicas=2,
    )
    workload.add_container(image="registry.example.com/server:1")
"""


@pytest.fixture
def fleet(tmp_path, monkeypatch):
    # Python reuses the bytecode of a module that is edited within a second and keeps its size.
    monkeypatch.setattr("sys.dont_write_bytecode", True)
    fleet = TeamFleet.create(tmp_path)
    (tmp_path / "fleet/lab.yaml").unlink()
    fleet.write(FLEET, SETTINGS)
    fleet.write(MAIN, APP)
    return fleet


def causes(fleet):
    """Commit, and return the causes of each verdict."""
    fleet.commit()
    verdicts = json.loads(novacron_output(fleet, "diff", "HEAD^", "--json"))["verdicts"]
    verdicts.sort(key=lambda verdict: (verdict["object"], verdict["clusters"]))
    return [verdict["causes"] for verdict in verdicts]


def test_misspelled_value_is_an_error_at_its_line(fleet):
    fleet.change(FLEET, "replicas: 6", "replica: 6")
    result = novacron(fleet, "synth")
    assert (result.returncode, fleet.generated_files()) == (2, {})
    assert ERROR in result.stderr


def test_explain_names_the_line_of_each_value(fleet):
    rows = json.loads(novacron_output(fleet, *EXPLAIN.split()[1:], "--json"))
    assert [(row["value"], row["origin"]["line"]) for row in rows] == [(6, 12), ("info", 7)]


def test_diff_names_the_values_that_apply_to_each_region(fleet):
    fleet.change(MAIN, "shop.replicas", "shop.replicas * 10")
    fleet.commit()
    fleet.change(FLEET, "replicas: 3", "replicas: 4")
    fleet.change(FLEET, "info", "debug")
    fleet.change(MAIN, "import cdk8s\n", "import cdk8s  # 40 pods, debug\n")

    replicas = f"{FLEET}:6:17: defaults.values.shop.replicas"
    level = f"{FLEET}:7:18: defaults.values.shop.log_level"
    assert causes(fleet) == [[level, replicas], [level]]


def test_diff_tells_equal_edits_of_two_teams_apart(fleet):
    for name in ("billing", "cart"):
        fleet.write(f"fleet/app/{name}.py", TEAM.replace("NAME", name))
        fleet.change(MAIN, "    return app", f"    import {name}; {name}.add(chart)\n    return app")
    fleet.commit()

    for name in ("billing", "cart"):
        fleet.change(f"fleet/app/{name}.py", "replicas=2", "replicas=3")
    assert causes(fleet) == [
        ["fleet/app/billing.py:6:1: spec.replicas"],
        ["fleet/app/cart.py:6:1: spec.replicas"],
    ]

    fleet.change("fleet/app/cart.py", "replicas=3", "replicas=3 * 3")
    assert causes(fleet) == [["fleet/app/cart.py:6:1"]]

    fleet.change("fleet/app/cart.py", "3 * 3", "3 * 4")
    fleet.change("fleet/app/cart.py", "server:1", "server:2")
    assert [cause.split(":")[1] for cause in causes(fleet)[0]] == ["8", "6"]

    fleet.change(MAIN, "    import cart; cart.add(chart)\n", "")
    assert causes(fleet) == [[f"{MAIN}:30:1: (removed)"]]
