"""The report of a chart shows its rotations, restarts and versions, and counts its version labels."""

import json

import pytest

from tests.argocd_repository.manifests import PATCHED, application, deployment, effects

pytestmark = pytest.mark.usefixtures("tools")

WEB = "Deployment.apps shop/web"
VERSION_LABEL = {"helm.sh/chart": "shop-{{ .Chart.Version }}"}


def chart(version="1.0.0", **fields):
    return {"out/shop/Chart.yaml": {"apiVersion": "v2", "name": "shop", "version": version, **fields}}


def template(manifest):
    return {f"out/shop/templates/{manifest['metadata']['name']}.yaml": json.dumps(manifest, indent=1)}


def labelled(kind, name, **fields):
    return template(
        {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "labels": VERSION_LABEL}, **fields}
    )


def printed(repository, *options):
    return repository.run("diff", "HEAD", "--directory", "out", *options)[1]


@pytest.mark.parametrize("is_respected", [False, True])
def test_random_values_rotate_and_restart_pods_unless_the_sync_ignores_them(repository, is_respected):
    web = deployment()
    web["spec"]["template"]["metadata"]["annotations"] = {"checksum/key": "{{ randAlpha 20 }}"}
    values = {"key": "{{ randAlpha 20 }}", "ini": "key = {{ randAlpha 20 }}", "password": "committed-earlier"}
    shop = application(policy={"syncOptions": [f"RespectIgnoreDifferences={json.dumps(is_respected)}"]})
    shop["spec"]["ignoreDifferences"] = [
        {"group": "*", "kind": "*", "jsonPointers": ["/stringData", "/spec/template/metadata/annotations"]}
    ]
    before = {
        "apps/shop.yaml": shop,
        **chart(),
        **template(web),
        **labelled("Secret", "key", stringData=values),
    }

    web["spec"]["replicas"] = 3
    report = repository.diff(before, template(web))
    if is_respected:
        assert effects(report) == {(WEB, PATCHED, "eu")}
    else:
        assert effects(report) == {(WEB, "rolling restart", "eu"), ("Secret shop/key", PATCHED, "eu")}
    assert printed(repository).count("random-value-rotated") == (0 if is_respected else 1)
    assert repository.diff_exit_code() == 0


@pytest.mark.parametrize("is_ignored", [False, True])
@pytest.mark.parametrize("old_secret", [{}, labelled("Secret", "db", stringData={"password": "fixed"})])
def test_first_random_value_of_a_secret_is_a_warning_unless_ignored(repository, old_secret, is_ignored):
    shop = application(policy={"syncOptions": [f"RespectIgnoreDifferences={json.dumps(is_ignored)}"]})
    shop["spec"]["ignoreDifferences"] = [{"kind": "Secret", "jsonPointers": ["/stringData"]}]
    repository.commit({"apps/shop.yaml": shop, **chart(), **template(deployment()), **old_secret})
    repository.write(labelled("Secret", "db", stringData={"password": "{{ randAlpha 20 }}"}))
    assert printed(repository).count("warning: random-value-rotated") == (0 if is_ignored else 1)


def relabelled_chart(web):
    web["spec"]["template"]["metadata"]["labels"] |= VERSION_LABEL
    files = {"apps/shop.yaml": application(), **chart(), **template(web)}
    for number in range(30):
        files |= labelled("ConfigMap", f"part-{number}")
    return files


def test_upgrade_shows_its_real_change_first_and_counts_the_version_labels(repository):
    changes = {**chart("1.0.1"), **labelled("ConfigMap", "part-9", data={"rate": "high"})}
    assert len(repository.diff(relabelled_chart(deployment()), changes)["verdicts"]) == 31

    for output in (printed(repository), printed(repository, "--markdown")):
        real_change, counted = output.split("30 objects change only version labels")
        assert "rate: high" in real_change
        assert "templates/part-9.yaml" in real_change
        assert WEB in counted
        assert "shop-1.0.0" not in output
        assert len(output.splitlines()) < 40
    assert "shop-1.0.0" in printed(repository, "--full")


def test_version_label_that_the_api_server_refuses_keeps_its_diff(repository):
    web = deployment()
    web["spec"]["selector"]["matchLabels"] |= VERSION_LABEL
    repository.diff(relabelled_chart(web), chart("1.0.1"))
    assert printed(repository).count("chart: shop-1.0.0") == 2


def dependency(version):
    return chart(dependencies=[{"name": "db", "version": version, "repository": "https://example.com"}])


def inflated_chart(version):
    entry = {"name": "db", "version": version, "repo": "https://example.com"}
    return {"out/shop/kustomization.yaml": {"helmCharts": [entry]}}


@pytest.mark.parametrize("files", [dependency, inflated_chart])
@pytest.mark.parametrize(("version", "rules"), [("3.3.0", []), ("4.0.0", ["major-version"])])
def test_version_of_an_included_chart_is_listed_even_without_the_chart(repository, files, version, rules):
    report = repository.diff({"apps/shop.yaml": application(), **files("3.2.0")}, files(version))
    assert [risk["rule"] for risk in report["risks"]] == rules
    assert f"db (chart): 3.2.0 -> {version} in eu" in printed(repository)


@pytest.mark.parametrize("is_updated", [False, True])
def test_new_dependency_version_counts_only_if_the_vendored_chart_has_it(repository, is_updated):
    def vendored(version):
        return {"out/shop/charts/lib/Chart.yaml": {"apiVersion": "v2", "name": "lib", "version": version}}

    def requiring(version):
        return chart(dependencies=[{"name": "lib", "version": version}])

    before = {"apps/shop.yaml": application(), **requiring("1.0.0"), **vendored("1.0.0")}
    repository.diff(before, {**requiring("1.1.0"), **vendored("1.1.0" if is_updated else "1.0.0")})
    output = printed(repository)
    assert ("1.0.0 -> 1.1.0" in output, "helm dependency update" in output) == (is_updated, not is_updated)
