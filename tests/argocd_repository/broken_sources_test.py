"""The diff tells a source that a change breaks or repairs from one whose objects are unknown."""

import json

import pytest

from tests.argocd_repository.manifests import (
    SHOP,
    application,
    application_set,
    dangers,
    deployment,
    not_evaluated,
    waiver,
)

pytestmark = pytest.mark.usefixtures("tools")

SETTINGS = ".novacron-review.yaml"
KUSTOMIZATION = "out/shop/kustomization.yaml"
WORKING = {KUSTOMIZATION: {"resources": ["web.yaml", "data.yaml"]}}
BROKEN = {KUSTOMIZATION: {"resources": ["missing.yaml"]}}
KUSTOMIZED = {**SHOP, **WORKING, "apps/shop.yaml": application()}
REPAIR = [("not-evaluated", "warning")]


def outcome(repository, report):
    assert (report["verdicts"], report["not_evaluated"]) == ([], [])
    return [(risk["rule"], risk["severity"]) for risk in report["risks"]], repository.diff_exit_code()


def chart(directory, *objects):
    files = {f"{directory}/templates/{each['metadata']['name']}.yaml": json.dumps(each) for each in objects}
    return {f"{directory}/Chart.yaml": {"apiVersion": "v2", "name": "any", "version": "1.0.0"}, **files}


@pytest.mark.parametrize(
    ("rule", "severity", "code"), [("not-evaluated", "danger", 1), ("object-refused", "notice", 0)]
)
def test_broken_source_is_refused_with_its_error_and_only_that_rule_waives_it(
    repository, rule, severity, code
):
    report = repository.diff({**KUSTOMIZED, SETTINGS: waiver(rule, "shop")}, BROKEN)
    assert outcome(repository, report) == ([("object-refused", severity)], code)
    assert "missing.yaml" in report["risks"][0]["consequence"]
    assert report["summary"] == "the change breaks a source"


@pytest.mark.parametrize(
    "remote",
    [
        {"resources": ["https://example.com/install.yaml"]},
        {"resources": [], "helmCharts": [{"name": "web", "repo": "https://example.com", "version": "1.0.0"}]},
    ],
)
def test_unavailable_remote_source_does_not_hide_a_missing_file(repository, remote):
    broken = {**remote, "resources": [*remote["resources"], "missing.yaml"]}
    report = repository.diff({**KUSTOMIZED, KUSTOMIZATION: remote}, {KUSTOMIZATION: broken})
    assert outcome(repository, report) == ([("object-refused", "danger")], 1)
    assert "missing.yaml" in report["risks"][0]["consequence"]


def test_repair_passes_and_its_objects_are_not_new(repository):
    report = repository.diff({**KUSTOMIZED, **BROKEN}, WORKING)
    assert outcome(repository, report) == (REPAIR, 0)


@pytest.mark.parametrize("path", ["out/shop/web.yaml", "out/apps/shop.yaml"])
def test_repair_of_a_plain_file_passes(repository, path):
    files = {**SHOP, "out/apps/shop.yaml": application()}
    invalid = json.dumps(files[path]).removesuffix("}")
    report = repository.diff({**files, path: invalid}, {path: files[path]})
    assert outcome(repository, report) == (REPAIR, 0)


@pytest.mark.parametrize("change", [{"out/shop/web.yaml": deployment(3)}, {"apps/shop.yaml": None}])
def test_source_that_stays_broken_or_is_removed_is_not_evaluated(repository, change):
    broken = {KUSTOMIZATION: {"resources": ["web.yaml", "missing.yaml"]}}
    report = repository.diff({**KUSTOMIZED, **broken}, change)
    assert (report["risks"], repository.diff_exit_code()) == ([], 1)
    assert "shop" in {name for _, name in not_evaluated(report)}


