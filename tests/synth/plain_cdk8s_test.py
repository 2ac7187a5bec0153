"""An app without NovaCron's constructs behaves the same whether or not `charts_py` is imported."""

import json
import sys

import pytest

from charts_py.charts.nodejs import node_executable
from tests.repository import program_output, write_program

APP = """
import json
import cdk8s

def outcome(build):
    app = cdk8s.App()
    try:
        build(cdk8s.Chart(app, "chart", namespace="shop"))
        return app.synth_yaml()
    except Exception as error:
        return f"{type(error).__name__}: {error}"

def patched(*patches):
    return lambda chart: cdk8s.ApiObject(chart, "a", api_version="v1", kind="Thing").add_json_patch(*patches)

VALUES = {"none": None, "large": 2**63 - 1, "constructor": 1, "list": [None]}
CASES = {
    "values": patched(cdk8s.JsonPatch.add("/spec", VALUES)),
    "null": patched(cdk8s.JsonPatch.add(path="/spec", value=None)),
    "pointer": patched(cdk8s.JsonPatch.add("/__proto__", 1)),
    "failed patch": patched(cdk8s.JsonPatch.add("/a/b", 1)),
    "marker": patched(cdk8s.JsonPatch.add("/a", "\\0novacron:null")),
    "include": lambda chart: cdk8s.Include(chart, "a", url="thing.yaml"),
    "helm": lambda chart: cdk8s.Helm(chart, "a", chart="c", release_name="r", helm_executable="./helm"),
}
results = {name: outcome(build) for name, build in CASES.items()}
results["apply"] = cdk8s.JsonPatch.apply({}, cdk8s.JsonPatch.add("/spec", VALUES))
"""
LOAD = 'results["load"] = cdk8s.Yaml.load("thing.yaml")\n'
PRINT = "print(json.dumps(results))"
IMPORT = "from charts_py import *\n"
OTHER_APP = 'RegionApp(Region(environment="lab", name="lab-1", cluster="lab-1", version="3.7.0"))\n'


@pytest.mark.slow
def test_importing_charts_py_does_not_change_a_plain_app(tmp_path):
    (tmp_path / "thing.yaml").write_text(
        "{apiVersion: v1, kind: Thing, metadata: {name: a, finalizers: []},\n"
        " spec: {none: null, time: 22:30, day: 2030-01-31, large: 9223372036854775807}}"
    )
    write_program(tmp_path / "helm", 'echo "{apiVersion: v1, kind: Thing, arguments: $*, time: 22:30}"')

    def run(code):
        output = program_output(sys.executable, "-c", code, cwd=tmp_path, JSII_NODE=str(node_executable()))
        return [json.loads(line) for line in output.splitlines()]

    (plain,) = run(APP + LOAD + PRINT)
    assert "arguments: template r c\n" in plain["helm"]
    imported, beside_region_app = run(f"{IMPORT}{APP}{LOAD}{PRINT}\n{OTHER_APP}{APP}{PRINT}")
    assert imported == plain
    # `Yaml.load` has no scope from which NovaCron could tell its app.
    del plain["load"]
    assert beside_region_app == plain
