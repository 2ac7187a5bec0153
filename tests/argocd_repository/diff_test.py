import json

import pytest

from charts_py.contract.program.user_error import UserError
from tests.argocd_repository.manifests import (
    CREATED,
    FINALIZER,
    LEFT,
    PATCHED,
    PRUNED,
    SHOP,
    URL,
    VOLUME,
    application,
    application_set,
    crd,
    dangers,
    deployment,
    effects,
    volume,
)
from tests.repository import git

AUTOMATED = {"automated": {"prune": True}}


def volume_verdict(report):
    (verdict,) = [verdict for verdict in report["verdicts"] if verdict["object"] == VOLUME]
    return verdict


def test_change_has_its_effect_risk_line_and_one_assumption(repository):
    before = {"out/production/web.yaml": [volume(), deployment()]}
    report = repository.diff(before, {"out/production/web.yaml": [volume(), deployment(0)]})
    assert effects(report) == {("Deployment.apps web", PATCHED, "production")}
    assert dangers(report) == {"scaled-to-zero"}
    assert report["verdicts"][0]["causes"] == ["out/production/web.yaml:17:3: spec.replicas"]
    (note,) = report["notes"]
    assert "cluster production and that removed objects are pruned" in note


@pytest.mark.parametrize("options", [(), ("--markdown",), ("--html",), ("--json",)])
def test_every_format_states_the_assumption_once_and_fails_on_a_danger(repository, options):
    repository.commit(SHOP)
    repository.write({"out/shop/data.yaml": None, "out/shop/web.yaml": deployment(3)})
    code, output = repository.run("diff", "HEAD", "--directory", "out", "--fail-on", "danger", *options)
    assert (code, output.count("removed objects are pruned")) == (1, 1)
    assert "data-deleted" in output


def test_objects_that_move_between_files_and_formats_have_not_changed(repository):
    as_list = json.dumps({"apiVersion": "v1", "kind": "List", "items": [volume(), deployment()]}, indent="\t")
    unrelated = {"out/settings.yml": "replicas: {", "out/package.json": "[1]", "out/logo.png": "\0"}
    report = repository.diff(SHOP, {**dict.fromkeys(SHOP), "out/other/all.json": as_list, **unrelated})
    assert report["verdicts"] == []
    assert len(report["other_files"]) == 6


def test_repeated_objects_split_directories_into_clusters_and_equal_changes_merge(repository):
    paths = ("out/eu/a/web.yaml", "out/us/a/web.yaml")
    report = repository.diff(dict.fromkeys(paths, deployment()), dict.fromkeys(paths, deployment(3)))
    assert effects(report) == {("Deployment.apps web", PATCHED, "eu", "us")}


def test_cluster_option_separates_directories_that_share_no_object(repository):
    changes = {"out/a/data.yaml": None, "out/b/data.yaml": volume(namespace="shop")}
    options = ("--cluster", "eu=out/a", "--cluster", "us=out/b")
    report = repository.diff({"out/a/data.yaml": volume(namespace="shop")}, changes, *options)
    assert effects(report) == {(VOLUME, PRUNED, "eu"), (VOLUME, CREATED, "us")}


def test_two_argocd_instances_with_the_same_applications_are_two_clusters(repository):
    before = {}
    for name in ("blue", "green"):
        before[f"out/{name}/apps/shop.yaml"] = application(f"./out/{name}/shop/", cluster="in-cluster")
        before[f"out/{name}/shop/all.yaml"] = [volume(), deployment()]
    report = repository.diff(before, {"out/green/shop/all.yaml": deployment()})
    assert effects(report) == {(VOLUME, PRUNED, "green")}


@pytest.mark.parametrize(
    ("policy", "annotation", "effect", "detail"),
    [
        (AUTOMATED, "", PRUNED, "its data is deleted"),
        ({}, "", LEFT, "until you sync with pruning"),
        ({"automated": {"selfHeal": True}}, "", LEFT, "does not prune automatically"),
        ({"automated": {"prune": True, "enabled": False}}, "", LEFT, "does not prune automatically"),
        (AUTOMATED, "Prune=false", LEFT, "Prune=false"),
        (AUTOMATED, "Delete=false", PRUNED, ""),
        ({**AUTOMATED, "syncOptions": ["Prune=false"]}, "", LEFT, "Prune=false"),
        ({**AUTOMATED, "syncOptions": ["Prune=false"]}, "Prune=confirm", PRUNED, "confirm"),
        ({**AUTOMATED, "syncOptions": ["Prune=confirm"]}, "", PRUNED, "confirm"),
    ],
)
def test_sync_policy_decides_whether_a_removed_object_is_pruned(
    repository, policy, annotation, effect, detail
):
    before = {**SHOP, "out/shop/data.yaml": volume(annotation), "apps/shop.yaml": application(policy=policy)}
    report = repository.diff(before, {"out/shop/data.yaml": None})
    assert effects(report) == {(VOLUME, effect, "eu")}
    assert detail in volume_verdict(report)["words"]
    assert dangers(report) == ({"data-deleted"} if effect == PRUNED else set())
    assert report["notes"] == []


