"""The determinism check overlaps with the first build, but never disturbs it."""

import json
import os
import time

import pytest

from charts_py.synth.second_build import SecondBuild
from tests.fakes.team_fleet import TeamFleet
from tests.in_process_cli import novacron, novacron_output

APP = """\
import os, socket, sys, time
from pathlib import Path
import cdk8s
from charts_py import RegionApp
is_second = "second_build" in sys.argv[0]
def value(region):
    BODY
def build(region):
    app = RegionApp(region)
    metadata = {"name": "a", "namespace": "default", "annotations": {"value": str(value(region))}}
    cdk8s.ApiObject(cdk8s.Chart(app, "shop"), "a", api_version="v1", kind="ConfigMap", metadata=metadata)
    return app
"""


def fleet_with(tmp_path, *body):
    fleet = TeamFleet.create(tmp_path)
    fleet.write("fleet/app/main.py", APP.replace("BODY", "\n    ".join(body)))
    return fleet


@pytest.mark.slow
def test_second_build_starts_during_the_first_but_writes_files_only_after_it(tmp_path):
    """The first build of `two` waits until the second build of `one` is about to overwrite its file."""
    fleet = fleet_with(
        tmp_path,
        "if is_second and region.name == 'one':",
        "    with socket.socket(socket.AF_UNIX) as signal: signal.bind('started')",
        "Path('scratch').write_text(region.name)",
        "if region.name == 'two' and not is_second:",
        "    deadline = time.monotonic() + 120",
        "    while not os.path.exists('started'): time.sleep(0.02); assert time.monotonic() < deadline",
        "    time.sleep(0.3)  # A write that is not deferred happens now.",
        "return Path('scratch').read_text()",
    )
    novacron_output(fleet, "synth")
    manifest = fleet.read("generated/lab/two/app/shop/ConfigMap_default_a.yaml")
    assert manifest["metadata"]["annotations"] == {"value": "two"}


@pytest.mark.slow
def test_second_process_starts_early_only_after_an_edit_of_the_app(tmp_path, monkeypatch):
    fleet = fleet_with(tmp_path, "return 1")
    novacron_output(fleet, "synth")
    starts, start = [], SecondBuild.start
    monkeypatch.setattr(SecondBuild, "start", lambda self: (starts.append(self), start(self)))

    novacron_output(fleet, "synth")
    assert not starts

    # The output stays the same, so no region is requested.
    os.utime(fleet.root / "fleet/app/main.py", (0, time.time() + 10))
    assert "nothing changed" in novacron_output(fleet, "synth")
    assert len(starts) == 1


@pytest.mark.long(seconds=10)
def test_timestamp_is_found_even_if_the_second_build_has_caught_up(tmp_path):
    fleet = fleet_with(
        tmp_path,
        "if region.name == 'one': return ''",
        "if not is_second: time.sleep(6 - time.time() % 1)",
        "return int(time.time())",
    )
    findings = json.loads(novacron_output(fleet, "synth", "--json", code=1))["findings"]
    assert [(finding["rule"], finding["cluster"]) for finding in findings] == [
        ("app-not-deterministic", "lab/two")
    ]


@pytest.mark.long(seconds=10)
def test_timestamp_from_loading_the_app_is_found(tmp_path):
    """The second process is ready long before the first has loaded the app."""
    fleet = fleet_with(tmp_path, "return loaded")
    loading = "if not is_second: time.sleep(6 - time.time() % 1)\nloaded = int(time.time())\n"
    fleet.change("fleet/app/main.py", "def value(", f"{loading}def value(")
    findings = json.loads(novacron_output(fleet, "synth", "--json", code=1))["findings"]
    assert [finding["rule"] for finding in findings] == ["app-not-deterministic"] * 2


@pytest.mark.long(seconds=10)
@pytest.mark.parametrize(
    ("statement", "message"),
    [
        ("assert not is_second", "failed when run again: fleet/app/main.py:7:1: AssertionError"),
        ("is_second and os._exit(9)", "failed when run again: exit code 9"),
        ("time.sleep(600 * is_second); assert region.name == 'one'", "(region lab/two)"),
    ],
)
def test_failure_of_either_build_ends_the_run_and_writes_nothing(tmp_path, statement, message):
    fleet = fleet_with(tmp_path, statement)
    result = novacron(fleet, "synth")
    assert (result.returncode, fleet.generated_files()) == (2, {})
    assert message in result.stderr
