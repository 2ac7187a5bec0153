"""The diff and the validation see inside kustomizations and charts. These tests run the real tools."""

import json

import pytest

from charts_py.renderers.repository import Repository
from tests.argocd_repository.manifests import (
    CREATED,
    LEFT,
    PATCHED,
    PRUNED,
    SHOP,
    VOLUME,
    application,
    dangers,
    deployment,
    effects,
    volume,
)

pytestmark = pytest.mark.usefixtures("tools")

WEB = "Deployment.apps shop/web"
KUSTOMIZATION = "out/shop/kustomization.yaml"
RESOURCES = {"namespace": "shop", "resources": ["web.yaml", "data.yaml"]}
KUSTOMIZED = {**SHOP, KUSTOMIZATION: RESOURCES, "apps/shop.yaml": application()}
CHART = {
    "out/chart/Chart.yaml": "apiVersion: v2\nname: shop\nversion: 1.0.0\n",
    "out/chart/values.yaml": "# Defaults\nreplicas: 2\nstorage: true\n",
    "out/chart/templates/web.yaml": json.dumps(deployment("N")).replace('"N"', "{{ .Values.replicas }} "),
    "out/chart/templates/data.yaml": "{{ if .Values.storage }}\n" + json.dumps(volume()) + "\n{{ end }}\n",
}


def chart_of_applications(*names):
    child = application("out/{{ . }}", name="{{ . }}", finalizer=True)
    return {
        "out/apps/Chart.yaml": "apiVersion: v2\nname: apps\nversion: 1.0.0\n",
        "out/apps/values.yaml": {"names": list(names)},
        "out/apps/templates/all.yaml": "{{ range .Values.names }}\n---\n"
        + json.dumps(child)
        + "\n{{ end }}\n",
    }


def causes(report):
    return [cause for verdict in report["verdicts"] for cause in verdict["causes"]]


@pytest.mark.parametrize(("without", "cluster"), [("", "eu"), ("apps/shop.yaml", "out")])
def test_resource_that_leaves_a_kustomization_is_pruned(repository, without, cluster):
    before = {path: content for path, content in KUSTOMIZED.items() if path != without}
    report = repository.diff(before, {KUSTOMIZATION: {**RESOURCES, "resources": ["web.yaml"]}})
    assert effects(report) == {(VOLUME, PRUNED, cluster)}
    assert (causes(report), report["other_files"]) == ([f"{KUSTOMIZATION}:4"], [])


def test_patch_is_the_cause_of_its_danger_and_of_nothing_else(repository):
    def patch(replicas):
        return {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": "web"},
            "spec": {"replicas": replicas},
        }

    before = {
        **KUSTOMIZED,
        KUSTOMIZATION: {**RESOURCES, "patches": [{"path": "p.yaml"}]},
        "out/shop/p.yaml": patch(3),
    }
    report = repository.diff(
        before, {"out/shop/p.yaml": patch(0), "out/shop/data.yaml": volume("Prune=false")}
    )
    assert dangers(report) == {"scaled-to-zero"}
    assert report["verdicts"][0]["causes"] == ["out/shop/p.yaml:6"]


def test_change_that_an_overlay_overrides_has_no_effect(repository):
    before = {**KUSTOMIZED, KUSTOMIZATION: {**RESOURCES, "replicas": [{"name": "web", "count": 5}]}}
    report = repository.diff(before, {"out/shop/web.yaml": deployment(0)})
    assert (report["verdicts"], repository.diff_exit_code()) == ([], 0)


def test_new_kustomization_of_the_same_files_changes_nothing(repository):
    report = repository.diff(SHOP, {KUSTOMIZATION: {"resources": ["web.yaml", "data.yaml"]}})
    assert (report["verdicts"], report["not_evaluated"]) == ([], [])


def test_removed_application_leaves_no_top_level_kustomization_behind(repository):
    assert effects(repository.diff(KUSTOMIZED, {"apps/shop.yaml": None})) == {
        (VOLUME, LEFT, "eu"),
        (WEB, LEFT, "eu"),
    }


def test_edited_lines_of_the_values_are_the_causes(repository):
    before = {**CHART, "apps/shop.yaml": application("out/chart")}
    report = repository.diff(before, {"out/chart/values.yaml": "# Settings\nreplicas: 7\nstorage: true\n"})
    assert (effects(report), causes(report)) == ({(WEB, PATCHED, "eu")}, ["out/chart/values.yaml:2"])


def test_inline_values_of_an_application_prune_a_volume(repository):
    without_storage = application("out/chart", helm={"valuesObject": {"storage": False}})
    report = repository.diff(
        {**CHART, "apps/shop.yaml": application("out/chart")}, {"apps/shop.yaml": without_storage}
    )
    assert (effects(report), dangers(report)) == ({(VOLUME, PRUNED, "eu")}, {"data-deleted"})
    assert causes(report)[0].startswith("apps/shop.yaml:")


