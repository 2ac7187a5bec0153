import json
from pathlib import PurePath

import pytest

from charts_py.contract.program.user_error import UserError
from charts_py.renderers import process, sandbox, tree
from charts_py.renderers.errors import NotRenderedError
from charts_py.renderers.source import Request, SourceType
from tests.fakes.source_repositories import chart, commit, config_map, git, write


def request(path="app", build_options="", sources=(), **settings):
    return Request(
        settings={"path": path, **settings},
        application="shop",
        namespace="sales",
        build_options=build_options,
        sources=sources,
    )


def failure(repository, source):
    with pytest.raises(NotRenderedError) as raised:
        repository.render(source)
    return raised.value


@pytest.mark.parametrize(
    ("files", "settings", "expected"),
    [
        ({"app/web.yaml": ""}, {}, SourceType.DIRECTORY),
        ({"app/Chart.yaml": ""}, {}, SourceType.HELM),
        ({"app/Chart.yaml": "", "app/kustomization.yml": ""}, {}, SourceType.KUSTOMIZE),
        ({"app/Kustomization": ""}, {"directory": {"recurse": False}}, SourceType.KUSTOMIZE),
        ({"app/Kustomization": ""}, {"directory": {"include": "*.yaml"}}, SourceType.DIRECTORY),
        ({"app/web.yaml": ""}, {"helm": {"valueFiles": []}}, SourceType.DIRECTORY),
        ({"app/web.yaml": ""}, {"kustomize": {"forceCommonLabels": True}}, SourceType.DIRECTORY),
        ({"app": PurePath("web"), "web/Chart.yaml": ""}, {}, SourceType.DIRECTORY),
        ({"app/Chart.yaml": ""}, {"plugin": {}}, SourceType.PLUGIN),
        ({"app/Chart.yaml": "", "app/.argocd-source.yaml": "directory: {}"}, {}, SourceType.DIRECTORY),
    ],
)
def test_the_type_of_a_source_is_detected_as_argo_cd_does(open_repository, files, settings, expected):
    assert open_repository(files).detect(request(**settings)).type is expected


def test_override_files_are_merged_in_order_and_cannot_move_the_source(open_repository):
    repository = open_repository(
        {
            "app/.argocd-source.yaml": "path: other\nhelm: {releaseName: first, skipCrds: null}",
            "app/.argocd-source-shop.yaml": "helm: {releaseName: second}",
            "app/.argocd-source-other.yaml": "helm: {releaseName: third}",
        }
    )
    source = repository.detect(request(helm={"skipCrds": True, "namespace": "x"}))
    assert source.settings == {"path": "app", "helm": {"releaseName": "second", "namespace": "x"}}


def test_the_fields_of_an_override_file_match_in_any_case(open_repository):
    """Argo CD Image Updater writes `forcestring`."""
    overrides = "helm: {parameters: [{name: tag, value: '1', forcestring: true}], valuesObject: {Name: a}}"
    source = open_repository({"app/.argocd-source.yaml": overrides}).detect(request())
    parameter = {"name": "tag", "value": "1", "forceString": True}
    assert source.options == {"parameters": [parameter], "valuesObject": {"Name": "a"}}


def test_the_inputs_of_a_chart_include_dependencies_and_values_but_not_its_neighbours(open_repository):
    dependency = "dependencies: [{name: lib, repository: 'file://../lib'}]"
    used = {
        **chart("app", metadata=dependency),
        **chart("lib"),
        "app/.argocd-source.yaml": "helm: {fileParameters: [{name: text, path: /text.txt}]}",
        "text.txt": "",
        "env/shop.yaml": PurePath("../real.yaml"),
        "real.yaml": "",
        "layers/deep/a.yaml": "",
    }
    repository = open_repository({**used, **chart("app2"), "env/other.yaml": "", "layers/a.txt": ""})
    helm = {"valueFiles": ["missing.yaml", "../env/$ARGOCD_APP_NAME.yaml", "$values/layers/**/*.yaml"]}
    assert repository.find_inputs(request(helm=helm, sources=[{"ref": "values"}])).paths == set(used)