@pytest.mark.parametrize(
    ("automated", "changes", "effect"),
    [
        ({"prune": True}, {"out/shop/.keep": ""}, LEFT),
        ({"prune": True, "allowEmpty": True}, {"out/shop/.keep": ""}, PRUNED),
        ({"prune": True, "allowEmpty": True}, {}, LEFT),
    ],
)
def test_last_objects_are_pruned_only_with_allow_empty_and_a_directory(
    repository, automated, changes, effect
):
    before = {**SHOP, "apps/shop.yaml": application(policy={"automated": automated})}
    assert volume_verdict(repository.diff(before, {**dict.fromkeys(SHOP), **changes}))["effect"] == effect


@pytest.mark.parametrize(
    ("finalizer", "annotation", "parent_policy", "effect"),
    [
        (False, "", AUTOMATED, LEFT),
        (True, "", AUTOMATED, PRUNED),
        (True, "Prune=false", AUTOMATED, PRUNED),
        (True, "Delete=false", AUTOMATED, LEFT),
        (True, "", {}, LEFT),
    ],
)
def test_removed_application_deletes_its_objects_only_through_its_finalizer(
    repository, finalizer, annotation, parent_policy, effect
):
    before = {
        "out/shop/data.yaml": volume(annotation),
        "apps/shop.yaml": application(finalizer=finalizer),
        "apps/root.yaml": application("apps", name="root", cluster="in-cluster", policy=parent_policy),
    }
    assert effects(repository.diff(before, {"apps/shop.yaml": None})) == {(VOLUME, effect, "eu")}


def test_application_that_moves_out_of_its_parent_is_deleted(repository):
    shop = application(finalizer=True)
    before = {
        **SHOP,
        "apps/shop.yaml": shop,
        "apps/root.yaml": application("apps", name="root", cluster="in-cluster"),
    }
    report = repository.diff(before, {"apps/shop.yaml": None, "apps/disabled/shop.yaml": shop})
    assert volume_verdict(report)["effect"] == PRUNED


@pytest.mark.parametrize(("finalizer", "expected"), [(False, set()), (True, {(VOLUME, PRUNED, "eu")})])
def test_removed_parent_deletes_its_applications_only_through_its_finalizer(repository, finalizer, expected):
    root = application("apps", name="root", cluster="in-cluster", finalizer=finalizer)
    before = {
        "out/shop/data.yaml": volume(),
        "apps/shop.yaml": application(finalizer=True),
        "root.yaml": root,
    }
    assert effects(repository.diff(before, {"root.yaml": None})) == expected


@pytest.mark.parametrize(
    ("suffix", "effect"), [("/background", PRUNED), ("/foreground", PRUNED), ("-x", LEFT)]
)
def test_finalizer_cascades_with_either_propagation_policy(repository, suffix, effect):
    shop = application()
    shop["metadata"]["finalizers"] = [FINALIZER + suffix]
    assert (
        volume_verdict(repository.diff({**SHOP, "apps/shop.yaml": shop}, {"apps/shop.yaml": None}))["effect"]
        == effect
    )


def test_application_is_not_empty_while_another_source_may_have_objects(repository):
    shop = application()
    chart = {"repoURL": "https://charts.example.com", "chart": "web", "targetRevision": "1.0.0"}
    shop["spec"]["sources"] = [shop["spec"].pop("source"), chart]
    report = repository.diff({**SHOP, "out/shop/.keep": "", "apps/shop.yaml": shop}, dict.fromkeys(SHOP))
    assert volume_verdict(report)["effect"] == PRUNED
    assert (dangers(report), report["not_evaluated"]) == ({"data-deleted"}, [])


@pytest.mark.parametrize(
    ("name", "content"), [("app.jsonnet", "{}"), ("broken.yaml", "apiVersion: v1\nkind: [\n")]
)
def test_application_is_not_empty_while_it_has_an_unread_file(repository, name, content):
    before = {**SHOP, f"out/shop/{name}": content, "apps/shop.yaml": application()}
    assert volume_verdict(repository.diff(before, dict.fromkeys(SHOP)))["effect"] == PRUNED