def test_only_affected_applications_are_rendered(repository, monkeypatch):
    names = ("blog", "shop", "wiki")
    applications = [
        application("out/chart", name=name, cluster=name, helm={"valueFiles": [f"/out/{name}.yaml"]})
        for name in names
    ]
    rendered, render = [], Repository.render
    monkeypatch.setattr(
        Repository,
        "render",
        lambda self, request: rendered.append(request.application) or render(self, request),
    )
    before = {**CHART, "apps/all.yaml": applications, **{f"out/{name}.yaml": "replicas: 2" for name in names}}
    assert effects(repository.diff(before, {"out/shop.yaml": "replicas: 3"})) == {(WEB, PATCHED, "shop")}
    assert rendered == ["shop", "shop"]


def test_random_value_is_marked_and_hides_no_other_change(repository):
    template = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: c}\n"
    template += "data:\n  a: id {{ randAlpha 20 }} size {{ .Values.replicas }}\n"
    before = {**CHART, "out/chart/templates/c.yaml": template, "apps/shop.yaml": application("out/chart")}
    report = repository.diff(before, {"out/chart/values.yaml": "replicas: 2\nstorage: true\n"})
    assert effects(report) == {("ConfigMap shop/c", PATCHED, "eu")}
    assert report["notes"] == ["The random values in these objects are not compared: ConfigMap c."]
    report = repository.diff({}, {"out/chart/values.yaml": "replicas: 3\nstorage: true\n"})
    assert report["verdicts"][0]["changes"][0]["new"] == "id (random) size 3"


@pytest.mark.parametrize(
    "root", [{}, {"root.yaml": application("out/apps", name="root", cluster="in-cluster")}]
)
def test_applications_that_a_chart_produces_are_followed(repository, root):
    before = {
        **SHOP,
        **root,
        **chart_of_applications("shop", "blog"),
        "out/blog/web.yaml": deployment(name="blog"),
    }
    assert effects(repository.diff(before, {"out/shop/web.yaml": deployment(3)})) == {(WEB, PATCHED, "eu")}
    assert effects(repository.diff({}, chart_of_applications("blog"))) == {
        ("Application.argoproj.io argocd/shop", PRUNED, "in-cluster"),
        (VOLUME, PRUNED, "eu"),
        (WEB, PRUNED, "eu"),
    }


def test_application_that_manages_itself_uses_its_patched_children(repository):
    patch = '[{"op": "remove", "path": "/spec/syncPolicy"}]'
    before = {
        **SHOP,
        "out/apps/root.yaml": application("out/apps", name="root", cluster="in-cluster"),
        "out/apps/shop.yaml": application(),
        "out/apps/kustomization.yaml": {
            "resources": ["root.yaml", "shop.yaml"],
            "patches": [{"target": {"name": "shop"}, "patch": patch}],
        },
    }
    assert effects(repository.diff(before, {"out/shop/data.yaml": None})) == {(VOLUME, LEFT, "eu")}


def test_root_application_inside_its_own_chart_is_found(repository):
    root = {"out/apps/root.yaml": application("out/apps", name="root", cluster="in-cluster")}
    report = repository.diff({**SHOP, **root, **chart_of_applications("shop")}, {"out/shop/data.yaml": None})
    assert effects(report) == {(VOLUME, PRUNED, "eu")}


def test_validate_checks_rendered_objects_and_names_their_source(repository):
    files = {
        **KUSTOMIZED,
        **CHART,
        "out/shop/web.yaml": deployment("two"),
        "out/chart/values.yaml": "replicas: x",
    }
    repository.commit({**files, "apps/chart.yaml": application("out/chart", name="chart", cluster="us")})
    errors = [each for each in repository.validate({})["findings"] if each["severity"] == "error"]
    assert [(each["rule"], each["file"], each["line"]) for each in errors] == [
        ("schema", "out/chart/templates/web.yaml", 1),
        ("schema", "out/shop/web.yaml", 6),
    ]


@pytest.mark.parametrize(
    ("values", "expected"), [({}, set()), ({"password": "hunter2-x"}, {"secret-in-git"})]
)
def test_secret_of_a_chart_is_a_danger_only_if_its_value_is_in_git(repository, values, expected):
    template = "apiVersion: v1\nkind: Secret\nmetadata: {name: s}\n"
    template += "data:\n  password: {{ .Values.password | default (randAlpha 20) | b64enc }}\n"
    before = {**CHART, "apps/shop.yaml": application("out/chart", helm={"valuesObject": values})}
    report = repository.diff(before, {"out/chart/templates/secret.yaml": template})
    assert (effects(report), dangers(report)) == ({("Secret shop/s", CREATED, "eu")}, expected)
