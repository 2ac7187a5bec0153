"""A Helm value that reaches no manifest appears in no file, report or error."""

import json
import subprocess
import sys

import pytest

from charts_py.renderers.conftest import cache_directory, tools
from tests.fakes.source_server import serve_sources
from tests.in_process_cli import novacron
from tests.repository import git
from tests.review.small_fleet import SmallFleet

__all__ = ["cache_directory", "tools"]
pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("tools")]

MARKER = "marmalade"
CHART = {
    "web/Chart.yaml": "{apiVersion: v2, name: web, version: 1.0.0}",
    "web/values.yaml": "{existingSecret: web, settings: {}, tokens: {}}",
    "web/templates/all.yaml": """
{{ if .Values.invalid }}{{ fail (printf "cannot use %q or %s" .Values.invalid .Values.invalid) }}{{ end }}
{apiVersion: v1, kind: ServiceAccount, metadata: {name: web}}
{{ if not .Values.existingSecret }}
---
{apiVersion: v1, kind: Secret, metadata: {name: web}, stringData: {{ toJson .Values.settings }} }
{{ end }}
""",
}
APP = """
import json, os, shutil
import cdk8s
from charts_py import RegionApp

def build(region):
    app = RegionApp(region)
    chart = cdk8s.Chart(app, "shop", namespace="shop")
    arguments = {"chart": "web", **json.loads(os.environ["RELEASE"])}
    cdk8s.Helm(chart, "web", helm_executable=shutil.which("helm"), **arguments)
    return app
"""
RECORD_OF_3_5_0 = """\
# Made by novacron from fleet/app/main.py. Do not edit: change it there, then run `novacron synth`. \
File: generated/lab/east/app/shop/shop+web.helm
{
  "construct": "shop/web",
  "chart": "web",
  "releaseName": "shop-web-c8ba814a",
  "namespace": "shop",
  "kubernetes": "1.34",
  "values": {
    "mysql": {
      "pass": "marmalade"
    }
  }
}
"""


@pytest.fixture
def fleet(tmp_path_factory, monkeypatch):
    for name in ("HELM_CACHE_HOME", "HELM_CONFIG_HOME"):
        monkeypatch.setenv(name, str(tmp_path_factory.mktemp("helm")))
    fleet = SmallFleet.create(tmp_path_factory.mktemp("fleet"))
    fleet.write({**CHART, "fleet/app/main.py": APP})
    return fleet


@pytest.fixture
def server(tmp_path_factory):
    with serve_sources(tmp_path_factory.mktemp("server")) as server:
        server.add_chart(CHART)
        yield server


def output_without_marker(fleet, *arguments, code=0):
    result = novacron(fleet, *arguments)
    output = result.stdout + result.stderr
    assert result.returncode == code, output
    assert MARKER not in output
    return output


def assert_no_marker_in_reports_or_files(fleet):
    for options in (["--full"], ["--json"], ["--markdown"], ["--html"]):
        output_without_marker(fleet, "diff", "HEAD", "--fail-on", "never", *options)
    for path in fleet.root.rglob("*"):
        assert MARKER not in path.name
        assert path.is_dir() or MARKER.encode() not in path.read_bytes(), path


def repository(server, path):
    return {"repo": server.url.replace("://", f"://robot:{MARKER}@") + path, "version": "1.0.0"}


@pytest.mark.parametrize("is_remote", [False, True])
def test_value_that_reaches_no_manifest_leaves_no_trace(fleet, server, monkeypatch, is_remote):
    values = {
        "settings": {"pass": MARKER, "dsn": f"app:{MARKER}@tcp(db)/app", MARKER: "admin"},
        "tokens": {MARKER: "admin"},
        "misspelled": {MARKER: [{"name": "KEY_BASE", "value": MARKER}]},
    }
    release = json.dumps({"values": values, **(repository(server, "/charts") if is_remote else {})})
    monkeypatch.setenv("RELEASE", release)
    output = output_without_marker(fleet, "synth", "--json")
    assert "does not read misspelled," in output
    assert "does not read tokens.*," in output
    assert_no_marker_in_reports_or_files(fleet)

    # A hash or an encoding of a value would change with the value.
    fleet.commit()
    monkeypatch.setenv("RELEASE", release.replace(MARKER, "another"))
    output_without_marker(fleet, "synth")
    assert not git(fleet.root, "status", "--porcelain")


def test_error_of_helm_shows_its_cause_without_values_or_passwords(fleet, server, monkeypatch):
    failures = [
        (repository(server, "/missing"), f"{server.url}/missing"),
        ({**repository(server, "/charts"), "version": "2.0.0"}, "not found"),
        ({"values": {"invalid": f'port 1\nrequirepass "{MARKER}"'}}, "cannot use"),
        ({"helm_flags": ["--set", f"a=b,invalid={MARKER}"]}, "cannot use"),
    ]
    for release, cause in failures:
        monkeypatch.setenv("RELEASE", json.dumps(release))
        assert cause in output_without_marker(fleet, "synth", code=2)
        assert cause in output_without_marker(fleet, "synth", "--json", code=2)


@pytest.mark.parametrize(("key", "code"), [("settings", 0), ("invalid", 2)])
def test_synth_leaves_no_value_in_the_temporary_directory(fleet, tmp_path_factory, monkeypatch, key, code):
    temporary = tmp_path_factory.mktemp("temporary")
    monkeypatch.setenv("TMPDIR", str(temporary))
    monkeypatch.setenv("RELEASE", json.dumps({"values": {key: {"pass": MARKER}}}))

    # A Node.js process that is already running would not see TMPDIR.
    command = [sys.executable, "-m", "charts_py"]
    result = subprocess.run(command, cwd=fleet.root, capture_output=True, text=True, check=False)

    assert result.returncode == code, result.stderr
    assert not list(temporary.glob("cdk8s-helm-*"))
    for path in temporary.rglob("*"):
        assert not path.is_file() or MARKER.encode() not in path.read_bytes(), path


def test_records_of_3_5_0_are_deleted_with_one_notice_and_never_shown(fleet, monkeypatch):
    monkeypatch.setenv("RELEASE", "{}")
    output_without_marker(fleet, "synth")
    for region in ("east", "west"):
        fleet.write(
            {f"generated/lab/{region}/app/shop/shop+web.helm": RECORD_OF_3_5_0.replace("east", region)}
        )
    fleet.commit()

    assert "shop+web.helm" in output_without_marker(fleet, "synth", "--check", code=1)
    assert output_without_marker(fleet, "synth").count("Git history may hold credentials") == 1
    assert "Git history" not in output_without_marker(fleet, "synth")
    assert_no_marker_in_reports_or_files(fleet)
    report = fleet.report("--synth-check", "success", code=0)
    assert report["verdicts"] == report["risks"] == report["not_evaluated"] == []
