"""A finding that a fleet patch causes names that patch."""

import re
import textwrap

import pytest

from charts_py.synth import patch_blame
from tests.in_process_cli import novacron_output
from tests.repository import Repository

FLEET = """\
environment: lab
version: 3.7.0
regions: [{name: a, api: {minReplicas: 4}}, {name: b}]
defaults:
  patches:
    Deployment.apps/novacron-api: {spec: {minReadySeconds: 7}}
PATCH
    Service/novacron-api: {metadata: {labels: {team: a}}}
"""
"""The patch of a test starts on line 7, between two harmless ones."""

WRONG_CONTAINER = """\
Deployment/novacron-api:
  spec:
    template:
      spec:
        containers:
          - {name: api, env: [{name: A, value: b}]}
          - name: novacron-api
            resources: {requests: {cpu: 1}}"""

TOO_LITTLE_MEMORY = """\
StatefulSet/novacron-consensus:
  spec: {template: {spec: {containers: [{name: consensus, resources: &small {
    requests: {memory: 64Mi}, limits: {memory: 64Mi}}}]}}}
DaemonSet/novacron-dwcp-network:
  spec: {template: {spec: {containers: [{name: dwcp-network, resources: *small}]}}}"""

APP = """\
import cdk8s
from charts_py import RegionApp
def build(region):
    app = RegionApp(region)
    chart = cdk8s.Chart(app, "shop", namespace="novacron")
    shop = cdk8s.ApiObject(chart, "s", api_version="v1", kind="ConfigMap", metadata={"name": "shop"})
    PATCH
    return app
"""


def synth(root, patch, code=1):
    (root / "fleet").mkdir(exist_ok=True)
    (root / "fleet/lab.yaml").write_text(FLEET.replace("PATCH", textwrap.indent(patch, "    ")))
    return novacron_output(Repository(root=root), "synth", code=code)


def error_locations(output):
    return re.findall(r"fleet/([\w/.]+:\d+)", output.partition("warning: ")[0])


def test_wrong_container_name_is_named_once_with_the_right_name(tmp_path):
    output = synth(tmp_path, WRONG_CONTAINER)
    assert error_locations(output) == ["lab.yaml:13"]
    assert "unless it names an existing one: api." in output
    assert "liveness-probe-missing" in output


@pytest.mark.slow
@pytest.mark.parametrize(
    ("patch", "line"),
    [
        pytest.param(
            "Deployment/novacron-api:\n  spec:\n    paused: false\n    replica: 3", 10, id="misspelled"
        ),
        pytest.param("ServiceAccount/novacron-operator: {$patch: delete}", 7, id="deleted"),
        pytest.param("ServiceAccount/novacron-operator: {metadata: {name: other}}", 7, id="renamed"),
        pytest.param("Deployment/novacron-api:\n  spec: {template: {spec: {containers: [3]}}}", 8, id="type"),
    ],
)
def test_mistake_in_a_patch_is_named_once(tmp_path, patch, line):
    assert error_locations(synth(tmp_path, patch)) == [f"lab.yaml:{line}"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fleet_patch", "app_patch", "location"),
    [
        ("{date: {a: b}}", "pass", "lab.yaml:7"),
        ("{data: {a: b}}", 'shop.add_json_patch(cdk8s.JsonPatch.add("/date", "x"))', "app/main.py:7"),
    ],
)
def test_patch_of_an_app_object_is_blamed_only_for_its_own_mistake(
    tmp_path, rebuild_in_process, fleet_patch, app_patch, location
):
    (tmp_path / "fleet/app").mkdir(parents=True)
    (tmp_path / "fleet/app/main.py").write_text(APP.replace("PATCH", app_patch))
    assert error_locations(synth(tmp_path, f"ConfigMap/shop: {fleet_patch}")) == [location]


@pytest.mark.slow
def test_summary_of_several_warnings_names_their_patch(tmp_path):
    output = synth(tmp_path, TOO_LITTLE_MEMORY, code=0)
    assert re.search(r"2 findings: .* Check the patch at fleet/lab.yaml:9\. ", output), output


@pytest.mark.slow
def test_run_without_findings_does_not_replay_its_patches(tmp_path, monkeypatch):
    monkeypatch.delattr(patch_blame, "_Replay")
    synth(tmp_path, "", code=0)