def test_the_inputs_of_a_remote_chart_are_its_local_values_files(open_repository):
    repository = open_repository({"values.yaml": "", "other.yaml": ""}, is_local=lambda s: s["ref"] == "here")
    helm = {"valueFiles": ["$there/other.yaml", "other.yaml", "$here/values.yaml"]}
    source = request(chart="web", helm=helm, sources=[{"ref": "here"}, {"ref": "there"}])
    assert repository.find_inputs(source).paths == {"values.yaml"}


def test_the_inputs_of_a_kustomization_include_what_the_application_adds(open_repository):
    used = {
        "app/kustomization.yaml": "resources: [../link]\nhelmCharts: [{name: web}]",
        "app/patch.yaml": "",
        "link": PurePath("base"),
        "base/kustomization.yaml": "resources: [web.yaml]",
        "base/web.yaml": "",
        "extra/kustomization.yaml": "kind: Component",
        **chart("app/charts/web"),
    }
    repository = open_repository({**used, "base/unlisted.yaml": "", **chart("app/charts/unused")})
    options = {"components": ["../extra"], "patches": [{"path": "patch.yaml"}]}
    assert repository.find_inputs(request(kustomize=options)).paths == set(used)


@pytest.mark.parametrize("name", [".argocd-source.yaml", "kustomization.yaml", "Chart.yaml"])
def test_an_invalid_file_is_an_input(open_repository, name):
    assert open_repository({f"app/{name}": "a: ["}).find_inputs(request()).paths == {f"app/{name}"}


@pytest.mark.parametrize("is_committed", [True, False])
def test_a_file_past_the_size_limit_is_refused(open_repository, monkeypatch, tmp_path, is_committed):
    monkeypatch.setattr(tree, "MAX_FILE_BYTES", 10)
    base = commit(tmp_path / "deploy", {"large": "x" * 100, "small": "y"})
    files = open_repository({}, commit=base if is_committed else "").tree
    with pytest.raises(NotRenderedError, match="large is larger than"):
        files.read("large")
    assert files.read("small") == b"y"


@pytest.mark.parametrize("field", ["resources: [maps.yaml]", "patches: [{path: maps.yaml}]"])
def test_a_utf_16_file_whose_documents_kustomize_would_drop_is_refused(
    tools, open_repository, tmp_path, field
):
    write(tmp_path / "deploy", {"app/kustomization.yaml": field})
    (tmp_path / "deploy/app/maps.yaml").write_text(f"{config_map('a')}\n---\n{config_map('b')}", "utf-16")
    error = failure(open_repository({}), request())
    assert str(error) == (
        "The file app/maps.yaml is in UTF-16, so kustomize reads only its first document. Save it as UTF-8."
    )


def test_kustomize_reads_utf_16_with_one_document_or_as_data(tools, open_repository, tmp_path):
    generator = (
        "configMapGenerator: [{name: data, files: [maps.yaml], options: {disableNameSuffixHash: true}}]"
    )
    write(tmp_path / "deploy", {"app/kustomization.yaml": f"resources: [one.yaml]\n{generator}"})
    (tmp_path / "deploy/app/one.yaml").write_text(config_map("one"), "utf-16")
    (tmp_path / "deploy/app/maps.yaml").write_text(f"{config_map('a')}\n---\n{config_map('b')}", "utf-16")
    objects = open_repository({}).render(request()).objects
    assert {each.manifest["metadata"]["name"] for each in objects} == {"one", "data"}


def test_a_missing_tool_is_reported_with_its_remedy(open_repository, monkeypatch, tmp_path):
    repository = open_repository(chart("app"))
    monkeypatch.setenv("PATH", str(tmp_path))
    error = failure(repository, request())
    assert (error.reason, error.is_broken) == ("helm is not on PATH.", False)


@pytest.mark.parametrize("files", [{".cache/sources/v1/chart-0": ""}, {".cache": PurePath("elsewhere")}])
def test_a_cache_that_a_commit_supplies_is_refused(open_repository, monkeypatch, tmp_path, files):
    commit(tmp_path / "deploy", files)
    monkeypatch.setenv("NOVACRON_CACHE_DIR", str(tmp_path / "deploy/.cache/sources"))
    with pytest.raises(UserError, match="Git tracks files in the cache directory"):
        open_repository({})


