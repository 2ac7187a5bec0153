"""The tests run the versions that users install, except as the support matrix explains."""

import json
import re
from typing import NamedTuple

from charts_py import load_region
from charts_py.contract.accessors import text
from charts_py.contract.third_party import MIN_ARGOCD_VERSION, TESTED_ARGOCD_VERSION
from charts_py.contract.version_order import version_numbers
from charts_py.resources.prerequisites.add_ons import ADD_ONS
from tests.harness import crds
from tests.harness.toolchain import pinned_versions
from tests.platform.monitoring_stack import ALERTMANAGER_VERSION
from tests.repository import ROOT


class Program(NamedTuple):
    name: str
    version: str
    """The version in the chart, before NovaCron's values."""
    tool: str
    """Its name in `tools/build.py`."""


CHARTS = {
    "metrics-server 3.13.1": [Program("metrics-server", "0.8.1", "metrics-server")],
    "cert-manager v1.21.1": [Program("cert-manager", "1.21.1", "cert-manager")],
    "external-secrets 2.9.0": [Program("External Secrets Operator", "2.9.0", "external-secrets")],
    "kube-prometheus-stack 88.5.3": [
        Program("Prometheus Operator", "0.93.1", "prometheus-operator"),
        Program("Prometheus", "3.14.0", "prometheus-kubernetes"),
        Program("Alertmanager", "0.34.0", "alertmanager"),
        Program("kube-state-metrics", "2.20.0", "kube-state-metrics"),
    ],
    "base 1.30.8": [Program("Istio", "1.30.8", "pilot-discovery")],
    "external-dns 1.21.1": [Program("external-dns", "0.21.0", "external-dns")],
    "argo-rollouts 2.41.0": [Program("Argo Rollouts", "1.9.0", "rollouts-controller")],
    "velero 12.1.0": [Program("Velero", "1.18.1", "velero")],
    "vertical-pod-autoscaler 0.11.0": [Program("Vertical Pod Autoscaler", "1.7.1", "vpa-recommender")],
    "cloudnative-pg 0.29.0": [Program("CloudNativePG", "1.30.0", "cloudnative-pg")],
    "plugin-barman-cloud 0.7.0": [Program("Barman Cloud plugin", "0.13.0", "barman-cloud")],
    "opentelemetry-operator 0.122.0": [],
    "prometheus-adapter 5.3.0": [],
    "snapshot-controller 5.2.0": [],
    "redis-operator 0.26.1": [],
}
"""The programs of each add-on's first chart that the tests run, from its `Chart.yaml` and `values.yaml`."""


def release_of(module_version):
    if commit := re.fullmatch(r"v0\.0\.0-\d+-(\w+)", module_version):
        return commit[1]
    # The Go module of Prometheus 3.13.1 is v0.313.1.
    return re.sub(r"^0\.3(\d\d)\.", r"3.\1.", module_version.removeprefix("v"))


def documented_differences():
    page = (ROOT / "docs/reference/support-matrix.md").read_text()
    section = page.split("### Installed and tested versions")[1].split("\n#")[0]
    rows = re.findall(r"^\| (.+?) \| (\d\S+) \| `?(\w\S+?)`? \| \S.+ \|$", section, re.MULTILINE)
    return {name: (installed, tested) for name, installed, tested in rows}


def test_add_ons_install_the_tested_versions_or_the_support_matrix_explains_why_not():
    region = load_region("production/us-east-1", ROOT)
    pinned = pinned_versions() | {"alertmanager": ALERTMANAGER_VERSION}
    charts = {f"{chart.name} {chart.version}": chart for add_on in ADD_ONS for chart in add_on.charts[:1]}
    assert charts.keys() == CHARTS.keys(), "look up the programs of the new chart version"

    differences = {}
    for key, programs in CHARTS.items():
        for program in programs:
            tag = text(charts[key].values(region), "image", "tag").removeprefix("v")
            installed, tested = tag or program.version, release_of(pinned[program.tool])
            if installed != tested:
                differences[program.name] = (installed, tested)
    assert differences == documented_differences()


def test_supported_argo_cd_versions_are_the_tested_ones():
    pinned = pinned_versions()
    assert version_numbers(pinned["argocd-oldest"])[:2] == MIN_ARGOCD_VERSION
    assert version_numbers(pinned["argocd"])[:2] == TESTED_ARGOCD_VERSION

    modules = {module["path"]: module["version"] for module in json.loads(crds.MODULES.read_text())}
    assert modules["github.com/argoproj/argo-cd/v3"] == pinned["argocd"]
    assert f"`{pinned['argocd']}`" in (ROOT / "docs/guides/install-argocd.md").read_text()
