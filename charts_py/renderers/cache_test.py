import json
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import PurePath

import pytest

from charts_py.renderers import downloads
from charts_py.renderers.cache import Cache
from charts_py.renderers.errors import NotRenderedError
from charts_py.renderers.kustomization import split_git_base
from charts_py.renderers.source import Request
from charts_py.renderers.tree import unpack_chart
from tests.fakes.source_repositories import chart, config_map, git, write
from tests.fakes.source_server import serve_sources
from tests.harness.processes import Supervisor
from tests.publishing.registry import PASSWORD, USER, Registry


@pytest.fixture
def server(tmp_path, monkeypatch):
    monkeypatch.setenv("HELM_CONFIG_HOME", str(tmp_path / "helm"))
    monkeypatch.setenv("HELM_CACHE_HOME", str(tmp_path / "helm"))
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path / "docker"))
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", str(tmp_path / "gitconfig"))
    with serve_sources(tmp_path / "server") as running:
        yield running


def helm(*arguments):
    result = subprocess.run(["helm", *map(str, arguments)], check=True, capture_output=True, text=True)
    return result.stdout + result.stderr


def request(**settings):
    return Request(settings=settings, application="shop", build_options="--enable-helm")


def names(rendering):
    return sorted(each.manifest["metadata"]["name"] for each in rendering.objects)


def cached_files(cache_directory):
    return [path for path in cache_directory.rglob("*") if not path.is_dir() or path.name != "v1"]


def test_remote_sources_need_one_fetch_and_then_render_without_the_network(tools, server, open_repository):
    server.add_chart(chart("web"))
    base = {"base/kustomization.yaml": "resources: [a.yaml]", "base/a.yaml": config_map("base")}
    server.add_commit("acme/base.git", {**base, "values.yaml": "replicas: 7"})
    write(server.directory, {"file.yaml": config_map("file")})
    charts, git_url = f"{server.url}/charts", f"{server.url}/acme/base.git"
    dependency = {"name": "web", "version": "1.0.0", "repository": charts}
    inflated = {"name": "web", "version": "1.0.0", "repo": charts, "releaseName": "inflated"}
    resources = [f"{git_url}//base?ref=main", f"{server.url}/file.yaml"]
    files = {
        **chart("wrapper", metadata=f"dependencies: {json.dumps([dependency])}"),
        "overlay/kustomization.yaml": json.dumps({"resources": resources, "helmCharts": [inflated]}),
    }
    remote_chart = {"repoURL": charts, "chart": "web", "targetRevision": "1.0.0"}
    with_ref = Request(
        settings={**remote_chart, "helm": {"valueFiles": ["$values/values.yaml"], "releaseName": "ref"}},
        sources=[{"repoURL": git_url, "ref": "values"}],
    )
    expected = [
        (request(**remote_chart), ["shop-web"]),
        (with_ref, ["ref-web"]),
        (request(path="wrapper"), ["shop-web", "shop-wrapper"]),
        (request(path="overlay"), ["base", "file", "inflated-web"]),
        (request(repoURL=git_url, path="base", targetRevision="main"), ["base"]),
    ]
    options = {"is_local": lambda settings: "repoURL" not in settings}

    for source, _ in expected:
        with pytest.raises(NotRenderedError, match="Run again with --fetch"):
            open_repository(files, **options).render(source)
    assert server.requests == []

    for fetch in (True, False):
        server.requests.clear()
        repository = open_repository(files, fetch=fetch, **options)
        assert [names(repository.render(source)) for source, _ in expected] == [each for _, each in expected]
    assert server.requests == []
    assert repository.render(with_ref).objects[0].manifest["data"]["values"] == '{"replicas":7}'


def test_a_values_schema_cannot_make_helm_use_the_network(tools, server, open_repository):
    schema = json.dumps({"allOf": [{"$ref": f"{server.url}/schema.json"}]})
    package = server.add_chart({**chart("lib"), "lib/values.schema.json": schema})
    files = {**chart("app"), "app/values.schema.json": schema, "app/charts/lib.tgz": package.read_bytes()}
    assert names(open_repository(files).render(request(path="app"))) == ["shop-app", "shop-lib"]
    assert server.requests == []


