"""Only `--fetch` makes `novacron diff` and `novacron validate` use the network."""

import json
import shutil
import subprocess

import pytest

from tests.argocd_repository.manifests import CREATED, PATCHED, application, deployment, effects
from tests.fakes.source_repositories import chart, config_map
from tests.fakes.source_server import serve_sources
from tests.harness.processes import Supervisor
from tests.publishing.registry import PASSWORD, USER, Registry
from tests.review.small_fleet import SmallFleet

pytestmark = [pytest.mark.long(seconds=8), pytest.mark.usefixtures("tools")]

DIFF = ("diff", "HEAD", "--directory", ".", "--json", "--fail-on", "danger")
VALIDATE = ("validate", ".", "--json")


@pytest.fixture
def server(tmp_path, monkeypatch):
    for name in ("HELM_CONFIG_HOME", "HELM_CACHE_HOME", "DOCKER_CONFIG"):
        monkeypatch.setenv(name, str(tmp_path / "helm"))
    with serve_sources(tmp_path / "server") as running:
        yield running


def publish_base(server, name):
    files = {"base/kustomization.yaml": "resources: [a.yaml]", "base/a.yaml": config_map(name)}
    return f"resources: ['{server.url}/acme/base.git//base?ref={server.add_commit('acme/base.git', files)}']"


def applications(server, registry, version):
    def remote(name, url):
        manifest = application(name=name)
        manifest["spec"]["source"] = {"repoURL": url, "chart": "web", "targetRevision": version}
        return manifest

    package = server.add_chart(chart("web", version))
    subprocess.run(["helm", "push", package, f"oci://{registry.host}/charts"], check=True)
    return {
        "apps/charts.yaml": [
            remote("http", f"{server.url}/charts"),
            remote("oci", f"{registry.host}/charts"),
        ],
        "apps/git.yaml": application("overlay", name="git"),
        "overlay/kustomization.yaml": publish_base(server, f"base-{version[0]}"),
    }


def test_fetch_fills_the_cache_from_a_chart_repository_a_registry_and_a_git_server(
    repository, server, monkeypatch, capsys
):
    def run(*arguments):
        code, output = repository.run(*arguments)
        return code, json.loads(output)

    with Supervisor() as supervisor:
        registry = Registry.start(supervisor)
        monkeypatch.setenv("SSL_CERT_FILE", str(registry.ca_bundle))
        login = ["helm", "registry", "login", registry.host, "--username", USER, "--password", PASSWORD]
        subprocess.run(login, check=True)
        repository.commit({**applications(server, registry, "1.0.0"), "plain/web.yaml": deployment()})
        repository.write(applications(server, registry, "2.0.0"))

        code, report = run(*DIFF)
        remedies = {(each["application"], each["remedy"]) for each in report["not_evaluated"]}
        assert (code, remedies) == (1, {(name, "run again with --fetch") for name in ("git", "http", "oci")})
        findings = run(*VALIDATE)[1]["findings"]
        assert sum("Run again with --fetch" in each["message"] for each in findings) == 3
        assert server.requests == []

        validation = run(*VALIDATE, "--fetch")
        assert capsys.readouterr().err.count("Fetching the ") == 3
        fetched = run(*DIFF, "--fetch")
        assert capsys.readouterr().err.count("Fetching the ") == 3  # Only the base commit's sources are new.
    assert "--fetch" not in json.dumps(validation)
    assert (fetched[0], fetched[1]["not_evaluated"]) == (0, [])
    assert effects(fetched[1]) >= {
        ("ConfigMap shop/http-web", PATCHED, "eu"),
        ("ConfigMap shop/oci-web", PATCHED, "eu"),
        ("ConfigMap shop/base-2", CREATED, "eu"),
    }
    server.requests.clear()
    assert (run(*DIFF), run(*VALIDATE), server.requests) == (fetched, validation, [])


def test_remote_base_of_a_fleet_is_downloaded_by_synth_but_by_the_diff_only_with_fetch(
    server, tmp_path, cache_directory
):
    (tmp_path / "fleet").mkdir()
    fleet = SmallFleet.create(tmp_path / "fleet")
    kustomization = f"{publish_base(server, 'settings')}\nnamespace: shop"
    fleet.write({"fleet/manifests/lab/shop/kustomization.yaml": kustomization})
    fleet.set_objects()
    assert server.requests
    server.requests.clear()
    assert fleet.report(code=0)["risks"] == []  # Synth has filled the cache.

    shutil.rmtree(cache_directory)
    (risk,) = fleet.report(code=1)["risks"]
    assert "--fetch" in risk["fix"]
    assert server.requests == []
    fetched = fleet.report("--fetch", code=0)
    server.requests.clear()
    assert (fleet.report(code=0), server.requests) == (fetched, [])