def test_an_untracked_cache_in_the_checkout_is_accepted(open_repository, monkeypatch, tmp_path):
    commit(tmp_path / "deploy", chart("app"))
    monkeypatch.setenv("NOVACRON_CACHE_DIR", str(tmp_path / "deploy/.cache/sources"))
    assert open_repository({".cache/sources/v1/chart-0": ""}).detect(request()).type is SourceType.HELM


def test_a_chart_is_rendered_at_the_commit_with_the_origin_of_each_object(tools, open_repository, tmp_path):
    base = commit(tmp_path / "deploy", {**chart("app"), "prod.yaml": "replicas: 2"})
    repository = open_repository({"prod.yaml": "replicas: 3"}, commit=base)
    rendering = repository.render(request(helm={"valueFiles": ["/prod.yaml"], "values": "debug: true"}))
    (rendered,) = rendering.objects
    assert rendered.manifest["metadata"] == {"name": "shop-app", "namespace": "sales"}
    assert json.loads(rendered.manifest["data"]["values"]) == {"replicas": 2, "debug": True}
    assert rendered.origin == "app/templates/values.yaml"
    assert not rendering.may_be_random


def test_a_random_function_is_noticed_in_templates_and_in_values(tools, open_repository):
    repository = open_repository({**chart("app"), **chart("random"), "random/templates/_a": "{{ uuidv4 }}"})
    assert repository.render(request("random")).may_be_random
    assert repository.render(request(helm={"values": "a: '{{ now }}'"})).may_be_random


def test_the_options_of_one_application_affect_neither_the_next_nor_the_checkout(
    tools, open_repository, tmp_path
):
    commit(
        tmp_path / "deploy", {"app/kustomization.yaml": "resources: [a.yaml]", "app/a.yaml": config_map("a")}
    )
    repository = open_repository({})
    patch = {"target": {"name": "a"}, "patch": "- {op: add, path: /data, value: {mode: x}}"}
    (edited,) = repository.render(request(kustomize={"namePrefix": "x-", "patches": [patch]})).objects
    (plain,) = repository.render(request()).objects
    assert (edited.manifest["metadata"]["name"], edited.manifest["data"]) == ("x-a", {"mode": "x"})
    assert (plain.manifest["metadata"]["name"], plain.origin) == ("a", "app/kustomization.yaml")
    assert git(tmp_path / "deploy", "status", "--porcelain") == ""


def test_an_invalid_template_is_broken_and_the_message_names_it(tools, open_repository):
    error = failure(open_repository({**chart("app"), "app/templates/a.yaml": "{{ nope }}"}), request())
    assert error.is_broken
    assert "app/templates/a.yaml:1" in error.reason


@pytest.mark.parametrize(
    ("files", "settings"),
    [
        ({**chart("app"), "app/templates/a.yaml": PurePath("../../../outside/a.yaml")}, {}),
        ({**chart("app"), "app/files": PurePath("../../outside")}, {}),
        ({**chart("app"), "app/loop": PurePath("loop")}, {}),
        (chart("app"), {"helm": {"valueFiles": ["../../outside/a.yaml"]}}),
        (chart("app"), {"helm": {"fileParameters": [{"name": "a", "path": "../../outside/a.yaml"}]}}),
        (chart("app", metadata="dependencies: [{name: a, repository: 'file://../../outside'}]"), {}),
        ({"app": PurePath("../outside")}, {}),
        ({"app/kustomization.yaml": "resources: [../../outside]"}, {}),
        ({"app/kustomization.yaml": "resources: [OUTSIDE/a.yaml]"}, {}),
        ({"app/kustomization.yaml": "configMapGenerator: [{name: a, files: [k=OUTSIDE/a.yaml]}]"}, {}),
        ({"app/kustomization.yaml": "helmGlobals: {chartHome: OUTSIDE}\nhelmCharts: [{name: a}]"}, {}),
        ({"app/kustomization.yaml": "resources: []"}, {"kustomize": {"components": ["../../outside"]}}),
    ],
)
def test_a_file_outside_the_repository_is_refused(tools, open_repository, tmp_path, files, settings):
    outside = tmp_path / "outside"
    write(outside, {"a.yaml": config_map("a"), "kustomization.yaml": "resources: [a.yaml]"})
    for name, content in files.items():
        files[name] = content.replace("OUTSIDE", str(outside)) if isinstance(content, str) else content
    options = "--enable-helm --load-restrictor LoadRestrictionsNone"
    error = failure(open_repository(files), request(build_options=options, **settings))
    assert "is outside the repository" in error.reason


