"""The diff reads the common layouts of repositories. These tests run the real tools."""

import json

import pytest

from charts_py.argocd_repository.settings import FILE as SETTINGS
from tests.argocd_repository.manifests import (
    CREATED,
    LEFT,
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
    states,
    volume,
)

pytestmark = pytest.mark.usefixtures("tools")

WEB = "Deployment.apps shop/web"
RESOURCES = {"resources": ["web.yaml", "data.yaml"]}
CHART_FILE = {"apiVersion": "v2", "name": "chart", "version": "1.0.0"}
CHART = {
    "out/chart/Chart.yaml": CHART_FILE,
    "out/chart/templates/web.yaml": deployment(),
    "apps/shop.yaml": application("out/chart", cluster="in-cluster"),
}


def only_if(condition, manifest):
    return f"{{{{ if {condition} }}}}\n{json.dumps(manifest)}\n{{{{ end }}}}\n"


ROOT_CHART = {
    **SHOP,
    "out/root/Chart.yaml": CHART_FILE,
    "out/root/templates/shop.yaml": only_if(
        ".Values.shop", application(cluster="in-cluster", finalizer=True)
    ),
    "out/root/values.yaml": {"stage": "", "shop": False},
    "out/root/values-north.yaml": {"stage": "north", "shop": True},
    "out/root/values-south.yaml": {"stage": "south", "shop": True},
}


def test_root_chart_is_installed_once_for_each_values_file(repository):
    report = repository.diff(ROOT_CHART, {"out/root/values-south.yaml": {"stage": "south"}})
    assert effects(report) == {
        (name, PRUNED, "south") for name in (VOLUME, WEB, "Application.argoproj.io argocd/shop")
    }


def test_root_chart_that_manages_itself_in_one_environment_keeps_the_other(repository):
    root = application(
        "out/root", name="root", cluster="in-cluster", helm={"valueFiles": ["values-north.yaml"]}
    )
    before = {**ROOT_CHART, "out/root/templates/root.yaml": only_if('eq .Values.stage "north"', root)}
    (verdict,) = repository.diff(before, {"out/shop/data.yaml": None})["verdicts"]
    assert sorted(verdict["clusters"]) == ["north", "south"]


def test_complete_default_values_of_a_root_chart_count_as_an_installation(repository):
    before = {**ROOT_CHART, "out/root/values.yaml": {"stage": "main", "shop": True}}
    (verdict,) = repository.diff(before, {"out/shop/data.yaml": None})["verdicts"]
    assert sorted(verdict["clusters"]) == ["in-cluster", "north", "south"]


def test_listed_installations_replace_the_guess_only_after_the_merge(repository):
    listed = {"rootCharts": [{"path": "out/root/", "cluster": "eu", "valueFiles": ["values-north.yaml"]}]}
    report = repository.diff(ROOT_CHART, {SETTINGS: listed, "out/shop/web.yaml": deployment(3)})
    assert effects(report) == {(WEB, PATCHED, "north", "south")}
    report = repository.diff({}, {"out/shop/data.yaml": None, "out/root/values-south.yaml": "shop: false"})
    assert effects(report) == {(VOLUME, PRUNED, "eu")}
    assert states(report)["out/root/values-south.yaml"] == "not deployed"


def test_files_that_an_unknown_installation_can_read_are_not_evaluated_until_all_are_listed(repository):
    blog = only_if(".Values.blog", application("out/blog", name="blog"))
    before = {**ROOT_CHART, "out/root/templates/blog.yaml": blog, "out/blog/data.yaml": volume()}
    before["out/shop/api.yaml"] = deployment(name="api")  # The Applications now read most manifests.
    changes = {"out/sites/west.yaml": "shop: false", "out/blog/data.yaml": None}
    report = repository.diff(before, changes)
    assert states(report) == dict.fromkeys(changes, "not evaluated")

    report = repository.diff({SETTINGS: report["suggested_settings"]}, {"out/blog/data.yaml": volume()})
    assert states(report) == {"out/blog/data.yaml": "not deployed"}