@pytest.mark.parametrize("manages_itself", [False, True])
def test_root_chart_that_breaks_deletes_nothing_and_its_repair_creates_nothing(repository, manages_itself):
    remote = application("", name="cache", chart="cache", repoURL="https://charts.example.com")
    children = [application(finalizer=True), remote]
    if manages_itself:
        children.append(application("out/apps", name="apps", cluster="in-cluster", finalizer=True))
    template = "out/apps/templates/new.yaml"

    report = repository.diff({**SHOP, **chart("out/apps", *children)}, {template: "{{ end }}"})
    assert outcome(repository, report) == ([("object-refused", "danger")], 1)
    assert "new.yaml" in report["risks"][0]["consequence"]
    assert outcome(repository, repository.diff({}, {template: None})) == (REPAIR, 0)


def test_bootstrap_kustomization_that_fails_does_not_duplicate_the_applications(repository):
    elements = [{"name": "shop"}, {"name": "delivery"}]
    template = application("out/{{name}}", name="{{name}}", cluster="in-cluster")
    applications = application_set({"list": {"elements": elements}}, template)
    del applications["metadata"]["namespace"]
    secret = {"name": "token", "envs": ["ignored.env"]}
    before = {
        **SHOP,
        "out/delivery/all.yaml": applications,
        "out/delivery/kustomization.yaml": {"resources": ["all.yaml"], "namespace": "delivery"},
        "out/init/kustomization.yaml": {"resources": ["../delivery"], "secretGenerator": [secret]},
    }
    report = repository.diff(before, {"out/shop/blog.yaml": deployment(name="blog")})
    assert (len(report["verdicts"]), dangers(report)) == (1, set())


def test_repository_without_applications_gets_one_message(repository):
    before = {**chart("out/web", deployment()), "out/prod/values.yaml": {"replicas": 2}}
    changes = {**chart("out/web", deployment(3)), "out/prod/values.yaml": {"replicas": 3}}
    report = repository.diff(before, changes)
    assert len(report["not_evaluated"]) == 2
    (reason,) = {entry["reason"] for entry in report["not_evaluated"]}
    assert "are defined elsewhere" in reason
    assert (report["notes"], report["suggested_settings"]) == ([], "")


def test_unchanged_root_that_needs_an_ignored_file_gets_its_exclusion_printed(repository):
    patch = {"target": {"kind": "Application"}, "patch": "[{op: add, path: /spec/source/path, value: other}]"}
    bootstrap = {
        "bootstrap/kustomization.yaml": {"resources": ["root.yaml", "token.yaml"], "patches": [patch]},
        "bootstrap/root.yaml": application("apps", name="root"),
    }
    draft = {"out/shop/draft.yaml": deployment(name="draft")}
    report = repository.diff({**KUSTOMIZED, **bootstrap}, draft)
    assert (report["suggested_settings"], repository.diff_exit_code()) == ("exclude: [bootstrap]\n", 1)

    repository.diff({SETTINGS: report["suggested_settings"], **dict.fromkeys(draft)}, draft)
    assert repository.diff_exit_code() == 0


INVALID = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata: a: b\n"


@pytest.mark.parametrize(
    "remote",
    [
        {"resources": ["web.yaml", "https://example.com/team/base.git//web?ref=v1.0.0"]},
        {"helmCharts": [{"name": "web", "repo": "https://charts.example.com", "version": "1.0.0"}]},
    ],
)
def test_invalid_resource_breaks_a_source_whose_remote_part_is_unavailable(repository, remote):
    generator = [{"name": "settings", "files": ["data.yaml"]}]
    config = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "argocd-cm"}}
    before = {
        **KUSTOMIZED,
        "apps/config.yaml": {**config, "data": {"kustomize.buildOptions": "--enable-helm"}},
        KUSTOMIZATION: {"resources": ["web.yaml"], "configMapGenerator": generator, **remote},
    }
    report = repository.diff(before, {"out/shop/data.yaml": INVALID})
    assert (report["risks"], not_evaluated(report)) == ([], {("out/shop/data.yaml", "shop")})

    repository.write({"out/shop/web.yaml": INVALID})
    report = repository.report()
    assert outcome(repository, report) == ([("object-refused", "danger")], 1)
    assert "out/shop/web.yaml is invalid: line 4" in str(report["risks"])