def test_application_with_only_a_hook_left_is_empty(repository):
    hook = deployment(name="migrate")
    hook["metadata"]["annotations"] = {"argocd.argoproj.io/hook": "PreSync"}
    before = {**SHOP, "out/shop/hook.yaml": hook, "apps/shop.yaml": application()}
    assert "allowEmpty" in volume_verdict(repository.diff(before, dict.fromkeys(SHOP)))["words"]


def test_emptied_application_and_delete_hook_are_risks(repository):
    hook = deployment(name="wipe")
    hook["metadata"]["annotations"] = {"argocd.argoproj.io/hook": "PreDelete"}
    shop = application(policy={"automated": {"prune": True, "allowEmpty": True}})
    report = repository.diff(
        {**SHOP, "out/shop/hook.yaml": hook, "apps/shop.yaml": shop}, dict.fromkeys(SHOP)
    )
    assert "application-emptied" in {risk["rule"] for risk in volume_verdict(report)["risks"]}
    (verdict,) = repository.diff({}, {"apps/shop.yaml": None})["verdicts"]
    assert "delete-hook-runs" in {risk["rule"] for risk in verdict["risks"]}


@pytest.mark.parametrize(
    ("options", "effect"), [([], PATCHED), (["ServerSideApply=true"], "refused by the API server")]
)
def test_sync_options_decide_whether_a_new_strategy_is_refused(repository, options, effect):
    web = deployment()
    web["spec"]["strategy"] = {"type": "Recreate"}
    before = {**SHOP, "apps/shop.yaml": application(policy={"syncOptions": options})}
    assert repository.diff(before, {"out/shop/web.yaml": web})["verdicts"][0]["effect"] == effect


def test_root_application_that_its_own_directory_omits_is_compared(repository):
    def root(**policy):
        return application(
            "out", name="root", policy=policy, directory={"recurse": True, "exclude": "root.yaml"}
        )

    report = repository.diff({**SHOP, "out/root.yaml": root()}, {"out/root.yaml": root(automated={})})
    assert effects(report) == {("Application.argoproj.io argocd/root", PATCHED, "in-cluster")}


def test_enabling_an_application_whose_files_also_move_prunes_nothing(repository):
    root = application("apps", name="root", cluster="in-cluster")
    before = {
        "out/old/data.yaml": volume(),
        "apps/root.yaml": root,
        "disabled/shop.yaml": application("out/old"),
    }
    changes = {"out/old/data.yaml": None, "out/shop/data.yaml": volume(), "disabled/shop.yaml": None}
    assert effects(repository.diff(before, {**changes, "apps/shop.yaml": application()})) == {
        (VOLUME, CREATED, "eu")
    }


def test_applications_of_one_name_in_two_namespaces_keep_their_own_policies(repository):
    other = application("out/other", policy={})
    other["metadata"]["namespace"] = "team"
    before = {**SHOP, "out/other/web.yaml": deployment(name="other"), "apps/all.yaml": [application(), other]}
    assert effects(repository.diff(before, {"out/shop/data.yaml": None})) == {(VOLUME, PRUNED, "eu")}


def test_change_to_an_object_that_a_later_source_overrides_has_no_effect(repository):
    shop = application()
    shop["spec"]["sources"] = [shop["spec"].pop("source"), {"repoURL": URL, "path": "out/more"}]
    before = {**SHOP, "out/more/web.yaml": deployment(5), "apps/shop.yaml": shop}
    assert repository.diff(before, {"out/shop/web.yaml": deployment(0)})["verdicts"] == []


def test_application_never_prunes_a_crd(repository):
    before = {**SHOP, "out/shop/crd.yaml": crd(), "apps/shop.yaml": application()}
    (verdict,) = repository.diff(before, {"out/shop/crd.yaml": None})["verdicts"]
    assert verdict["effect"] == LEFT


@pytest.mark.parametrize(
    "changes",
    [
        {"apps/shop.yaml": application(directory={"exclude": "{data,other}.yaml"})},
        {"apps/shop.yaml": application(directory={"include": "web.*"})},
        {"out/shop/data.yaml": None, "out/shop/nested/data.yaml": volume()},
        {"out/shop/data.yaml": None, "out/elsewhere/data.yaml": volume(namespace="shop")},
        {"out/shop/data.yaml": "# +argocd:skip-file-rendering\n" + json.dumps(volume())},
    ],
)
def test_object_that_leaves_the_source_of_its_application_is_pruned(repository, changes):
    report = repository.diff({**SHOP, "apps/shop.yaml": application()}, changes)
    assert effects(report) == {(VOLUME, PRUNED, "eu")}