def root_chart_with_blank_stage(expression=".Values.global.stage"):
    helm = {"valueFiles": ["values-common.yaml", f"values-{{{{ {expression} }}}}.yaml"]}
    return {
        "out/root/Chart.yaml": CHART_FILE,
        "out/root/values.yaml": {"global": {"stage": None}},
        "out/root/templates/shop.yaml": json.dumps(application("out/chart", cluster="in-cluster", helm=helm)),
        "out/chart/Chart.yaml": CHART_FILE,
        "out/chart/templates/web.yaml": deployment(),
        "out/chart/templates/data.yaml": only_if(".Values.storage", volume()),
        **{f"out/chart/values-{name}.yaml": "storage: true" for name in ("common", "north", "south")},
    }


@pytest.mark.parametrize("expression", [".Values.global.stage", "required `stage` .Values.global.stage"])
def test_blank_value_of_a_root_chart_is_inferred_from_the_files_that_it_selects(repository, expression):
    report = repository.diff(root_chart_with_blank_stage(expression), {"out/chart/templates/data.yaml": None})
    assert (effects(report), report["not_evaluated"]) == ({(VOLUME, PRUNED, "north", "south")}, [])


def test_printed_installations_replace_a_wrongly_inferred_one(repository):
    before = {**root_chart_with_blank_stage(), "out/chart/values-sample.yaml": "storage: ["}
    lines = repository.diff(before, {"out/chart/templates/web.yaml": deployment(3)})["suggested_settings"]
    report = repository.diff({SETTINGS: lines}, {"out/chart/templates/data.yaml": None})
    assert (effects(report), report["not_evaluated"]) == ({(VOLUME, PRUNED, "north", "south")}, [])


@pytest.mark.parametrize(
    "fault",
    ["{{ fail `no domain` }}", json.dumps(deployment(replicas="many"))],
    ids=["rendering", "object"],
)
def test_fault_of_a_root_chart_is_an_error_only_for_a_listed_installation(repository, fault):
    template = '{{ if eq .Values.stage "south" }}\n' + fault + "\n{{ end }}"
    repository.commit({**ROOT_CHART, "out/root/templates/fault.yaml": template})
    status, output = repository.run("validate", "out")
    assert (status, "rootCharts" in output) == (0, True)

    repository.write({SETTINGS: {"rootCharts": [{"path": "out/root", "valueFiles": ["values-south.yaml"]}]}})
    assert repository.run("validate", "out")[0] == 1


def test_template_whose_output_does_not_change_is_named_beside_other_changes(repository):
    changes = {
        "out/chart/templates/data.yaml": only_if('.Capabilities.APIVersions.Has "example.com/v1"', volume()),
        "out/chart/templates/web.yaml": deployment(3),
    }
    (note,) = repository.diff(CHART, changes)["notes"]
    assert note.endswith("for the known values and capabilities: out/chart/templates/data.yaml.")


def test_argo_cd_serves_its_own_api_and_a_change_cannot_choose_the_kubernetes_version(repository):
    condition = (
        'and (.Capabilities.APIVersions.Has "argoproj.io/v1alpha1") (ne .Capabilities.KubeVersion.Minor "20")'
    )
    cluster = {"name": "in-cluster", "server": "https://kubernetes.default.svc", "kubernetes": "1.20"}
    changes = {
        "out/chart/templates/data.yaml": only_if(condition, volume()),
        SETTINGS: {"clusters": [cluster]},
    }
    assert effects(repository.diff(CHART, changes)) == {(VOLUME, CREATED, "in-cluster")}


