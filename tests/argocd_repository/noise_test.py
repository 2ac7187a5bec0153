"""Routine changes get no false risk, and their risky variants still get one."""

import pytest

from tests.argocd_repository.manifests import SHOP, URL, application, deployment, metadata
from tests.repository import git

APPLICATION = {"apps/shop.yaml": application()}


def risks(report, rule):
    return [risk for verdict in report["verdicts"] for risk in verdict["risks"] if risk["rule"] == rule]


def manifest(api_version, kind, name, **fields):
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata(name), **fields}


@pytest.mark.parametrize(
    ("old_strategy", "replicas", "ignored", "severities"),
    [
        ("RollingUpdate", 1, "/spec/paused", ["warning"]),
        ("Recreate", 1, "/spec/paused", ["notice"]),
        ("Recreate", 0, "/spec/paused", []),
        ("Recreate", 0, "/spec/replicas", ["notice"]),
    ],
)
def test_downtime_depends_on_the_old_strategy_and_the_pods(
    repository, old_strategy, replicas, ignored, severities
):
    def web(strategy, image):
        workload = deployment(replicas)
        workload["spec"]["strategy"] = {"type": strategy}
        workload["spec"]["template"]["spec"]["containers"][0]["image"] = image
        return {"out/shop/web.yaml": workload}

    shop = application()
    shop["spec"]["ignoreDifferences"] = [{"group": "apps", "kind": "Deployment", "jsonPointers": [ignored]}]
    report = repository.diff(
        {"apps/shop.yaml": shop, **web(old_strategy, "web:1.0")}, web("Recreate", "web:1.1")
    )
    assert [risk["severity"] for risk in risks(report, "downtime-on-update")] == severities


@pytest.mark.parametrize(
    ("verb", "resource", "severity"), [("get", "secrets", "warning"), ("impersonate", "users", "danger")]
)
def test_resource_name_is_reported_and_lowers_the_risk_only_for_secrets(repository, verb, resource, severity):
    rule = {"apiGroups": [""], "resources": [resource], "verbs": [verb], "resourceNames": ["admin"]}
    role = manifest("rbac.authorization.k8s.io/v1", "ClusterRole", "reader", rules=[rule])
    (risk,) = risks(repository.diff({**SHOP, **APPLICATION}, {"out/shop/role.yaml": role}), "more-rights")
    assert risk["severity"] == severity
    assert risk["consequence"].endswith(f"{verb} {resource} named admin")


@pytest.mark.parametrize(("key", "is_blocked"), [("theme", False), ("queue", True)])
def test_pod_needs_only_the_addresses_in_the_keys_that_it_mounts(repository, key, is_blocked):
    web = deployment()
    source = {"name": "settings", "items": [{"key": key, "path": "file"}]}
    web["spec"]["template"]["spec"]["volumes"] = [{"name": "settings", "configMap": source}]
    objects = [
        web,
        deployment(name="queue"),
        manifest("v1", "Service", "queue", spec={"selector": {"app": "queue"}, "ports": [{"port": 5672}]}),
        manifest("v1", "ConfigMap", "settings", data={"theme": "dark", "queue": "amqp://queue:5672"}),
    ]
    policy = manifest("networking.k8s.io/v1", "NetworkPolicy", "deny", spec={"podSelector": {}})
    report = repository.diff({**APPLICATION, "out/shop/all.yaml": objects}, {"out/shop/deny.yaml": policy})
    assert bool(risks(report, "connection-blocked")) == is_blocked


def test_manifest_that_nothing_syncs_is_not_called_unchanged(repository):
    repository.commit({**SHOP, **APPLICATION})
    repository.write({"out/shop/manual/web.yaml": deployment(name="manual")})
    for options in ((), ("--markdown",)):
        _, output = repository.run("diff", "HEAD", "--directory", "out", *options)
        assert "out/shop/manual/web.yaml" in output
        assert "without changing an object" not in output


def test_move_between_mirrors_is_evaluated_after_the_printed_remedy(repository):
    mirror = URL.replace("example.com", "example.org")
    before = {**SHOP, **APPLICATION, "apps/blog.yaml": application(name="blog", cluster="us")}
    (entry,) = repository.diff(before, {"apps/shop.yaml": application(repoURL=mirror)})["not_evaluated"]
    assert "git remote add" in entry["remedy"]

    git(repository.root, "remote", "add", "origin", URL)
    git(repository.root, "remote", "add", "mirror", mirror)
    assert repository.report()["not_evaluated"] == []


def test_application_is_validated_against_the_project_in_its_own_file(repository):
    def installation(name, allowed_namespace):
        spec = {"destinations": [{"name": "*", "namespace": allowed_namespace}]}
        project = manifest("argoproj.io/v1alpha1", "AppProject", "default", spec=spec)
        return {f"out/boot/{name}.yaml": [project, application(name=name, cluster=name)]}

    repository.commit({**SHOP, **installation("laptop", "shop"), **installation("server", "blog")})
    findings = repository.validate({})["findings"]
    refused = {each["file"] for each in findings if each["rule"] == "argo-destination-not-allowed"}
    assert refused == {"out/boot/server.yaml"}


@pytest.mark.usefixtures("tools")
@pytest.mark.parametrize("path", ["out/shop/old.yaml", "out/patches/old.yaml"])
@pytest.mark.parametrize(
    "patch",
    [
        manifest("apps/v1", "Deployment", "web", spec={"replicas": 3}),
        manifest("argoproj.io/v1alpha1", "Application", "blog", spec={"destination": {"name": "us"}}),
        manifest("argoproj.io/v1alpha1", "ApplicationSet", "all", spec={"generators": [{"matrix": {}}]}),
    ],
    ids=lambda patch: patch["kind"],
)
def test_patch_is_an_error_only_if_it_is_deployed_as_an_object(repository, path, patch):
    def kustomization(*more):
        return {"out/shop/kustomization.yaml": {"resources": ["data.yaml", *more]}}

    repository.commit({**SHOP, **kustomization(), path: patch})
    status, output = repository.run("validate", "out")
    assert (status, path in output) == (0, True)

    repository.write({**kustomization("used.yaml"), path: None, "out/shop/used.yaml": patch})
    assert repository.run("validate", "out")[0] == 1


@pytest.mark.parametrize(("namespace", "warnings"), [("shop", 0), ("shpo", 1)])
def test_namespace_that_a_guessed_cluster_uses_exists(repository, namespace, warnings):
    before = {f"out/{cluster}/web.yaml": deployment(namespace="shop") for cluster in ("eu", "us")}
    report = repository.diff(before, {"out/api.yaml": deployment(name="api", namespace=namespace)})
    assert len(risks(report, "finding-introduced")) == warnings


def test_renamed_directory_of_applications_stays_the_same_cluster(repository):
    def environment(name, directory):
        root = application(directory, name="root")
        shop = application(f"out/{name}")
        for each in (root, shop):
            each["spec"]["destination"] = {"name": "in-cluster", "namespace": "shop"}
        return {
            f"root-{name}.yaml": root,
            f"{directory}/shop.yaml": shop,
            f"out/{name}/web.yaml": deployment(),
        }

    before = {**environment("dev", "apps/development"), **environment("prod", "apps/production")}
    report = repository.diff(before, {"apps/development/shop.yaml": None, **environment("dev", "apps/dev")})
    assert report["verdicts"] == []
