"""An edit of a chart gets the same risks in a fleet's app as under a hand-written Application."""

import re
from typing import NamedTuple

import pytest

from charts_py.renderers.conftest import cache_directory, tools
from charts_py.renderers.sandbox import Sandbox
from tests.argocd_repository.manifests import ManifestRepository, application
from tests.fakes.source_server import serve_sources
from tests.in_process_cli import novacron_output
from tests.review.small_fleet import FLEET, SmallFleet, all_risks

__all__ = ["cache_directory", "tools"]
pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("tools")]

DEFAULTS = """
{logLevel: info, note: "", service: hooks, port: 80, url: "", backend: other, security: {}, groups: [a],
 web: {memory: ""}, ingress: {enabled: false}, sso: {enabled: false, issuer: ""}}
"""
TEMPLATE = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: web:1.0
          ports: [{containerPort: 8080}]
          securityContext: {{ toJson .Values.security }}
          {{- if .Values.memory }}
          resources: {requests: {memory: {{ .Values.web.memory }} }}
          {{- end }}
          {{- if .Values.repeat }}
          tty: true
          env: []
          {{- end }}
          env:
            - {name: LOG_LEVEL, value: {{ .Values.logLevel }} }
            - {name: NOTE, value: {{ quote .Values.note }} }
            - {name: HOOKS, value: {{ quote .Values.url }} }
            {{- if and .Values.ingress.enabled .Values.sso.enabled }}
            - {name: ISSUER, value: {{ quote .Values.sso.issuer }} }
            {{- end }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ .Values.service }} }
