"""The diff of a fleet reports the objects inside an add-on's chart."""

import os
import ssl

import pytest
import trustme

from tests.fakes.reviewed_change import manifest
from tests.fakes.source_repositories import chart
from tests.fakes.source_server import serve_sources
from tests.harness.toolchain import BINARIES
from tests.review.small_fleet import FLEET, WEST, SmallFleet, risks

pytestmark = pytest.mark.long(seconds=5)

SERVICE = """\
apiVersion: v1
kind: Service
metadata: {name: webhook}
spec: {type: {{ .Values.type }}, ports: [{port: 443}]}
---
apiVersion: v1
kind: Secret
metadata: {name: generated}
stringData: {password: {{ if .Values.random }}{{ randAlpha 20 }}{{ else }}fixed{{ end }}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: cluster}
data:
  {{- if and (eq .Capabilities.KubeVersion.Minor "34") (.Capabilities.APIVersions.Has "batch/v1/Job") }}
  chart: {{ .Chart.Version }}
  {{- end }}
"""
CRD = """\
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: orders.example.com}
spec: {group: example.com, names: {kind: Order, plural: orders}, scope: Namespaced}
"""


CONTROLLER = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: controller}
spec:
  replicas: {{ .Values.replicas | default 1 }}
  selector: {matchLabels: {app: controller}}
  template:
    metadata: {labels: {app: controller}}
    spec:
      serviceAccountName: controller
      containers:
        - name: main
          image: controller:1
          envFrom: [{secretRef: {name: {{ .Values.secret | default "a" }} }}]
{{- if not .Values.withoutAccount }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: controller}
{{- end }}
"""
EARLIER_ACCOUNT = """\
{{- if .Values.repeated }}
apiVersion: v1
kind: ServiceAccount
metadata: {name: controller, labels: {version: earlier}}
---
{{- end }}
"""


def add_on_chart(version, service_type, crd=""):
    return {
        **chart("cert-manager", version),
        "cert-manager/values.yaml": f"type: {service_type}",
        "cert-manager/templates/values.yaml": SERVICE,
        "cert-manager/templates/crd.yaml": crd,
        "cert-manager/templates/controller.yaml": EARLIER_ACCOUNT + CONTROLLER,
    }


@pytest.fixture
def fleet(tmp_path, monkeypatch):
    authority, tls = trustme.CA(), ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    authority.issue_cert("127.0.0.1").configure_cert(tls)
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
    monkeypatch.setenv("NOVACRON_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setenv("HELM_CONFIG_HOME", str(tmp_path / "helm"))
    monkeypatch.setenv("PATH", f"{BINARIES}{os.pathsep}{os.environ['PATH']}")
    with serve_sources(tmp_path / "server", tls) as server:
        server.add_chart(add_on_chart("1.21.1", "ClusterIP", CRD))
        server.add_chart(add_on_chart("1.21.2", "LoadBalancer"))
        server.add_chart(add_on_chart("1.21.3", "ClusterIP", '{{ fail "set an issuer" }}'))
        server.add_chart(add_on_chart("1.21.4", "ClusterIP"))
        (tmp_path / "fleet").mkdir()
        created = SmallFleet.create(tmp_path / "fleet")
        add_on = f"  addOns: {{certManager: {{version: 1.21.1, repository: '{server.url}/charts'}}}}\n"
        created.change(FLEET, "defaults:\n", f"defaults:\n{add_on}")
        created.set_objects()
        created.commit()
        yield created


def test_an_upgrade_shows_the_objects_of_the_chart_once_it_is_in_the_cache(fleet):
    fleet.change(FLEET, "version: 1.21.1", "version: 1.21.1, values: {cert-manager: {random: true}}")
    fleet.set_objects()
    fleet.commit()

    fleet.change(FLEET, "version: 1.21.1", "version: 1.21.2")
    fleet.set_objects()
    assert "cert-manager. To include them, run novacron diff --fetch" in fleet.report(code=0)["notes"][0]

    report = fleet.report("--fetch", code=1)
    inside = {each["object"]: each for each in report["verdicts"] if "Application" not in each["object"]}
    assert {name: each["effect"] for name, each in inside.items()} == {
        "Service cert-manager/webhook": "patched in place",
        "Secret cert-manager/generated": "patched in place",
        "ConfigMap cert-manager/cluster": "patched in place",
        "CustomResourceDefinition.apiextensions.k8s.io orders.example.com": "left in the cluster",
    }
    assert "danger service-exposed Service" in risks(report)
    assert "warning random-value-rotated Secret" in risks(report)
    service = inside["Service cert-manager/webhook"]
    assert service["clusters"] == ["lab/east", "lab/west"]
    assert "addOns.certManager.version" in service["causes"][0]
    assert fleet.report(code=1) == report


def test_a_new_region_repeats_only_the_charts_that_differ_from_the_other_regions(fleet):
    north = "  - {name: north}\n  - {name: south, addOns: {certManager: {version: 1.21.2}}}\n"
    fleet.change(FLEET, WEST, WEST + north)
    fleet.set_objects()
    report = fleet.report("--fetch", code=0)
    (service,) = (each for each in report["verdicts"] if each["object"] == "Service cert-manager/webhook")
    assert (service["effect"], service["clusters"]) == ("created", ["lab/south"])


def test_a_chart_that_fails_to_render_is_refused_and_its_repair_passes(fleet):
    fleet.change(FLEET, "version: 1.21.1", "version: 1.21.3")
    fleet.set_objects()
    report = fleet.report("--fetch", code=1)
    assert (risks(report), report["not_evaluated"]) == ({"danger object-refused"}, [])
    assert "set an issuer" in report["risks"][0]["consequence"]

    fleet.commit()
    fleet.change(FLEET, "version: 1.21.3", "version: 1.21.4")
    fleet.set_objects()
    assert risks(fleet.report("--fetch", code=0)) == {"warning not-evaluated"}


def test_a_chart_that_cannot_be_fetched_fails_unless_it_is_waived(fleet):
    fleet.change(FLEET, "version: 1.21.1", "version: 1.21.2")
    fleet.change(FLEET, "/charts'", "/unavailable'")
    fleet.set_objects()
    assert "for the object cert-manager" in fleet.report("--fetch", code=1)["not_evaluated"][0]["remedy"]

    waiver = "{rule: not-evaluated, object: cert-manager, reason: private, expires: '2999-01-01'}"
    fleet.change(FLEET, "defaults:\n", f"waivers: [{waiver}]\ndefaults:\n")
    report = fleet.report("--fetch", "--fail-on", "never", code=0)
    assert report["not_evaluated"] == []
    assert "omits the objects inside these charts: cert-manager" in report["notes"][0]


def test_a_new_value_that_the_chart_does_not_read_is_a_warning(fleet):
    fleet.change(FLEET, "version: 1.21.1", "version: 1.21.1, values: {cert-manager: {tpye: NodePort}}")
    fleet.set_objects()
    verdicts = fleet.report("--fetch", code=0)["verdicts"]
    assert verdicts
    for verdict in verdicts:
        (risk,) = verdict["risks"]
        assert (risk["rule"], risk["fix"]) == ("value-unused", "the nearest key is type")


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ("replicas: two", {"danger object-refused Deployment"}),
        ("withoutAccount: true", {"danger reference-broken ServiceAccount"}),
        ("secret: outside-the-chart", set()),
    ],
)
def test_a_value_that_breaks_an_object_of_the_chart_is_reported(fleet, value, expected):
    fleet.change(FLEET, "version: 1.21.1", f"version: 1.21.1, values: {{cert-manager: {{{value}}}}}")
    fleet.set_objects()
    assert set(risks(fleet.report("--fetch", "--fail-on", "never", code=0))) == expected


def test_a_custom_manifest_can_replace_an_object_of_the_chart(fleet):
    fleet.change(FLEET, "version: 1.21.1", "version: 1.21.1, values: {cert-manager: {withoutAccount: true}}")
    account = manifest("ServiceAccount", "controller", {}, "cert-manager")
    fleet.change(FLEET, "existing:\n", "existing:\n    Namespace cert-manager: Argo CD\n")
    fleet.set_objects(east=[account], west=[account])
    assert not risks(fleet.report("--fetch", code=0))


def test_a_second_definition_in_a_chart_is_a_danger_even_if_the_last_one_is_unchanged(fleet):
    fleet.change(FLEET, "version: 1.21.1", "version: 1.21.1, values: {cert-manager: {repeated: true}}")
    fleet.set_objects()
    assert "danger object-repeated ServiceAccount" in risks(fleet.report("--fetch", code=1))
    fleet.commit()

    fleet.change(FLEET, "repeated: true", "repeated: true, replicas: 2")
    fleet.set_objects()
    assert "danger object-repeated ServiceAccount" not in risks(fleet.report("--fetch", code=0))
