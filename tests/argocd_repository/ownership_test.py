"""The diff reports an object that gains a second Application, and helps with a source that has none."""

import pytest

from tests.argocd_repository.manifests import (
    SHOP,
    application,
    application_set,
    crd,
    dangers,
    deployment,
)
from tests.fakes.waivers import paste_waiver

pytestmark = pytest.mark.slow

FIRST = {"out/apps/shop.yaml": application(), **SHOP}
SECOND = {"out/apps/copy.yaml": application("out/copy", name="copy")}
COPY = {**SECOND, "out/copy/web.yaml": deployment()}
SHARED = ["danger object-shared"]
SETTINGS = ".novacron-review.yaml"
ROLE = {
    "apiVersion": "rbac.authorization.k8s.io/v1",
    "kind": "ClusterRole",
    "metadata": {"name": "reader"},
    "rules": [{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}],
}


def ownership(report):
    ratings = []
    for verdict in report["verdicts"]:
        for risk in verdict["risks"]:
            if risk["rule"] in ("object-shared", "object-repeated", "application-changed"):
                ratings.append(f"{risk['severity']} {risk['rule']}")
    return ratings


@pytest.mark.parametrize("replicas", [2, 3])
def test_second_owner_is_a_danger_that_names_both_and_is_not_a_move(repository, replicas):
    report = repository.diff(FIRST, {**SECOND, "out/copy/web.yaml": deployment(replicas)})
    assert ownership(report) == SHARED
    assert "the Applications copy and shop" in str(report)
    assert repository.diff_exit_code() == 1

    paste_waiver(repository.root, report)
    assert repository.diff_exit_code() == 0


def test_new_object_of_a_source_that_was_already_shared_is_no_new_risk(repository):
    before = {**FIRST, "out/apps/copy.yaml": application(name="copy")}
    assert not ownership(repository.diff(before, {"out/shop/api.yaml": deployment(name="api")}))


def test_copied_overlay_that_keeps_its_namespace_is_a_danger(repository, tools):
    overlay = {"resources": ["../base"], "namespace": "production"}
    before = {
        "out/apps/shop.yaml": application(),
        "out/base/kustomization.yaml": {"resources": ["web.yaml"]},
        "out/base/web.yaml": deployment(),
        "out/shop/kustomization.yaml": overlay,
    }
    assert ownership(repository.diff(before, {**SECOND, "out/copy/kustomization.yaml": overlay})) == SHARED

    repository.write({"out/copy/kustomization.yaml": {**overlay, "namespace": "staging"}})
    assert not ownership(repository.report())


@pytest.mark.parametrize("manifest", [deployment(), ROLE])
def test_manifest_that_repeats_an_object_of_an_unchanged_chart_is_a_danger(repository, tools, manifest):
    before = {
        "out/apps/shop.yaml": application(),
        "out/shop/Chart.yaml": {"apiVersion": "v2", "name": "shop", "version": "1.0.0"},
        "out/shop/templates/object.yaml": manifest,
        **SECOND,
        "out/copy/other.yaml": deployment(name="other"),
    }
    assert ownership(repository.diff(before, {"out/copy/object.yaml": manifest})) == SHARED


@pytest.mark.parametrize(
    ("manifest", "expected"),
    [
        (deployment(name="api"), SHARED),
        (crd(), ["warning object-shared"]),
        ({**deployment(), "metadata": {"generateName": "run-"}}, []),
        ({**deployment(), "metadata": {"name": "check", "annotations": {"helm.sh/hook": "test"}}}, []),
    ],
)
def test_new_object_of_two_applications_is_rated_by_its_type(repository, manifest, expected):
    changes = {**SECOND, "out/shop/new.yaml": manifest, "out/copy/new.yaml": manifest}
    assert ownership(repository.diff(FIRST, changes)) == expected


@pytest.mark.parametrize(
    ("before", "copy", "expected"),
    [
        (FIRST, deployment(3), {"danger object-repeated"}),
        (FIRST, deployment(), set()),
        ({**FIRST, "out/shop/copy.yaml": deployment(4)}, deployment(3), set()),
    ],
    ids=["different", "equal", "already repeated"],
)
def test_second_definition_in_one_source_is_a_danger_if_it_differs(repository, before, copy, expected):
    assert set(ownership(repository.diff(before, {"out/shop/copy.yaml": copy}))) == expected


def test_chart_that_renders_an_applicationset_twice_names_both_templates(repository, tools):
    first, second = (
        application_set({"list": {"elements": [{}]}}, application(f"out/{name}", name=name)) for name in "ab"
    )
    before = {
        "out/apps/shop.yaml": application(cluster="in-cluster"),
        "out/shop/Chart.yaml": {"apiVersion": "v2", "name": "shop", "version": "1.0.0"},
        "out/shop/templates/a.yaml": first,
        "out/a/web.yaml": deployment(name="a"),
        "out/b/web.yaml": deployment(name="b"),
    }
    report = repository.diff(before, {"out/shop/templates/b.yaml": second})
    assert "object-repeated" in dangers(report)
    assert "in out/shop/templates/a.yaml and out/shop/templates/b.yaml" in str(report)


