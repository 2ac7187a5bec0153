"""Compare the allowlists with Argo CD's CRDs, and the template functions with the real ones."""

import json
import re
import subprocess

import pytest

from charts_py.application_sets.allowlist import GENERATOR_FIELDS, SPEC_FIELDS
from charts_py.application_sets.go_functions import FUNCTIONS
from charts_py.argocd_repository.step3_applications.known_fields import KNOWN_FIELDS
from charts_py.renderers.allowlist import SOURCE_FIELDS
from charts_py.validation.schemas.bundled import SCHEMAS
from tests.fakes.source_repositories import chart, write
from tests.fakes.template_calls import PARAMETERS, STATEMENTS, accepted_calls, predict
from tools import build


def fields_in_crd(kind, path):
    root = json.loads((SCHEMAS / f"argoproj.io/{kind}_v1alpha1.json").read_text())
    schema = root
    for key in re.findall(r"\w+|\[\]", path):
        schema = schema["items"] if key == "[]" else schema["properties"][key]
        while "$ref" in schema:
            schema = root["definitions"][schema["$ref"].rpartition("/")[2]]
    return set(schema["properties"])


@pytest.mark.parametrize(
    ("kind", "prefix", "allowlist", "refused"),
    [
        ("application", "", KNOWN_FIELDS, set()),
        ("application", "spec.source", SOURCE_FIELDS, {"tagPrefix", "disableExtensionFilter"}),
        ("applicationset", "spec", SPEC_FIELDS, set()),
        (
            "applicationset",
            "spec.generators[]",
            GENERATOR_FIELDS,
            {"clusterDecisionResource", "oci", "scmProvider"},
        ),
    ],
)
def test_each_field_of_the_crd_is_handled_or_refused_on_purpose(kind, prefix, allowlist, refused):
    for path, names in allowlist.items():
        assert set(names.split()) == fields_in_crd(kind, f"{prefix}.{path}") - refused, path


@pytest.mark.parametrize("module", ["github.com/Masterminds/sprig/v3", "sigs.k8s.io/yaml"])
def test_helm_has_the_template_libraries_of_argo_cd(module):
    helm, argocd = ((build.MODULES / name / "go.mod").read_text() for name in ("helm", "argocd"))
    assert build.pinned_version(helm, module) == build.pinned_version(argocd, module)


def test_reference_lists_every_template_function():
    page = (build.CHECKOUT / "docs/reference/rendering.md").read_text()
    assert re.search(r"these functions:\s+```text([^`]*)", page)[1].split() == sorted(FUNCTIONS)


def test_each_template_function_gives_the_result_of_the_real_one(tools, tmp_path):
    """Helm lacks `normalize`, which the scenario `application-sets` compares with the controller."""
    predicted = {template: predict(template) for template in STATEMENTS}
    for name in sorted(FUNCTIONS.keys() - {"normalize"}):
        calls = accepted_calls(name)
        assert calls, name
        predicted.update(calls)

    files = {
        "app/values.yaml": json.dumps({"parameters": PARAMETERS}),
        "app/templates/_calls": '{{define "calls"}}' + "@@".join(predicted) + "{{end}}",
        "app/templates/values.yaml": 'output: {{include "calls" .Values.parameters | toJson}}',
    }
    write(tmp_path, {**chart("app"), **files})
    result = subprocess.run(
        ["helm", "template", tmp_path / "app"], capture_output=True, text=True, check=False
    )
    assert result.returncode == 0, result.stderr

    outputs = json.loads(result.stdout.partition("output: ")[2]).split("@@")
    real = dict(zip(predicted, outputs, strict=True))
    assert [(call, predicted[call], real[call]) for call in real if predicted[call] != real[call]] == []