def test_object_can_move_within_recursive_and_multiple_sources(repository):
    shop = application(directory={"recurse": True})
    shop["spec"]["sources"] = [shop["spec"].pop("source"), {"repoURL": URL, "path": "out/more"}]
    moved = {"out/shop/nested/data.yaml": volume(), "out/more/web.yaml": deployment()}
    assert (
        repository.diff({**SHOP, "apps/shop.yaml": shop}, {**dict.fromkeys(SHOP), **moved})["verdicts"] == []
    )


def test_object_that_moves_to_another_application_can_be_pruned_on_the_way(repository):
    before = {**SHOP, "apps/all.yaml": [application(), application("out/db", name="db")]}
    report = repository.diff(before, {"out/shop/data.yaml": None, "out/db/data.yaml": volume()})
    assert dangers(report) == {"application-changed"}


def test_new_destination_namespace_prunes_and_new_cluster_leaves_objects_behind(repository):
    moved = application()
    moved["spec"]["destination"]["namespace"] = "store"
    before = {"out/shop/data.yaml": volume(), "apps/shop.yaml": application()}
    report = repository.diff(before, {"apps/shop.yaml": moved})
    assert effects(report) == {(VOLUME, PRUNED, "eu"), ("PersistentVolumeClaim store/data", CREATED, "eu")}
    report = repository.diff({}, {"apps/shop.yaml": application(cluster="us")})
    assert effects(report) == {("PersistentVolumeClaim store/data", LEFT, "eu"), (VOLUME, CREATED, "us")}


def test_application_of_another_repository_does_not_sync_a_directory_of_the_same_name(repository):
    other = application(name="other", cluster="us", repoURL="https://example.com/team/another.git")
    repository.commit({**SHOP, "apps/all.yaml": [other, application()]})
    git(repository.root, "remote", "add", "origin", "git@example.com:team/config")
    assert effects(repository.diff({"README": ""}, {"out/shop/data.yaml": None})) == {(VOLUME, PRUNED, "eu")}


def test_without_a_matching_remote_a_mirror_counts_as_this_repository_and_a_neighbor_does_not(repository):
    applications = [
        application("out/shop"),
        application("apps", name="root"),
        application(name="mirrored", cluster="us", repoURL="https://mirror.example/config.git"),
        application(name="neighbor", cluster="asia", repoURL="https://example.com/team/another.git"),
    ]
    report = repository.diff({**SHOP, "apps/all.yaml": applications}, {"out/shop/data.yaml": None})
    assert {cluster for verdict in report["verdicts"] for cluster in verdict["clusters"]} == {"eu", "us"}


def test_switch_to_a_mirror_is_not_evaluated_unless_the_mirror_is_a_git_remote(repository):
    mirror = "https://mirror.example/config.git"
    repository.commit({**SHOP, "apps/shop.yaml": application()})
    git(repository.root, "remote", "add", "origin", URL)
    report = repository.diff({"README": ""}, {"apps/shop.yaml": application(repoURL=mirror)})
    assert [entry["reason"] for entry in report["not_evaluated"]] == [
        "its repoURL changes from example.com/team/config to mirror.example/config"
    ]
    git(repository.root, "remote", "add", "mirror", mirror)
    assert repository.diff_exit_code() == 0


@pytest.mark.parametrize(
    ("policy", "effect"),
    [
        ({}, PRUNED),
        ({"preserveResourcesOnDeletion": True}, LEFT),
        ({"applicationsSync": "create-update"}, LEFT),
    ],
)
def test_removed_directory_of_a_git_generator_deletes_its_application(repository, policy, effect):
    clusters = {"list": {"elements": [{"cluster": "eu"}, {"cluster": "us"}]}}
    apps = {"git": {"repoURL": URL, "directories": [{"path": "out/*"}]}}
    template = application("{{path}}", name="{{cluster}}-{{path.basename}}", cluster="{{cluster}}")
    generated = application_set({"matrix": {"generators": [clusters, apps]}}, template, syncPolicy=policy)
    before = {"out/db/data.yaml": volume(), "out/shop/web.yaml": deployment(), "apps/all.yaml": generated}
    assert effects(repository.diff(before, {"out/db/data.yaml": None})) == {(VOLUME, effect, "eu", "us")}


