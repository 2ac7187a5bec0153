from pathlib import Path

import pytest

from charts_py.causes.findings import setting_for_field, with_causes
from charts_py.contract.finding import Finding
from charts_py.fleet.read import read_sources
from charts_py.validation.checks.waivers import parse_object_id


@pytest.mark.parametrize(
    ("item", "field", "expected"),
    [
        (
            "HorizontalPodAutoscaler.autoscaling novacron/novacron-api-hpa",
            "spec.minReplicas",
            "api.minReplicas",
        ),
        ("NovaCronRegion.novacron.io novacron/local", "spec.dwcp.acp.nodes", "dwcp.acp.nodes"),
        ("StatefulSet.apps novacron/novacron-consensus", "spec.template.spec", "consensus"),
        ("Gateway.networking.istio.io novacron/novacron-api", "spec.servers[0]", "serviceMesh"),
        ("Rollout.argoproj.io novacron/novacron-api", "spec.strategy", "api.strategy"),
        ("MutatingAdmissionPolicy.admissionregistration.k8s.io novacron-api-size", "spec", "api.strategy"),
        ("Service novacron/novacron-api-canary", "spec", "api.strategy"),
        ("Schedule.velero.io velero/novacron-hourly-backup", "spec", "backup"),
        ("Namespace novacron", "", ""),
    ],
)
def test_object_field_maps_to_the_setting_that_controls_it(item: str, field: str, expected: str) -> None:
    assert ".".join(map(str, setting_for_field(parse_object_id(item), field))) == expected


def test_finding_in_user_manifest_is_traced_to_its_file_and_line(tmp_path: Path) -> None:
    (tmp_path / "lab.yaml").write_text("environment: lab\nversion: 3.0.0\nregions: [{name: a}]\n")
    (tmp_path / "manifests/lab/a").mkdir(parents=True)
    text = "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {}, namespace: novacron}}\n"
    (tmp_path / "manifests/lab/all.yaml").write_text(f"{text.format('one')}---\n{text.format('two')}")
    (tmp_path / "manifests/lab/a/more.yaml").write_text(text.format("three"))
    fleet = read_sources(tmp_path)
    findings = [
        Finding("schema", "", cluster="lab/a", object=parse_object_id(item), field=field)
        for item, field in (
            ("ConfigMap novacron/one", "data.a"),
            ("ConfigMap novacron/two", ""),
            ("ConfigMap novacron/three", "data"),
            ("ConfigMap novacron/novacron-dwcp-config", "data"),
        )
    ]
    causes = [
        str(finding.cause).removeprefix(f"{tmp_path.as_posix()}/") for finding in with_causes(findings, fleet)
    ]
    assert causes == [
        "manifests/lab/all.yaml:1:1: data.a",
        "manifests/lab/all.yaml:5:1",
        "manifests/lab/a/more.yaml:1:1: data",
        "lab.yaml:3:11: regions[0].dwcp",
    ]


@pytest.mark.parametrize(
    ("pods", "expected"),
    [
        ("{tolerations: [{effect: NoSchedule}]}", "defaults.pods.tolerations"),
        ("{api: {tolerations: [{effect: NoSchedule}]}}", "defaults.pods.api.tolerations"),
        ("{tolerations: [{key: a}], api: {tolerations: [{effect: NoSchedule}]}}", "defaults.pods"),
        ("{nodeSelector: {pool: a}, store: {tolerations: [{effect: NoSchedule}]}}", "regions[0].api"),
    ],
)
def test_finding_in_a_pod_is_traced_to_the_setting_that_adds_the_field(
    tmp_path: Path, pods: str, expected: str
) -> None:
    (tmp_path / "lab.yaml").write_text(
        f"environment: lab\nversion: 3.0.0\ndefaults: {{pods: {pods}}}\nregions: [{{name: a}}]\n"
    )
    api = parse_object_id("Deployment.apps novacron/novacron-api")
    field = "spec.template.spec.tolerations[2].key"
    finding = Finding("field-invalid", "", cluster="lab/a", object=api, field=field)
    (traced,) = with_causes([finding], read_sources(tmp_path))
    assert str(traced.cause).endswith(f": {expected}")
