"""A change that NovaCron cannot evaluate fails the check, and the settings file cannot hide one."""

import contextlib
import copy
import random

import pytest
import yaml

from charts_py.argocd_repository.settings import FILE as SETTINGS
from charts_py.contract.program.user_error import UserError
from tests.argocd_repository.manifests import (
    PATCHED,
    PRUNED,
    SHOP,
    URL,
    VOLUME,
    application,
    application_set,
    dangers,
    deployment,
    effects,
    not_evaluated,
    volume,
    waiver,
)
from tests.fakes.waivers import paste_waiver

HEADER = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n"
LIBRARY = {"lib/shared.libsonnet": '{motd: importstr "data/motd.txt"}', "lib/data/motd.txt": "old"}
APPLICATION = {"apps/shop.yaml": application()}
PULL_REQUESTS = {"pullRequest": {"github": {"owner": "team", "repo": "shop"}}}
PRODUCTION = {"clusters": {"selector": {"matchLabels": {"tier": "prod"}}}}


def with_values(version="1.0.0", values="$values/out/values.yaml", name="shop"):
    manifest = application(name=name)
    chart = {"repoURL": "https://charts.example.com", "chart": "db", "targetRevision": version}
    del manifest["spec"]["source"]
    manifest["spec"]["sources"] = [
        {**chart, "helm": {"valueFiles": [values]}},
        {"repoURL": URL, "ref": "values"},
    ]
    return manifest


@pytest.mark.parametrize(
    ("before", "changes", "expected"),
    [
        pytest.param(
            {"apps/shop.yaml": application(plugin={"name": "vault"})},
            {"out/shop/data.yaml": None},
            ("out/shop/data.yaml", "shop"),
            id="plugin",
        ),
        pytest.param(
            {"apps/db.yaml": with_values(), "out/values.yaml": "a: 1"},
            {"out/values.yaml": "a: 2"},
            ("out/values.yaml", "shop"),
            id="values of a chart that is not cached",
        ),
        pytest.param(
            {"apps/db.yaml": with_values(), "out/values.yaml": "a: 1"},
            {"apps/db.yaml": with_values("2.0.0")},
            ("apps/db.yaml", "shop"),
            id="version of a chart that is not cached",
        ),
        pytest.param(
            {
                **APPLICATION,
                "out/shop/main.jsonnet": "import '../../lib/shared.libsonnet'",
                **LIBRARY,
            },
            {"lib/shared.libsonnet": "[]"},
            ("lib/shared.libsonnet", "shop"),
            id="jsonnet",
        ),
        pytest.param(
            {
                "apps/shop.yaml": application(directory={"jsonnet": {"libs": ["lib"]}}),
                "out/shop/main.jsonnet": 'import /* from libs */ @"shared.libsonnet"',
                **LIBRARY,
            },
            {"lib/data/motd.txt": "new"},
            ("lib/data/motd.txt", "shop"),
            id="text that a jsonnet library imports",
        ),
        pytest.param(
            {"apps/shop.yaml": application(targetRevision="v1")},
            {"apps/shop.yaml": application(targetRevision="v2")},
            ("apps/shop.yaml", "shop"),
            id="other revision",
        ),
        pytest.param(
            {"out/chart/Chart.yaml": "name: chart"},
            {"out/chart/requirements.yaml": "dependencies: []"},
            ("out/chart/requirements.yaml", ""),
            id="chart without an Application",
        ),
        pytest.param(
            {},
            {"out/shop/kustomization.yaml": {"resources": ["web.yaml", "github.com/team/base?ref=v2"]}},
            ("out/shop/kustomization.yaml", ""),
            id="remote base",
        ),
        pytest.param(
            {"apps/all.yaml": application_set({"list": {"elements": [{}]}}, application())},
            {"apps/all.yaml": application_set(PULL_REQUESTS, application())},
            ("apps/all.yaml", "all"),
            id="generator that needs a service",
        ),
        pytest.param(
            {},
            {"apps/all.yaml": application_set({"list": {"elements": [{}]}}, application(name=1))},
            ("apps/all.yaml", "all"),
            id="generated Application without a name",
        ),
        pytest.param(
            {"apps/all.yaml": application_set(PRODUCTION, with_values(values="$values/out/{{name}}/a.yaml"))},
            {"out/eu/a.yaml": "a: 1"},
            ("out/eu/a.yaml", "all"),
            id="unknown clusters",
        ),
        pytest.param(
            {
                "apps/all.yaml": application_set(
                    {"clusters": {}}, with_values(values="$values/out/{{name}}/a.yaml")
                )
            },
            {"out/eu/a.yaml": "a: 1"},
            ("out/eu/a.yaml", "all"),
            id="more clusters than the local one",
        ),
        pytest.param(
            {"apps/shop.yaml": application(finalizer=True)},
            {"apps/shop.yaml": application(name="{{ .Values.name }}", finalizer=True)},
            ("apps/shop.yaml", ""),
            id="Application that becomes a template",
        ),
        *(
            pytest.param({}, {"out/shop/web.yaml": HEADER + text}, ("out/shop/web.yaml", ""), id=text)
            for text in (
                '  name: "{{ name }}"\n',
                "  name: web\nspec:\n  replicas: ${REPLICAS}\n",
                "  name: web\nspec:\n  replicas: #@ data.values.replicas\n",
                "  name: web\n$patch: delete\n",
            )
        ),
        pytest.param(
            {}, {"out/new.yaml": HEADER + "  name: {{ name }}\n"}, ("out/new.yaml", ""), id="new template"
        ),
        pytest.param({}, {"out/web.yaml.j2": HEADER}, ("out/web.yaml.j2", ""), id="template suffix"),
    ],
)
def test_change_that_cannot_be_evaluated_is_named_fails_the_check_and_predicts_nothing(
    repository, before, changes, expected
):
    report = repository.diff({**SHOP, **before}, changes)
    assert (not_evaluated(report), report["verdicts"]) == ({expected}, [])
    assert "not evaluated" in report["summary"]
    assert "no manifest" not in report["summary"]
    assert repository.diff_exit_code() == 1