@pytest.mark.parametrize(("policy", "effect"), [({}, PRUNED), ({"applicationsSync": "create-only"}, LEFT)])
def test_generated_application_is_compared_as_an_object(repository, policy, effect):
    def generated(*names):
        template = application(name="{{name}}", repoURL="https://charts.example.com", chart="db")
        return application_set(
            {"list": {"elements": [{"name": name} for name in names]}}, template, syncPolicy=policy
        )

    report = repository.diff({"out/all.yaml": generated("shop", "blog")}, {"out/all.yaml": generated("shop")})
    assert ("Application.argoproj.io argocd/blog", effect, "in-cluster") in effects(report)
    assert dangers(report) == ({"data-deleted"} if effect == PRUNED else set())


def test_cluster_generator_reads_the_secrets_of_the_repository(repository):
    def secret(tier):
        labels = {"argocd.argoproj.io/secret-type": "cluster", "tier": tier}
        data = {"name": "eu", "server": "https://eu.example.com"}
        return {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": "eu", "labels": labels},
            "stringData": data,
        }

    template = application(name="shop-{{name}}")
    template["spec"]["destination"] = {"server": "{{server}}", "namespace": "shop"}
    generated = application_set({"clusters": {"selector": {"matchLabels": {"tier": "prod"}}}}, template)
    before = {"out/shop/data.yaml": volume(), "apps/all.yaml": generated, "apps/eu.yaml": secret("prod")}
    assert effects(repository.diff(before, {"apps/eu.yaml": secret("test")})) == {(VOLUME, PRUNED, "eu")}


HEADER = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n"


def test_braces_in_the_data_of_a_rendered_object_are_not_a_template(repository):
    config = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "c"},
        "data": {"a": "{{ .Values.a }}"},
    }
    assert effects(repository.diff(SHOP, {"out/c.yaml": config})) == {("ConfigMap c", CREATED, "out")}


@pytest.mark.parametrize(
    "text",
    [
        HEADER + "<<<<<<< ours\n  name: '{{ a }}'\n=======\n  name: b\n>>>>>>> theirs\n",
        HEADER + "  name: web\n labels: {}\n",
        HEADER + "  namespace: shop\n",
        HEADER + "  name: web\n  annotations:\n    summary: {{ $labels.instance }} is down\n",
    ],
)
def test_file_that_becomes_invalid_is_refused_with_its_line(repository, text):
    with pytest.raises(UserError, match=r"^out/shop/web.yaml:\d+:\d+: "):
        repository.diff(SHOP, {"out/shop/web.yaml": text})


def test_change_to_one_of_two_definitions_of_an_object_is_reported(repository):
    before = {"out/a.yaml": deployment(), "out/b.yaml": deployment()}
    assert effects(repository.diff(before, {"out/a.yaml": deployment(3)})) == {
        ("Deployment.apps web", PATCHED, "out")
    }


def test_unsynced_copy_of_a_synced_object_does_not_prune_it(repository):
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}
    before = {**SHOP, "out/shop/namespace.yaml": namespace, "apps/shop.yaml": application()}
    assert repository.diff(before, {"out/bootstrap/namespace.yaml": namespace})["verdicts"] == []


def test_symlink_is_followed_only_inside_the_repository(repository):
    (repository.root.parent / "outside.yaml").write_text(json.dumps(volume()))
    repository.write({"shared/web.yaml": deployment(), "out/.keep": ""})
    (repository.root / "out/web.yaml").symlink_to("../shared/web.yaml")
    repository.commit({})
    (repository.root / "out/data.yaml").symlink_to("../../outside.yaml")
    report = repository.diff({}, {"shared/web.yaml": deployment(3)})
    assert effects(report) == {("Deployment.apps web", PATCHED, "out")}


@pytest.mark.parametrize(
    ("group", "verb", "expected"),
    [
        ("example.com", "list", set()),
        ("example.com", "*", set()),
        ("argoproj.io", "create", {"more-rights"}),
        ("", "list", {"more-rights"}),
    ],
)
def test_wildcard_role_is_a_danger_unless_it_covers_only_ordinary_custom_resources(
    repository, group, verb, expected
):
    role = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "r"}}
    role["rules"] = [{"apiGroups": [group], "resources": ["*"], "verbs": [verb]}]
    assert dangers(repository.diff(SHOP, {"out/role.yaml": role})) == expected


def test_secret_values_are_hidden(repository):
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": "s"},
        "stringData": {"pw": "hunter2"},
    }
    report = repository.diff(SHOP, {"out/secret.yaml": secret})
    assert dangers(report) == {"secret-in-git"}
    assert "hunter2" not in json.dumps(report)


def test_directory_without_manifests_is_refused(repository):
    with pytest.raises(UserError, match="out contains no Kubernetes manifests"):
        repository.diff({"rendered/web.yaml": deployment()}, {})