def test_a_local_values_schema_is_enforced(tools, open_repository):
    files = {**chart("app"), "app/values.schema.json": '{"required": ["image"]}'}
    with pytest.raises(NotRenderedError, match="image"):
        open_repository(files).render(request(path="app"))


@pytest.mark.parametrize(("versions", "newest"), [("1.x", "1.1.0"), ("*", "2.0.0"), ("", "2.0.0")])
def test_each_fetch_resolves_a_version_range_again(tools, server, open_repository, versions, newest):
    entry = {"name": "web", "version": versions, "repo": f"{server.url}/charts"}
    files = {"app/kustomization.yaml": json.dumps({"helmCharts": [entry]})}

    def rendered_version(*, fetch):
        rendering = open_repository(files, fetch=fetch).render(request(path="app"))
        return rendering.objects[0].manifest["data"]["version"]

    server.add_chart(chart("web", "1.0.0"))
    assert rendered_version(fetch=True) == "1.0.0"
    server.add_chart(chart("web", "1.1.0"))
    server.add_chart(chart("web", "2.0.0"))
    assert rendered_version(fetch=False) == "1.0.0"
    assert rendered_version(fetch=True) == newest


def test_a_lock_file_pins_a_range_until_the_dependencies_change(tools, server, open_repository, tmp_path):
    server.add_chart(chart("web", "1.0.0"))
    dependencies = f"dependencies: [{{name: web, version: '>=1.0.0', repository: '{server.url}/charts'}}]"
    files = chart("app", metadata=dependencies)
    assert names(open_repository(files, fetch=True).render(request(path="app"))) == ["shop-app", "shop-web"]

    helm("dependency", "update", tmp_path / "deploy/app")
    (tmp_path / "deploy/app/charts/web-1.0.0.tgz").unlink()
    server.add_chart(chart("web", "2.0.0"))
    rendering = open_repository({}, fetch=True).render(request(path="app"))
    assert {each.manifest["data"]["version"] for each in rendering.objects} == {"1.0.0"}

    with pytest.raises(NotRenderedError, match="does not match the dependencies"):
        open_repository(chart("app", metadata=dependencies.replace("1.0.0", "2.0.0"))).render(
            request(path="app")
        )


def test_charts_of_the_same_name_in_two_repositories_do_not_share_an_entry(tools, server):
    for repository in ("trusted", "other"):
        server.add_chart({**chart("web"), "web/values.yaml": f"from: {repository}"}, repository)
    for repository in ("trusted", "other"):
        Cache(fetch=True).chart(f"{server.url}/{repository}", "web", "1.0.0")
    files = unpack_chart(Cache().chart(f"{server.url}/trusted", "web", "1.0.0"), "web")
    assert files["values.yaml"] == b"from: trusted"


def test_a_private_chart_repository_uses_the_credentials_of_helm(tools, server):
    server.add_chart(chart("web"))
    server.credentials = "reader:hunter2"
    with pytest.raises(NotRenderedError, match="401"):
        Cache(fetch=True).chart(f"{server.url}/charts", "web", "1.0.0")
    helm("repo", "add", "private", f"{server.url}/charts/", "--username=reader", "--password=hunter2")
    assert "Chart.yaml" in unpack_chart(
        Cache(fetch=True).chart(f"{server.url}/charts", "web", "1.0.0"), "web"
    )


@pytest.mark.long(seconds=2)
def test_an_oci_chart_is_fetched_by_version_or_digest_with_the_login_of_helm(
    tools, server, open_repository, monkeypatch
):
    package = server.add_chart(chart("web"))
    with Supervisor() as supervisor:
        registry = Registry.start(supervisor)
        monkeypatch.setenv("SSL_CERT_FILE", str(registry.ca_bundle))
        by_version = request(repoURL=f"{registry.host}/charts", chart="web", targetRevision="1.0.0")
        with pytest.raises(NotRenderedError, match="could not be fetched"):
            open_repository({}, fetch=True).render(by_version)
        helm("registry", "login", registry.host, "--username", USER, "--password", PASSWORD)
        digest = helm("push", package, f"oci://{registry.host}/charts").partition("Digest: ")[2].split()[0]
        by_digest = request(repoURL=f"oci://{registry.host}/charts/web", path=".", targetRevision=digest)
        for source in (by_version, by_digest):
            open_repository({}, fetch=True).render(source)
    assert [names(open_repository({}).render(each)) for each in (by_version, by_digest)] == [["shop-web"]] * 2


