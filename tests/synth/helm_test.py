"""`cdk8s.Helm` in a RegionApp, with the real Helm."""

import shutil
import subprocess
import sys
from dataclasses import replace
from unittest.mock import Mock

import cdk8s
import pytest
import yaml

from charts_py import Region, RegionApp, check, render, settings
from charts_py.validation.schemas import served_apis
from tests.repository import ROOT

pytestmark = pytest.mark.long(seconds=2)

REGION = Region(environment="lab", name="lab-1", cluster="lab-1", version="3.7.0", kubernetes="1.36")
HELM = shutil.which("helm") or str(ROOT / ".novacron/bin/helm")
APIS = (
    "policy/v1/PodDisruptionBudget",
    "monitoring.coreos.com/v1",
    "monitoring.coreos.com/v1/ServiceMonitor",
    "example.com/v1/Widget",
    "example.com/v2",
)
FILES = {
    "Chart.yaml": "{apiVersion: v2, name: demo, version: 1.0.0, kubeVersion: '>=1.33.0-0'}",
    "crds/widget.yaml": """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  names: {kind: Widget, plural: widgets}
  versions: [{name: v1, served: true}, {name: v2, served: false}]
""",
    "templates/facts.yaml": """
apiVersion: v1
kind: ConfigMap
metadata: {name: facts}
data:
  version: {{ .Capabilities.KubeVersion.Version }}
  apis: "{{ range .Values.apis }}{{ if $.Capabilities.APIVersions.Has . }}{{ . }} {{ end }}{{ end }}"
""",
    "templates/test.yaml": """
apiVersion: v1
kind: Pod
metadata: {name: test-{{ randAlphaNum 5 | lower }}, annotations: {helm.sh/hook: test}}
""",
}


@pytest.fixture
def release(tmp_path):
    """Return a function that adds the Helm chart to an app, and returns its objects by kind."""
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)

    def add(app, *flags, name="shop"):
        chart = cdk8s.Chart(app, name, namespace="shop")
        values = {"apis": list(APIS)}
        cdk8s.Helm(
            chart, "a", chart=str(tmp_path), helm_executable=HELM, values=values, helm_flags=list(flags)
        )
        return {manifest["kind"]: manifest for _, manifest in render(chart)}

    return add


def test_chart_is_rendered_for_the_region_with_crds_and_without_tests(release):
    objects = release(RegionApp(REGION))
    assert objects.keys() == {"ConfigMap", "CustomResourceDefinition"}
    assert objects["ConfigMap"]["data"] == {"version": "v1.36.0", "apis": "policy/v1/PodDisruptionBudget "}


def test_chart_sees_the_apis_of_add_ons_and_of_earlier_charts(release):
    app = RegionApp(replace(REGION, kubernetes="1.37", monitoring=settings.Monitoring(prometheus=True)))
    release(app, name="first")
    facts = release(app)["ConfigMap"]["data"]
    assert (facts["version"], facts["apis"].split()) == ("v1.37.0", list(APIS[:4]))


@pytest.mark.parametrize("no_crds", ["--skip-crds", "--include-crds=false"])
def test_flags_of_the_user_override_the_defaults(release, no_crds):
    flags = ("--kube-version", "1.34.2", "-a", "example.com/v2", no_crds, "--skip-tests=false")
    objects = release(RegionApp(REGION), *flags)
    assert objects.keys() == {"ConfigMap", "Pod"}
    assert objects["ConfigMap"]["data"] == {"version": "v1.34.2", "apis": f"{APIS[0]} example.com/v2 "}


@pytest.mark.parametrize(("plural", "is_duplicate"), [(None, False), ("widgets", False), ("others", True)])
def test_crd_that_the_region_already_has_is_skipped_unless_it_differs(release, plural, is_duplicate):
    own_copy = yaml.safe_load(FILES["crds/widget.yaml"])
    own_copy["spec"]["names"]["plural"] = plural
    app = RegionApp(replace(REGION, manifests=(own_copy,) if plural else ()))
    release(app, name="first")
    release(app, name="second")
    duplicates = {str(finding.object) for finding in check(app) if finding.rule == "duplicate-object"}
    assert ("CustomResourceDefinition.apiextensions.k8s.io widgets.example.com" in duplicates) == is_duplicate


def test_check_works_after_the_working_directory_of_nodejs_is_deleted(release, tmp_path):
    script = f"""
import os, cdk8s
from charts_py import Region, RegionApp, check
from charts_py.charts.manifests import Manifests
import jsii
app = RegionApp(Region(environment="lab", name="lab-1", cluster="lab-1", version="3.7.0"))
cdk8s.Helm(cdk8s.Chart(app, "shop"), "a", chart={str(tmp_path)!r}, helm_executable={HELM!r})
os.mkdir("deleted")
jsii.sinvoke(Manifests, "endRun", [os.path.abspath("deleted")])
os.rmdir("deleted")
check(app)
"""
    result = subprocess.run([sys.executable, "-c", script], cwd=tmp_path, capture_output=True, text=True)
    assert result.returncode == 0, result.stderr


def test_releases_of_one_app_share_the_list_of_served_apis(release, monkeypatch):
    listing = Mock(wraps=served_apis.served_apis)
    monkeypatch.setattr("charts_py.charts.helm.served_apis", listing)
    app = RegionApp(REGION)

    first, second = (release(app, "--skip-crds", name=name)["ConfigMap"]["data"] for name in ("shop", "blog"))

    assert first == second
    assert listing.call_count == 1