spec: {selector: {app: web}, ports: [{port: {{ .Values.port }}, targetPort: 8080}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: web}
spec: {rules: [{backendRefs: [{name: {{ .Values.backend }}, port: 80}]}]}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {name: web}
spec:
  groups:
    {{- range .Values.groups }}
    - name: {{ . }}
    {{- end }}
"""
TEMPLATE_FILE = "charts/web/templates/objects.yaml"
CHART = {
    "charts/web/Chart.yaml": "{apiVersion: v2, name: web, version: 1.0.0}",
    "charts/web/values.yaml": DEFAULTS,
    TEMPLATE_FILE: TEMPLATE,
}
APP = """
import shutil
import cdk8s
from charts_py import RegionApp

def build(region):
    app = RegionApp(region)
    chart = cdk8s.Chart(app, "shop", namespace="shop")
    # An earlier test may have started Node.js before helm was on PATH.
    cdk8s.Helm(chart, "web", release_name="shop", helm_executable=shutil.which("helm"), **{!r})
    return app
"""


class Case(NamedTuple):
    before: dict
    edit: dict
    risk: str = ""
    """The severity, the rule and a word of the consequence. Empty if the edit is harmless."""
    template: str = TEMPLATE


URL = {"url": "http://hooks.shop.svc"}
ISSUER = "https://id.example.com"
PRIVILEGED = {"security": {"privileged": True}}
CONFLICT = {"privileged": True, "allowPrivilegeEscalation": False}
CASES = {
    "misspelled value": Case({}, {"logLevl": "debug"}, "warning value-unused logLevl"),
    "old misspelled value": Case({"logLevl": "debug"}, {"logLevel": "debug"}),
    "chart drops a value": Case(
        {"repeat": False}, {}, "warning value-unused repeat", TEMPLATE.replace(".Values.repeat", "false")
    ),
    "wrong condition": Case({}, {"web": {"memory": "2Gi"}, "note": "a"}, "warning value-unused web.memory"),
    "unrelated switch": Case({}, {"sso": {"enabled": True, "issuer": ISSUER}}, "warning value-unused sso."),
    "disabled feature": Case({}, {"sso": {"issuer": ISSUER}}),
    "repeated default": Case({}, {"logLevel": "info"}),
    "repeated key": Case({}, {"repeat": True}, "warning key-repeated env"),
    "old repeated key": Case({"repeat": True}, {"note": "a"}),
    "helm expression": Case({}, {"note": "{{ .Values.url }}"}, "warning template-not-rendered .Values.url"),
    "other braces": Case({}, {"note": "{{ .Labels.Values.a }} {{ .Values.A }}"}),
    "renamed service": Case(URL, {"service": "events"}, "danger reference-broken hooks.shop.svc"),
    "changed port": Case(URL, {"port": 81}, "danger reference-broken hooks.shop.svc:80"),
    "updated address": Case(URL, {"port": 81, "url": "http://hooks:81"}, "warning route-removed 80"),
    "route backend": Case({"backend": "hooks"}, {"service": "events"}, "danger reference-broken HTTPRoute"),
    "list key": Case({}, {"groups": ["a", "a"]}, "danger object-refused spec.groups"),
    "conflict": Case(PRIVILEGED, {"security": CONFLICT}, "danger object-refused allowPrivilegeEscalation"),
}
# Synth does not know the previous values, so it repeats old faults and cannot judge an edit.
IN_FLEET = {
    "old misspelled value": "warning value-unused logLevl",
    "old repeated key": "warning key-repeated env",
    "wrong condition": "",
    "unrelated switch": "",
}
REFUSED_BY_SYNTH = ("list key", "conflict")


def fleet_with_chart(root, **arguments):
    fleet = SmallFleet.create(root)
    fleet.write({**CHART, "schemas/gateway.networking.k8s.io/httproute_v1.json": "{}", "live.yaml": "{}"})
    synthesize(fleet, **arguments)
    fleet.commit()
    return fleet


def synthesize(fleet, **arguments):
    """Return the warnings about the release, in the form of `serious_risks`."""
    fleet.write({"fleet/app/main.py": APP.format({"chart": "charts/web", **arguments})})
    output = novacron_output(fleet, "synth", "--all-warnings")
    warnings = re.findall(r"(.*) \[(value-unused|key-repeated)\]", output)
    return {f"warning {rule}": message for message, rule in warnings}


def fleet_report(fleet, *options):
    return fleet.report("--synth-check", "success", "--fail-on", "never", *options, code=0)


def serious_risks(report):
    risks = [risk for risk in all_risks(report) if risk["severity"] != "notice"]
    return {f"{risk['severity']} {risk['rule']}": risk["consequence"] for risk in risks}


@pytest.mark.parametrize("name", CASES)
def test_edit_has_the_same_risks_in_a_fleet_and_in_a_directory(tmp_path_factory, name):
    case = CASES[name]
    after = case.before | case.edit
    fleet = fleet_with_chart(tmp_path_factory.mktemp("fleet"), values=case.before)
    fleet.write({TEMPLATE_FILE: case.template})
    if name in REFUSED_BY_SYNTH:
        fleet.write({"fleet/app/main.py": APP.format({"chart": "charts/web", "values": after})})
        output = novacron_output(fleet, "synth", "--json", code=1)
        assert "field-invalid" in output
        in_fleet = {"danger object-refused": output}
    else:
        in_fleet = synthesize(fleet, values=after) | serious_risks(fleet_report(fleet))

    old, new = (application("charts/web", helm={"valuesObject": values}) for values in (case.before, after))
    repository = ManifestRepository(tmp_path_factory.mktemp("directory"))
    edits = {"shop.yaml": new, TEMPLATE_FILE: case.template}
    in_directory = serious_risks(repository.diff({**CHART, "shop.yaml": old}, edits, "--directory", "."))

    if name not in IN_FLEET:
        assert in_fleet.keys() == in_directory.keys()
    for risks, expected in ((in_fleet, IN_FLEET.get(name, case.risk)), (in_directory, case.risk)):
        rating, _, word = expected.rpartition(" ")
        if rating:
            assert word in risks[rating]
            assert rating.startswith("danger") or len(risks) == 1
        else:
            assert not risks


def test_synth_renders_a_release_without_a_suspect_only_in_the_app(tmp_path, monkeypatch):
    fleet = fleet_with_chart(tmp_path)
    commands = []
    monkeypatch.setattr(Sandbox, "run", lambda self, command, *_: commands.append(command) or b"")

    assert not synthesize(fleet, values={"logLevel": "debug"})
    assert commands == []


def test_suspect_that_the_check_cannot_render_gets_a_warning_about_its_release(tmp_path):
    fleet = fleet_with_chart(tmp_path)
    fleet.write(
        {"charts/web/templates/guard.yaml": '{{ if not .Release.IsUpgrade }}{{ fail "no" }}{{ end }}'}
    )

    warnings = synthesize(fleet, values={"logLevl": "debug"}, helm_flags=["--is-upgrade"])

    assert "shop/web: its values were not checked" in warnings["warning value-unused"]


def test_values_file_of_a_release_is_checked(tmp_path):
    fleet = fleet_with_chart(tmp_path, helm_flags=["-f", "live.yaml"])
    fleet.write({"live.yaml": "logLevl: debug"})
    assert "live.yaml: the chart does not read logLevl" in novacron_output(fleet, "synth", "--check")


def test_release_that_the_check_cannot_render_gets_a_warning(tmp_path):
    fleet = fleet_with_chart(tmp_path, values={"logLevl": "debug"}, helm_flags=["--set", "logLevel=info"])
    output = " ".join(novacron_output(fleet, "synth", "--check", "--all-warnings").split())
    assert "shop/web: its values were not checked (the check does not support --set)" in output


def test_unread_value_is_reported_until_it_is_waived(tmp_path):
    fleet = fleet_with_chart(tmp_path)
    arguments = {"chart": str(tmp_path / "charts/web"), "values": {"logLevl": "debug"}}
    assert "the nearest key is logLevel" in synthesize(fleet, **arguments)["warning value-unused"]

    waiver = "{rule: value-unused, object: cdk8s.Helm shop/web, reason: planned, expires: '2999-01-01'}"
    fleet.change(FLEET, "defaults:\n", f"waivers: [{waiver}]\ndefaults:\n")
    assert not synthesize(fleet, **arguments)


def test_repeated_key_in_a_yaml_file_of_the_app_is_reported(tmp_path):
    fleet = fleet_with_chart(tmp_path)
    fleet.write({"fleet/app/web.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, name: b}}"})
    assert "repeats the key name" in serious_risks(fleet_report(fleet))["warning key-repeated"]


def test_remote_chart_of_a_release_is_checked_without_fetch(tmp_path_factory, monkeypatch):
    for name in ("HELM_CACHE_HOME", "HELM_CONFIG_HOME"):
        monkeypatch.setenv(name, str(tmp_path_factory.mktemp("helm")))
    with serve_sources(tmp_path_factory.mktemp("server")) as server:
        server.add_chart({path.removeprefix("charts/"): content for path, content in CHART.items()})
        remote = {"chart": "web", "repo": f"{server.url}/charts", "version": "1.0.0"}
        fleet = fleet_with_chart(tmp_path_factory.mktemp("fleet"), **remote)
        assert "logLevl" in str(synthesize(fleet, **remote, values={"logLevl": "debug"}))
        assert not fleet_report(fleet)["notes"]