def test_an_interrupted_download_leaves_no_entry(tools, server, cache_directory):
    server.add_chart(chart("web"))
    server.truncates = True
    cache = Cache(fetch=True)
    for download in (
        lambda: cache.chart(f"{server.url}/charts", "web", "1.0.0"),
        lambda: cache.git(f"{server.url}/base.git", "main"),
        lambda: cache.file(f"{server.url}/file.yaml"),
    ):
        with pytest.raises(NotRenderedError, match="could not be fetched"):
            download()
    assert cached_files(cache_directory) == []


def test_a_server_that_does_not_respond_times_out(tools, server, monkeypatch, cache_directory):
    monkeypatch.setattr(downloads, "TIMEOUT_SECONDS", 1)
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        pytest.raises(NotRenderedError, match="within 1 s"),
    ):
        Cache(fetch=True).chart(f"http://127.0.0.1:{silent.getsockname()[1]}", "web", "1.0.0")
    assert cached_files(cache_directory) == []


@pytest.mark.slow
def test_fetch_updates_a_branch_but_does_not_download_a_commit_again(server):
    url = f"{server.url}/base.git"
    first = server.add_commit(
        "base.git", {"a": "1", ".gitattributes": "a export-ignore", "link": PurePath("a")}
    )
    assert [Cache(fetch=True).git(url, ref).read("link") for ref in ("main", first)] == [b"1", b"1"]
    server.add_commit("base.git", {"a": "2"})
    server.requests.clear()
    assert [Cache().git(url, "main").read("a"), Cache(fetch=True).git(url, first).read("a")] == [b"1", b"1"]
    assert server.requests == []
    assert Cache(fetch=True).git(url, "main").read("a") == b"2"


@pytest.mark.slow
def test_a_private_git_repository_uses_the_credential_helper_of_git(server, tmp_path):
    server.add_commit("base.git", {"a": "1"})
    server.credentials = "reader:hunter2"
    with pytest.raises(NotRenderedError, match="could not be fetched"):
        Cache(fetch=True).git(f"{server.url}/base.git", "main")
    write(tmp_path, {"credentials": server.url.replace("://", "://reader:hunter2@") + "\n"})
    git(tmp_path, "config", "--global", "credential.helper", f"store --file '{tmp_path}/credentials'")
    assert Cache(fetch=True).git(f"{server.url}/base.git", "main").read("a") == b"1"


def test_threads_share_one_download_and_one_progress_message(server):
    write(server.directory, {"file.yaml": "a"})
    messages = []
    cache = Cache(fetch=True, progress=messages.append)
    with ThreadPoolExecutor(4) as pool:
        assert set(pool.map(cache.file, [f"{server.url}/file.yaml"] * 8)) == {b"a"}
    assert (server.requests, messages) == (["/file.yaml"], [f"Fetching the file {server.url}/file.yaml"])


def test_a_password_in_a_url_is_not_printed():
    with pytest.raises(NotRenderedError) as raised:
        Cache().git("https://reader:hunter2@git.example.com/base.git", "main")
    assert "https://git.example.com/base.git is not in the cache" in str(raised.value)


@pytest.mark.parametrize(
    ("method", "arguments", "message"),
    [
        ("chart", ("https://charts.example.com", "web", "1.x"), "no exact version"),
        ("chart", ("https://charts.example.com", "web", ""), "no exact version"),
        ("chart", ("https://charts.example.com", "--help", "1.0.0"), "unsupported address"),
        ("chart", ("s3://bucket", "web", "1.0.0"), "unsupported address"),
        ("git", ("file:///srv/base.git", "main"), "not supported"),
        ("git", ("https://git.example.com/base.git", "--help"), "not supported"),
        ("git", ("https://git.example.com/base.git", "v1.*"), "not supported"),
        ("file", ("file:///srv/values.yaml",), "unsupported address"),
    ],
)
def test_an_unsupported_reference_is_refused_before_the_cache_is_read(method, arguments, message):
    with pytest.raises(NotRenderedError, match=message):
        getattr(Cache(pinned_only=True), method)(*arguments)