@pytest.mark.parametrize(
    "files",
    [
        {"app/kustomization.yaml": "resources: [a.yaml]\nResources: []"},
        {"app/kustomization.yaml": "transformers: [t]", "app/t/kustomization.yaml": "patches: []"},
        {"app/kustomization.yaml": "transformers: [t.yaml]", "app/t.yaml": "kind: List\nitems: []"},
    ],
)
def test_a_kustomization_with_unknown_inputs_is_not_built(tools, open_repository, files):
    assert "cannot determine which files" in failure(open_repository(files), request()).reason


def test_an_exec_function_does_not_run_even_if_argo_cd_enables_it(tools, open_repository, tmp_path):
    script = tmp_path / "function"
    script.write_text(f"#!/bin/sh\ntouch '{tmp_path}/ran'\n")
    script.chmod(0o755)
    annotations = {"config.kubernetes.io/function": f"exec: {{path: '{script}'}}"}
    function = {"apiVersion": "a/v1", "kind": "F", "metadata": {"name": "f", "annotations": annotations}}
    files = {"app/kustomization.yaml": "generators: [f.yaml]", "app/f.yaml": json.dumps(function)}
    error = failure(open_repository(files), request(build_options="--enable-alpha-plugins --enable-exec"))
    assert "NovaCron runs no plugins" in error.reason
    assert not error.is_broken
    assert not (tmp_path / "ran").exists()


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ("{name: web, releaseName: --debug}", "starts with a hyphen"),
        ("{name: ../charts/web, releaseName: a}", "not a plain name"),
        ("{name: web, nameTemplate: '{{/* getHostByName */}}a'}", "needs a DNS lookup"),
    ],
)
def test_an_unsafe_name_in_helm_charts_is_refused(tools, open_repository, entry, message):
    files = {"app/kustomization.yaml": f"helmCharts: [{entry}]"}
    repository = open_repository({**files, **chart("app/charts/web")})
    assert message in failure(repository, request(build_options="--enable-helm")).reason


def test_a_template_that_does_not_finish_is_stopped(tools, open_repository, monkeypatch):
    monkeypatch.setattr(sandbox, "TIMEOUT_SECONDS", 0.5)
    loops = "{{ $a := until 9999 }}{{ range $a }}{{ range $a }}{{ range $a }}{{ end }}{{ end }}{{ end }}"
    error = failure(open_repository({**chart("app"), "app/templates/a.yaml": loops}), request())
    assert error.reason == "helm did not finish within 0.5 seconds."


def test_output_past_the_limit_is_refused(tools, open_repository, monkeypatch):
    monkeypatch.setattr(process, "MAX_OUTPUT_BYTES", 2**20)
    template = config_map("a") + 'data: {a: {{ repeat 2000000 "x" }}}'
    error = failure(open_repository({**chart("app"), "app/templates/a.yaml": template}), request())
    assert error.reason == "helm printed more than 1 MiB."


def commit_with_submodule(root, files, path):
    commit(root / path, {"prod.yaml": "a: 1"})
    return commit(root, files)


