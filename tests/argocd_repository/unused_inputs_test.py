"""The diff warns about Helm values, patches and values files that have no effect."""

import pytest

from charts_py.review.unused_inputs import check
from tests.argocd_repository.manifests import application, application_set, deployment
from tests.fakes.reviewed_change import manifest

pytestmark = pytest.mark.usefixtures("tools")

RULES = ("patch-unmatched", "value-unused", "values-file-missing")
VALUES = "out/values/shop.yaml"


def chart(directory="out/shop", key="replicaCount"):
    name = directory.rpartition("/")[2]
    template = f"apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\ndata:\n"
    template += f"  value: {{{{ tpl (toString .Values.{key}) . | quote }}}}\n"
    return {
        f"{directory}/Chart.yaml": f"apiVersion: v2\nname: {name}\nversion: 1.0.0",
        f"{directory}/values.yaml": f"{key}: 1",
        f"{directory}/templates/main.yaml": template,
    }


def helm_application(name="shop", **helm):
    return {
        f"out/{name}.yaml": application(f"out/{name}", name=name, helm={"valueFiles": [f"/{VALUES}"], **helm})
    }


SHOP = {**chart(), **helm_application(), VALUES: "replicaCount: 2"}


def warnings(report):
    risks = [risk for risk in report["risks"] if risk["rule"] in RULES and risk["severity"] == "warning"]
    return [f"{risk['consequence']}; {risk['fix']}" for risk in risks]


@pytest.mark.parametrize(
    "edit", [{VALUES: "replicaCont: 3"}, helm_application(parameters=[{"name": "replicaCont", "value": "3"}])]
)
def test_misspelled_value_is_reported_with_the_nearest_key(repository, edit):
    (file,) = edit
    assert warnings(repository.diff(SHOP, edit)) == [
        f"{file}: the chart does not read replicaCont, so it has no effect; the nearest key is replicaCount"
    ]


@pytest.mark.parametrize(
    "values", ["\ufeffsize: &size 3\r\nreplicaCount: *size", "size: 3\nreplicaCount: '{{ .Values.size }}'"]
)
def test_value_that_another_value_uses_is_not_reported(repository, values):
    assert not warnings(repository.diff(SHOP, {VALUES: values}))


def test_shared_value_needs_only_one_chart_that_reads_it(repository):
    both = {**SHOP, **chart("out/blog", "title"), **helm_application("blog")}
    (warning,) = warnings(repository.diff(both, {VALUES: "title: a\nother: b"}))
    assert "does not read other" in warning


def test_shared_value_is_reported_although_its_readers_exceed_the_limit(repository, monkeypatch):
    monkeypatch.setattr(check, "MAX_CONFIRMATIONS", 3)
    copies = [application(name=name, cluster=name, helm={"valueFiles": [f"/{VALUES}"]}) for name in "abc"]
    assert len(warnings(repository.diff({**SHOP, "out/copies.yaml": copies}, {VALUES: "other: a"}))) == 1


def test_upgrade_reports_only_the_override_that_it_drops(repository):
    before = {**SHOP, VALUES: "replicaCount: 2\nnever: read"}
    (warning,) = warnings(repository.diff(before, chart(key="replicas")))
    assert "no longer reads replicaCount" in warning


def test_wrapper_chart_must_nest_the_values_of_its_subchart(repository):
    before = {**SHOP, **chart("out/shop/charts/cache", "size")}
    (warning,) = warnings(repository.diff(before, {"out/shop/values.yaml": "size: 2"}))
    assert warning.endswith("the nearest key is cache.size")


def test_chart_in_a_kustomization_is_checked(repository):
    file = "out/shop/kustomization.yaml"
    before = {
        **chart("out/shop/charts/web"),
        "out/shop.yaml": application(),
        file: "helmCharts: [{name: web}]",
    }
    options = {"data": {"kustomize.buildOptions": "--enable-helm"}}
    before["out/argocd-cm.yaml"] = manifest("ConfigMap", "argocd-cm", options, "argocd")
    (warning,) = warnings(repository.diff(before, {file: "helmCharts: [{name: web, valuesInline: {a: 1}}]"}))
    assert "does not read a," in warning


def test_limit_is_reported_and_a_waiver_names_the_file(repository, monkeypatch):
    monkeypatch.setattr(check, "MAX_CONFIRMATIONS", 1)
    waiver = {
        "rule": "value-unused",
        "object": VALUES,
        "reason": "A script reads it.",
        "expires": "2999-01-01",
    }
    report = repository.diff({**SHOP, ".novacron-review.yaml": {"waivers": [waiver]}}, {VALUES: "a: 1\nb: 2"})
    assert [risk["severity"] for risk in report["risks"]] == ["notice"]
    assert any("with 1 candidate left" in note for note in report["notes"])


@pytest.mark.parametrize(("other_files", "count"), [([], 1), ([f"/{VALUES}"], 0)])
def test_generated_application_may_lack_some_values_files_but_not_all(repository, other_files, count):
    helm = {"ignoreMissingValueFiles": True, "valueFiles": [*other_files, "{{name}}.yaml"]}
    generated = application_set(
        {"list": {"elements": [{"name": "new"}]}}, application(name="{{name}}", cluster="us", helm=helm)
    )
    assert len(warnings(repository.diff(SHOP, {"out/set.yaml": generated}))) == count


def kustomization(*targets):
    patch = "- {op: replace, path: /spec/replicas, value: 2}"
    patches = [{"target": {"kind": "Deployment", "name": name}, "patch": patch} for name in targets]
    return {
        "out/shop/kustomization.yaml": {"resources": ["web.yaml"], "namePrefix": "a-", "patches": patches}
    }


OVERLAY = {"out/shop.yaml": application(), "out/shop/web.yaml": deployment()}


def test_only_a_new_patch_without_a_match_is_reported(repository):
    (warning,) = warnings(
        repository.diff(OVERLAY | kustomization("old"), kustomization("old", "w.b", "a-web"))
    )
    assert "name a-web matches no object" in warning


def test_patch_whose_target_is_renamed_is_reported(repository):
    report = repository.diff(OVERLAY | kustomization("web"), {"out/shop/web.yaml": deployment(name="site")})
    assert "name web no longer matches any object" in warnings(report)[0]


def test_unavailable_dependency_does_not_hide_a_missing_values_file(repository):
    dependency = "\ndependencies: [{name: cache, version: 1.0.0, repository: 'https://charts.example.com'}]"
    before = {**SHOP, "out/shop/Chart.yaml": SHOP["out/shop/Chart.yaml"] + dependency}
    report = repository.diff(before, helm_application(valueFiles=["prod.yaml"]))
    assert "the values file out/shop/prod.yaml does not exist" in report["risks"][0]["consequence"]