@pytest.mark.parametrize(
    ("url", "expected"),
    [
        ("github.com/acme/base/a/b?ref=v1", ("https://github.com/acme/base", "v1", "a/b")),
        ("https://example.com/a/b/c//d?version=v1", ("https://example.com/a/b/c", "v1", "d")),
        ("git@example.com:a/b/c.git/d", ("git@example.com:a/b/c.git", "", "d")),
        ("ssh://git@example.com:22/a/b", ("ssh://git@example.com:22/a/b", "", ".")),
        ("git::https://example.com/a/b/_git/c/d?ref=x/y", ("https://example.com/a/b/_git/c", "x/y", "d")),
    ],
)
def test_a_remote_base_is_split_as_kustomize_splits_it(url, expected):
    assert split_git_base(url) == expected


def test_a_login_in_the_url_of_a_file_is_sent_and_never_printed(server):
    write(server.directory, {"values.yaml": "a"})
    server.credentials = "ci:hunter/2"
    url = server.url.replace("://", "://ci:{}@") + "/values.yaml"
    messages = []
    cache = Cache(fetch=True, progress=messages.append)
    assert cache.file(url.format("hunter%2F2")) == b"a"

    for password in ("hunter3", "hunter/2"):
        with pytest.raises(NotRenderedError) as raised:
            cache.file(url.format(password))
        messages.append(str(raised.value))
    assert "hunter" not in str(messages)


@pytest.mark.parametrize("length", [0, -100])
def test_a_damaged_entry_is_reported_and_fetch_repairs_it(tools, server, cache_directory, length):
    server.add_chart(chart("web"))
    revision = server.add_commit("base.git", {"a": "1"})
    for read in (
        lambda cache: cache.chart(f"{server.url}/charts", "web", "1.0.0"),
        lambda cache: cache.git(f"{server.url}/base.git", revision).read("a"),
    ):
        content = read(Cache(fetch=True))
        for entry in cached_files(cache_directory):
            entry.write_bytes(entry.read_bytes()[:length])
        with pytest.raises(NotRenderedError, match=r"damaged in the cache\. Run again with --fetch"):
            read(Cache())
        assert read(Cache(fetch=True)) == read(Cache()) == content


@pytest.mark.slow
@pytest.mark.parametrize("length", [7, 40])
def test_a_commit_that_the_server_does_not_advertise_is_fetched(server, tmp_path, length):
    old = server.add_commit("base.git", {"a": "1"})
    server.add_commit("base.git", {"a": "2"})
    git(tmp_path, "config", "--global", "protocol.version", "0")  # Version 2 allows any commit.
    assert Cache(fetch=True).git(f"{server.url}/base.git", old[:length]).read("a") == b"1"


def test_a_url_without_a_sign_of_git_is_a_file_or_else_a_base(tools, server, open_repository):
    base = {"base/kustomization.yaml": "resources: [a.yaml]", "base/a.yaml": config_map("base")}
    server.add_commit("acme/lib", base)
    write(server.directory, {"a/b/install": config_map("file")})
    resources = [f"{server.url}/acme/lib/base", f"{server.url}/a/b/install"]
    files = {"app/kustomization.yaml": json.dumps({"resources": resources})}
    for fetch in (True, False):
        assert names(open_repository(files, fetch=fetch).render(request(path="app"))) == ["base", "file"]


@pytest.mark.parametrize(
    ("settings", "message", "is_broken"),
    [
        ({"path": "plain", "directory": {"recurse": True}}, "Git submodule", False),
        ({"path": "base"}, "Git submodule", False),
        ({"path": "typo"}, "typo does not exist", True),
    ],
)
def test_a_remote_source_with_missing_files_is_not_empty(
    tools, server, open_repository, settings, message, is_broken
):
    server.add_commit("lib/plain/vendor", {"a.yaml": config_map("a")})
    server.add_commit("lib", {"base/kustomization.yaml": "resources: [../plain/vendor]"})
    repository = open_repository({}, fetch=True, is_local=lambda _: False)
    with pytest.raises(NotRenderedError, match=message) as raised:
        repository.render(request(repoURL=f"{server.url}/lib", **settings))
    assert raised.value.is_broken is is_broken


def test_the_chart_field_is_ignored_for_an_oci_url(open_repository):
    source = request(repoURL="oci://example.com/charts/shop", chart="other", targetRevision="1.0.0")
    with pytest.raises(NotRenderedError, match=r"chart shop 1\.0\.0 from oci://example\.com/charts is not"):
        open_repository({}).render(source)