@pytest.mark.parametrize("is_new", [True, False])
def test_readable_source_beside_an_unknown_one_is_reported_or_named(repository, is_new):
    shop = with_values("2.0.0")
    shop["spec"]["sources"].append({"repoURL": URL, "path": "out/more"})
    before = {**SHOP, "out/values.yaml": "a: 1", **({} if is_new else {"apps/db.yaml": with_values()})}
    report = repository.diff(before, {"apps/db.yaml": shop, "out/more/data.yaml": volume()})
    assert effects(report) == ({(VOLUME, "created", "eu")} if is_new else set())
    assert (("out/more/data.yaml", "shop") in not_evaluated(report), report["other_files"]) == (
        not is_new,
        [],
    )


def test_unchanged_source_that_cannot_be_rendered_does_not_fail_the_check(repository):
    others = [with_values(name="db"), application_set(PULL_REQUESTS, application("out/previews"))]
    before = {**SHOP, **APPLICATION, "out/apps.yaml": others, "out/values.yaml": "a: 1"}
    report = repository.diff(before, {"out/shop/web.yaml": deployment(3), "out/README.md": "Hello"})
    assert (effects(report), repository.diff_exit_code()) == (
        {("Deployment.apps shop/web", PATCHED, "eu")},
        0,
    )


@pytest.mark.parametrize(
    "others", [{}, APPLICATION, {"local/kustomization.yaml": "patches: [path: ../out/shop/all.yaml]"}]
)
def test_template_syntax_in_a_value_does_not_hide_the_other_objects_of_its_file(repository, others):
    web = deployment()
    web["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "A", "value": "{{ .Release.Name }}"}]
    report = repository.diff({"out/shop/all.yaml": [web, volume()], **others}, {"out/shop/all.yaml": web})
    assert (dangers(report), report["not_evaluated"]) == ({"data-deleted"}, [])


def test_template_document_is_skipped_without_its_file(repository):
    template = deployment(name="{{ name }}")
    report = repository.diff({"out/all.yaml": [template, volume()]}, {"out/all.yaml": template})
    assert (dangers(report), report["not_evaluated"]) == ({"data-deleted"}, [])


def test_plain_directory_is_read_as_written(repository):
    report = repository.diff({**SHOP, **APPLICATION}, {"out/shop/web.yaml": deployment("${COUNT}")})
    assert effects(report) == {("Deployment.apps shop/web", PATCHED, "eu")}


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("new.yaml", HEADER + "  name: {{ .Values.name }}\n"),
        ("dashboard.json", '{"title": "Shop"}'),
        ("values.yaml", "extra:\n" + "".join(f"  {line}\n" for line in HEADER.splitlines())),
        ("two.yaml", yaml.safe_dump_all([deployment(name="other"), {"replicas": 2}])),
    ],
)
def test_file_that_stops_a_plain_directory_is_an_error(repository, name, text):
    with pytest.raises(UserError, match=rf"^out/shop/{name}:\d+:\d+: "):
        repository.diff({**SHOP, **APPLICATION}, {f"out/shop/{name}": text})
    assert repository.run("validate", "out")[0] == 1


def test_unrelated_yaml_in_a_plain_directory_is_ignored_as_in_argo_cd(repository):
    repository.diff({**SHOP, **APPLICATION}, {"out/shop/values.yaml": "replicas: {"})
    assert (repository.diff_exit_code(), repository.run("validate", "out")[0]) == (0, 0)


def test_changed_settings_in_utf_16_are_shown_as_text(repository):
    report = repository.diff(SHOP, {SETTINGS: "exclude: [out/shop]\r\n".encode("utf-16")})
    assert "+exclude: [out/shop]" in report["other_files"][0]["diff"]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_settings_with_a_byte_order_mark_may_have_only_comments(repository, encoding):
    assert repository.validate({**SHOP, SETTINGS: "# None yet.\r\n".encode(encoding)})["findings"] == []