def test_copied_applicationset_below_the_same_root_is_not_taken_for_another_cluster(repository):
    def applications(name):
        return application_set({"list": {"elements": [{"name": name}]}}, application(f"out/{name}"))

    before = {
        **SHOP,
        "out/root.yaml": application("out/apps", name="root", cluster="in-cluster"),
        "out/apps/all.yaml": applications("shop"),
        "out/apps/more.yaml": application("out/more", name="more", cluster="in-cluster"),
        "out/more/web.yaml": deployment(name="more"),
        "out/blog/web.yaml": deployment(name="blog"),
    }
    assert "object-shared" in dangers(repository.diff(before, {"out/more/all.yaml": applications("blog")}))


def test_same_name_in_another_cluster_is_not_shared(repository):
    changes = {**COPY, "out/apps/copy.yaml": application("out/copy", name="copy", cluster="us")}
    assert not ownership(repository.diff(FIRST, changes))


def test_applications_that_may_have_separate_argocd_instances_get_a_warning(repository):
    before = {
        "out/clusters/eu/shop.yaml": application(cluster="in-cluster"),
        "out/shop/web.yaml": deployment(),
    }
    changes = {"out/clusters/us/shop.yaml": application(name="copy", cluster="in-cluster")}
    assert ownership(repository.diff(before, changes)) == ["warning object-shared"]
    assert not ownership(repository.report("--cluster", "us=out/clusters/us"))


def test_object_that_its_first_owner_gives_up_moves(repository):
    report = repository.diff(FIRST, {**COPY, "out/shop/web.yaml": None})
    assert ownership(report) == ["warning application-changed"]


def test_edit_of_an_object_that_was_already_shared_passes(repository):
    assert not ownership(repository.diff({**FIRST, **COPY}, {"out/copy/web.yaml": deployment(3)}))


@pytest.mark.parametrize(
    "source", ["out/drafts/role.yaml", pytest.param("out/drafts", marks=pytest.mark.tools)]
)
def test_danger_without_an_application_prints_the_exclusion_that_removes_it(repository, request, source):
    draft = {"out/drafts/role.yaml": ROLE}
    if source == "out/drafts":
        request.getfixturevalue("tools")
        draft["out/drafts/kustomization.yaml"] = {"resources": ["role.yaml"]}
    report = repository.diff(FIRST, {**draft, "out/harmless.yaml": deployment(name="api")})
    assert dangers(report)
    assert report["suggested_settings"] == f"exclude: [{source}]\n"

    before = {**dict.fromkeys(draft), SETTINGS: report["suggested_settings"]}
    assert not dangers(repository.diff(before, draft))


def test_invalid_file_gets_its_error_printed_instead_of_an_exclusion(repository):
    invalid = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata: a: b\n"
    report = repository.diff(FIRST, {"out/drafts/config.yaml": invalid})
    (entry,) = report["not_evaluated"]
    assert "out/drafts/config.yaml:4" in entry["reason"]
    assert (report["suggested_settings"], repository.diff_exit_code()) == ("", 1)


def test_no_exclusion_for_a_danger_that_an_applicationset_may_deploy(repository):
    generator = {"plugin": {"configMapRef": {"name": "teams"}}}
    teams = application_set(generator, application("out/teams/{{team}}", name="{{team}}"))
    report = repository.diff({**FIRST, "out/apps/teams.yaml": teams}, {"out/teams/red/role.yaml": ROLE})
    assert dangers(report)
    assert not report["suggested_settings"]


@pytest.mark.parametrize("before", [FIRST, SHOP])
def test_no_exclusion_for_a_synced_source_or_a_repository_without_applications(repository, before):
    report = repository.diff(before, {"out/shop/role.yaml": ROLE})
    assert dangers(report)
    assert not report["suggested_settings"]


def test_applications_of_the_same_name_are_told_apart_by_their_namespaces(repository):
    moved = application(finalizer=True)
    moved["metadata"]["namespace"] = "teams"
    before = {**SHOP, "out/apps/shop.yaml": application(finalizer=True)}
    report = repository.diff(before, {"out/apps/shop.yaml": moved})
    risks = [risk for verdict in report["verdicts"] for risk in verdict["risks"]]
    assert {risk["consequence"] for risk in risks if risk["rule"] == "application-changed"} == {
        "it moves from the argocd/shop Application to the teams/shop Application, "
        "and argocd/shop prunes it if it syncs first"
    }