@pytest.mark.parametrize(
    "settings",
    [
        {"path": "vendor/shop/deploy"},
        {"helm": {"valueFiles": ["/vendor/shop/prod.yaml"], "ignoreMissingValueFiles": True}},
        {"helm": {"valueFiles": ["/vendor/*/prod.yaml"], "ignoreMissingValueFiles": True}},
        {"helm": {"valueFiles": ["/vendor/shop/*.yaml"], "ignoreMissingValueFiles": True}},
        {"path": "overlay"},
    ],
)
def test_a_submodule_is_an_input_that_is_not_evaluated(tools, open_repository, tmp_path, settings):
    files = {**chart("app"), "overlay/kustomization.yaml": "resources: [../vendor/shop/deploy]"}
    repository = open_repository({}, commit=commit_with_submodule(tmp_path / "deploy", files, "vendor/shop"))
    assert "vendor/shop" in repository.find_inputs(request(**settings)).paths
    error = failure(repository, request(**settings))
    assert "is in a Git submodule" in error.reason
    assert not error.is_broken


def test_a_local_dependency_is_packaged_as_helm_packages_it(tools, open_repository):
    dependency = "dependencies: [{name: lib, version: ^1.0.0, repository: 'file://../lib'}]"
    repository = open_repository({**chart("app", metadata=dependency), **chart("lib", "1.2.0")})
    assert len(repository.render(request()).objects) == 2

    ignoring = repository.with_files({"lib/.helmignore": b"templates/values.yaml"})
    assert len(ignoring.render(request()).objects) == 1

    error = failure(open_repository(chart("lib", "2.0.0")), request())
    assert error.is_broken
    assert "can't get a valid version" in error.reason


@pytest.mark.parametrize("pattern", ["*" * 30, "*a" * 30, "**/" * 30, "{a,*}" * 30])
def test_a_values_glob_with_many_wildcards_finishes(open_repository, pattern):
    path = f"values/{'a' * 60}.yaml"
    source = request(helm={"valueFiles": [f"/values/{pattern}.yml"]})
    assert path not in open_repository({**chart("app"), path: ""}).find_inputs(source).paths


def test_a_glob_with_too_many_alternatives_is_not_evaluated(open_repository):
    pattern = "{a,*}" * 30
    repository = open_repository(chart("app"))
    for source in (request(directory={"include": pattern}), request(helm={"valueFiles": [pattern]})):
        assert "too many alternatives" in repository.find_inputs(source).error.reason


def test_an_absolute_source_path_is_broken(open_repository):
    error = failure(open_repository(chart("app")), request("/app"))
    assert (error.is_broken, "is absolute" in error.reason) == (True, True)


def test_only_links_that_leave_the_repository_stop_argo_cd(open_repository):
    targets = {"a/inside": "../b", "a/loop": "loop", "a/up": "../../deploy/b", "absolute": "/b"}
    repository = open_repository({name: PurePath(target) for name, target in targets.items()})
    assert repository.tree.outside_links() == ["a/up", "absolute"]


@pytest.mark.parametrize(
    ("files", "settings", "field"),
    [
        ({}, {"tagPrefix": "shop/"}, "tagPrefix"),
        ({}, {"helm": {"parameters": [{"name": "a", "file": "b"}]}}, "helm.parameters[0].file"),
        ({"app/.argocd-source.yaml": "helm: {postRenderer: a}"}, {}, "helm.postRenderer"),
    ],
)
def test_a_source_with_an_unknown_field_is_not_evaluated(open_repository, files, settings, field):
    repository = open_repository({**chart("app"), **files})
    assert f"has the field {field}," in failure(repository, request(**settings)).reason
    inputs = repository.find_inputs(request(**settings))
    assert inputs.error
    assert inputs.paths >= set(chart("app"))


def test_an_error_does_not_quote_a_secret_as_bytes(tools, open_repository):
    files = {"app/kustomization.yaml": "secretGenerator: [{name: a, envs: [a]}]", "app/a": b"PIN=b\xe4r"}
    reason = failure(open_repository(files), request()).reason
    assert reason.endswith("line (hidden) has invalid utf8 bytes : (hidden).")


def test_a_placeholder_does_not_make_a_release_name_too_long(tools, open_repository):
    repository = open_repository(chart("app"))
    assert repository.render(request(helm={"releaseName": "a" * 48 + "-placeholder-pr"})).objects
    assert failure(repository, request(helm={"releaseName": "a" * 54})).is_broken