def test_new_exclusion_applies_only_after_the_merge(repository):
    report = repository.diff(SHOP, {SETTINGS: {"exclude": ["out/shop"]}, "out/shop/data.yaml": None})
    assert dangers(report) == {"data-deleted"}
    assert [risk["rule"] for risk in report["risks"]] == ["review-settings-changed"]
    assert "- out/shop" in report["other_files"][0]["diff"]
    report = repository.diff(
        {"out/other.yaml": volume()}, {"out/shop/web.yaml": HEADER + "  name: {{ a }}\n"}
    )
    assert (report["verdicts"], report["risks"], repository.diff_exit_code()) == ([], [], 0)
    assert report["notes"] == [f"{SETTINGS} excludes these changed files: out/shop/web.yaml."]
    assert repository.validate({})["findings"] == []


def test_excluded_directory_is_read_once_an_application_deploys_it(repository):
    before = {**SHOP, SETTINGS: {"exclude": ["out/tests"]}}
    changes = {"out/tests/web.yaml": deployment(name="new"), "apps/new.yaml": application("out/tests")}
    assert effects(repository.diff(before, changes)) == {("Deployment.apps shop/new", "created", "eu")}


def test_waiver_turns_a_danger_into_a_notice(repository):
    paste_waiver(repository.root, repository.diff({**SHOP, **APPLICATION}, {"out/shop/data.yaml": None}))
    assert repository.diff_exit_code() == 0
    risk = repository.report()["verdicts"][0]["risks"][0]
    assert (risk["severity"], risk["fix"]) == ("notice", "accepted: this change is intended")


def test_waived_application_that_is_not_evaluated_stays_in_the_report(repository):
    before = {**SHOP, "apps/shop.yaml": application(plugin={}), SETTINGS: waiver("not-evaluated", "shop")}
    report = repository.diff(before, {"out/shop/data.yaml": None})
    assert ([risk["severity"] for risk in report["risks"]], repository.diff_exit_code()) == (["notice"], 0)
    assert "no manifest" not in report["summary"]
    assert "unchanged" not in report["summary"]


def test_validate_applies_waivers(repository):
    files = {"out/web.yaml": deployment("two"), SETTINGS: waiver("schema", "Deployment.apps web")}
    assert repository.validate(files)["findings"] == []


def test_change_cannot_relabel_a_listed_cluster_to_hide_its_effect(repository):
    def clusters(tier):
        return {"clusters": [{"name": "eu", "server": "https://eu.example.com", "labels": {"tier": tier}}]}

    generated = application_set(PRODUCTION, application(name="shop-{{name}}", cluster="{{name}}"))
    before = {**SHOP, "apps/all.yaml": generated, SETTINGS: clusters("prod")}
    report = repository.diff(before, {"out/shop/data.yaml": None, SETTINGS: clusters("test")})
    assert (effects(report), report["not_evaluated"]) == ({(VOLUME, PRUNED, "eu")}, [])


def test_mistake_in_the_settings_is_refused_with_its_line(repository):
    with pytest.raises(UserError, match=rf"{SETTINGS}:2:1: .*did you mean exclude"):
        repository.diff(SHOP, {SETTINGS: "# Fixtures\nexcludes: [tests]\n"})


def test_validating_nothing_is_an_error(repository):
    with pytest.raises(UserError, match=r"no objects that can be validated\n.*No Application"):
        repository.validate({"out/chart/Chart.yaml": "name: chart"})


def _places(value):
    """Yield each container in a value with one of its keys."""
    for key in value if isinstance(value, dict) else range(len(value)):
        yield value, key
        if isinstance(value[key], dict | list):
            yield from _places(value[key])


@pytest.mark.slow
def test_malformed_definitions_never_end_in_a_traceback(repository):
    git_generator = {"git": {"repoURL": URL, "directories": [{"path": "out/*"}], "values": {"a": "b"}}}
    merge = {
        "merge": {
            "mergeKeys": ["name"],
            "generators": [{"clusters": {}}, {"list": {"elements": [{"name": "a"}]}}],
        }
    }
    generator = {"matrix": {"generators": [git_generator, merge]}}
    definitions = [
        with_values(),
        application(name="plain", directory={"recurse": True, "include": "*"}),
        application_set(
            generator, application("{{path}}", name="{{name}}"), templatePatch="spec: {info: []}"
        ),
    ]
    repository.commit({**SHOP, "out/apps.yaml": definitions})
    rng = random.Random(1)
    for _ in range(30):
        damaged = copy.deepcopy(definitions)
        container, key = rng.choice(list(_places(damaged)))
        container[key] = rng.choice([None, 1, "", "{{", "../..", [], [1], {}, {"a": None}])
        repository.write({"out/apps.yaml": damaged})
        with contextlib.suppress(UserError):
            assert repository.diff_exit_code() in (0, 1)


def test_missing_directory_of_one_source_does_not_hide_the_error_of_another(repository):
    shop = with_values()
    shop["spec"]["sources"].append({"repoURL": URL, "path": "out/moved"})
    report = repository.diff({**SHOP, "out/values.yaml": "a: 1"}, {"apps/shop.yaml": shop})
    assert not_evaluated(report) == {("apps/shop.yaml", "shop")}