def test_encrypted_input_is_reported_only_when_it_changes(repository):
    generator = {
        "apiVersion": "viaduct.ai/v1",
        "kind": "ksops",
        "metadata": {"name": "g"},
        "files": ["s.yaml"],
    }
    before = {
        **SHOP,
        "apps/shop.yaml": application(),
        "out/shop/kustomization.yaml": {**RESOURCES, "generators": ["generator.yaml"]},
        "out/shop/generator.yaml": generator,
        "out/shop/s.yaml": "data: ENC[one]\nsops: {mac: one}\n",
    }
    assert states(repository.diff(before, {"out/shop/web.yaml": deployment(3)})) == {
        "out/shop/web.yaml": "evaluated"
    }
    repository.write({"out/shop/s.yaml": "data: ENC[two]\nsops: {mac: two}\n"})
    assert states(repository.report()) == {
        "out/shop/web.yaml": "evaluated",
        "out/shop/s.yaml": "not evaluated",
    }


def test_printed_plugin_mapping_appears_once_and_makes_the_change_evaluated(repository):
    applications = [application(name=name, cluster=name, plugin={"name": "builder"}) for name in ("eu", "us")]
    before = {**SHOP, "out/shop/kustomization.yaml": RESOURCES, "apps/all.yaml": applications}
    lines = repository.diff(before, {"out/shop/web.yaml": deployment(3)})["suggested_settings"]
    assert lines.count("builder") == 1
    for options in ((), ("--markdown",)):
        assert repository.run("diff", "HEAD", "--directory", "out", *options)[1].count(lines) == 1

    report = repository.diff({SETTINGS: lines}, {"out/shop/web.yaml": deployment(4)})
    assert (effects(report), report["suggested_settings"]) == ({(WEB, PATCHED, "eu", "us")}, "")


def test_pull_request_generator_has_labelled_placeholders_and_its_filter_is_not_evaluated(repository):
    def previews(label):
        generator = {"pullRequest": {"github": {"owner": "team", "repo": "shop", "labels": [label]}}}
        template = application(name="shop-{{number}}", targetRevision="{{head_sha}}")
        return {"apps/all.yaml": application_set(generator, template)}

    report = repository.diff({**SHOP, **previews("preview")}, {"out/shop/web.yaml": deployment(3)})
    assert (effects(report), report["not_evaluated"]) == ({(WEB, PATCHED, "eu")}, [])
    assert [note.endswith("placeholder parameters: all.") for note in report["notes"]] == [True]
    assert not_evaluated(repository.diff({}, previews("demo"))) == {("apps/all.yaml", "all")}


def test_overlays_of_one_name_share_a_cluster_and_do_not_prune_their_base(repository):
    before = {}
    overlays = {}
    for name in ("api", "web"):
        before[f"out/{name}/base/all.yaml"] = deployment(name=name)
        before[f"out/{name}/base/kustomization.yaml"] = {"resources": ["all.yaml"]}
        overlays[f"out/{name}/overlays/north/kustomization.yaml"] = {"resources": ["../../base"]}
    assert effects(repository.diff(before, overlays)) == {
        ("Deployment.apps api", CREATED, "north"),
        ("Deployment.apps web", CREATED, "north"),
    }


def test_new_directory_is_the_cause_of_its_generated_application(repository):
    generator = {"git": {"repoURL": URL, "directories": [{"path": "out/services/*"}]}}
    before = {
        "out/apps/all.yaml": application_set(generator, application("{{path}}", name="{{path.basename}}")),
        "out/apps/kustomization.yaml": {"resources": ["all.yaml"]},
    }
    report = repository.diff(before, {"out/services/blog/web.yaml": deployment()})
    assert [verdict["cause"].partition(":")[0] for verdict in report["verdicts"]] == [
        "out/services/blog/web.yaml"
    ] * 2


def test_validate_skips_templates_and_patches_that_nothing_deploys(repository):
    patch = application(name="unused")
    patch["spec"] = {"source": patch["spec"]["source"]}
    unused = {"out/samples/app.yaml": only_if(".Values.on", application()), "out/patches/app.yaml": patch}
    repository.commit({**SHOP, "apps/shop.yaml": application(), **unused})
    assert repository.run("validate", "out")[0] == 0


def test_applications_that_deploy_each_other_through_kustomizations_are_followed(repository):
    before = {
        **SHOP,
        "out/a/all.yaml": [application("out/b", name="b"), application()],
        "out/a/kustomization.yaml": {"resources": ["all.yaml"]},
        "out/b/all.yaml": application("out/a", name="a"),
        "out/b/kustomization.yaml": {"resources": ["all.yaml"]},
    }
    assert effects(repository.diff(before, {"out/shop/data.yaml": None})) == {(VOLUME, PRUNED, "eu")}


KUSTOMIZED_APPLICATIONS = {
    **SHOP,
    "apps/shop.yaml": application(),
    "root.yaml": application("apps", name="root"),
}


def test_application_that_is_commented_out_of_its_kustomization_deploys_nothing(repository):
    before = {
        **KUSTOMIZED_APPLICATIONS,
        "apps/kustomization.yaml": "resources:\n- shop.yaml\n# - blog.yaml\n",
        "apps/blog.yaml": application("out/blog", name="blog"),
        "out/blog/data.yaml": volume(namespace="blog"),
    }
    assert states(repository.diff(before, {"out/blog/data.yaml": None})) == {
        "out/blog/data.yaml": "not deployed"
    }


@pytest.mark.parametrize(("field", "state"), [("project", "not deployed"), ("source/path", "not evaluated")])
def test_broken_kustomization_hides_readers_only_if_it_patches_their_sources(repository, field, state):
    patch = {"target": {"name": "shop"}, "patch": f"[{{op: replace, path: /spec/{field}, value: out}}]"}
    kustomization = {"resources": ["shop.yaml", "missing.yaml"], "patches": [patch]}
    before = {**KUSTOMIZED_APPLICATIONS, "apps/kustomization.yaml": kustomization}
    assert states(repository.diff(before, {"out/new.yaml": volume()})) == {"out/new.yaml": state}


def self_managed_directory_and_chart(policy):
    """Return a directory whose Application deploys itself, and the edits that turn it into a chart."""
    root = application("out/apps", name="root", cluster="in-cluster", policy=policy, finalizer=True)
    directory = {**SHOP, "out/apps/root.yaml": root, "out/apps/shop.yaml": application(finalizer=True)}
    chart = {
        "out/apps/Chart.yaml": CHART_FILE,
        "out/apps/shop.yaml": None,
        "out/apps/templates/shop.yaml": application(finalizer=True),
    }
    return directory, chart


def test_self_managed_directory_that_becomes_a_chart_keeps_its_applications(repository):
    directory, chart = self_managed_directory_and_chart({})
    report = repository.diff(directory, {**chart, "out/shop/web.yaml": deployment(3)})
    assert effects(report) == {
        (WEB, PATCHED, "eu"),
        ("Application.argoproj.io argocd/root", LEFT, "in-cluster"),
    }
    assert not not_evaluated(report)


def test_application_that_stops_deploying_itself_prunes_itself_if_it_prunes_automatically(repository):
    report = repository.diff(*self_managed_directory_and_chart({"automated": {"prune": True}}))
    assert ("Application.argoproj.io argocd/root", PRUNED, "in-cluster") in effects(report)
    assert dangers(report) == {"data-deleted"}


@pytest.mark.parametrize("policy", [{}, {"automated": {"prune": True}}])
def test_chart_that_becomes_a_self_managed_directory_creates_nothing(repository, policy):
    directory, chart = self_managed_directory_and_chart(policy)
    repository.write(directory)
    report = repository.diff(chart, {**dict.fromkeys(chart), **directory})
    assert (effects(report), not_evaluated(report)) == (set(), set())


def test_self_managed_root_without_a_namespace_keeps_its_applications_as_a_chart(repository):
    directory, chart = self_managed_directory_and_chart({})
    root = directory["out/apps/root.yaml"]
    root["spec"]["destination"]["namespace"] = root["metadata"].pop("namespace")
    report = repository.diff(directory, {**chart, "out/shop/web.yaml": deployment(3)})
    assert {each for each in effects(report) if not each[0].endswith("root")} == {(WEB, PATCHED, "eu")}
