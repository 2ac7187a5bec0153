"""Sources that need KSOPS, helm-secrets or a config management plugin."""

import json

import pytest

from charts_py.renderers.errors import NotRenderedError
from charts_py.renderers.plugins import PluginSettings, UnmappedPluginError
from charts_py.renderers.source import Request
from tests.fakes.source_repositories import chart, config_map


def ciphertext(kind="str"):
    return f"ENC[AES256_GCM,data:AAAA,iv:BBBB,tag:CCCC,type:{kind}]"


def encrypted(**fields):
    return json.dumps({**fields, "sops": {"mac": ciphertext()}})


def request(**settings):
    return Request(settings={"path": "app", **settings}, application="shop")


def changed_paths(old, new):
    return {unread.path for unread in old.unread ^ new.unread}


GENERATOR = """\
apiVersion: viaduct.ai/v1
kind: ksops
metadata: {name: decrypt}
files: [login.yaml, opaque.yaml]
secretFrom:
  - metadata: {name: keys, annotations: {kustomize.config.k8s.io/needs-hash: "true"}}
    envs: [keys.env]
    binaryFiles: [cert=../shared/cert.bin]
"""
KSOPS = {
    "app/kustomization.yaml": "namespace: shop\nresources: [a.yaml]\ngenerators: [decrypt.yaml]",
    "app/a.yaml": config_map("a"),
    "app/decrypt.yaml": GENERATOR,
    "app/login.yaml": encrypted(kind="Secret", metadata={"name": "login"}, data={"password": ciphertext()}),
    "app/opaque.yaml": encrypted(kind=ciphertext(), metadata={"name": ciphertext()}),
    "app/keys.env": f"TOKEN={ciphertext()}\nsops_mac={ciphertext()}\n",
    "shared/cert.bin": encrypted(data=ciphertext()),
}
FUNCTION = GENERATOR.replace("kind: ksops", "kind: Ksops").replace(
    "name: decrypt", "name: decrypt, annotations: {config.kubernetes.io/function: 'exec: {path: ksops}'}"
)


@pytest.mark.parametrize(
    "entry", ["decrypt.yaml", json.dumps(GENERATOR), json.dumps(FUNCTION)], ids=["file", "inline", "function"]
)
def test_ksops_secrets_are_rendered_with_their_keys_and_without_values(tools, open_repository, entry):
    settings = KSOPS["app/kustomization.yaml"].replace("decrypt.yaml", entry)
    rendering = open_repository({**KSOPS, "app/kustomization.yaml": settings}).render(request())
    _, keys, login = (each.manifest for each in rendering.objects)
    assert (login["metadata"], login["data"]) == ({"name": "login", "namespace": "shop"}, {"password": ""})
    assert keys["metadata"]["name"].startswith("keys-")
    assert keys["data"] == {"TOKEN": "", "cert": ""}


def test_ksops_input_is_reported_only_if_it_changes_or_is_dropped(tools, open_repository):
    repository = open_repository(KSOPS)
    assert repository.find_inputs(request()).paths == set(KSOPS)
    before = repository.render(request())

    for path, old, new, expected in [
        ("app/a.yaml", "name: a", "name: b", set()),
        ("shared/cert.bin", "AAAA", "ZZZZ", {"shared/cert.bin"}),
        ("app/decrypt.yaml", ", opaque.yaml", "", {"app/opaque.yaml"}),
    ]:
        altered = repository.with_files({path: KSOPS[path].replace(old, new).encode()})
        assert changed_paths(before, altered.render(request())) == expected


@pytest.mark.parametrize(
    "prefix", ["", "secrets://", "secrets://?", "secrets+age-import-kubernetes://argocd/keys#key.txt?"]
)
def test_helm_secrets_values_become_placeholders_of_their_type(tools, open_repository, prefix):
    values = encrypted(password=ciphertext(), tls=ciphertext("bool"), host="a")
    secret = "kind: Secret\ndata: {password: {{ required `password` .Values.password | b64enc }}}"
    repository = open_repository({**chart("app"), "app/templates/a.yaml": secret, "prod.yaml": values})
    source = request(helm={"valueFiles": [f"{prefix}../prod.yaml"]})
    assert "prod.yaml" in repository.find_inputs(source).paths

    rendering = repository.render(source)
    secret, config = (each.manifest["data"] for each in rendering.objects)
    assert secret == {"password": ""}
    expected = {"host": "a", "password": "novacron-encrypted", "replicas": 1, "tls": True}
    assert json.loads(config["values"]) == expected
    assert [unread.path for unread in rendering.unread] == ["prod.yaml"]


def test_order_of_encrypted_values_files_is_a_change(tools, open_repository):
    values = encrypted(password=ciphertext())
    repository = open_repository({**chart("app"), "app/a": values, "app/b": values})
    old, new = (repository.render(request(helm={"valueFiles": list(order)})) for order in ("ab", "ba"))
    assert changed_paths(old, new) == {"app/a", "app/b"}


def test_chart_that_rejects_a_placeholder_is_not_called_broken(tools, open_repository):
    schema = '{"properties": {"key": {"minLength": 32}}}'
    files = {**chart("app"), "app/values.schema.json": schema, "app/a": encrypted(key=ciphertext())}
    with pytest.raises(NotRenderedError) as raised:
        open_repository(files).render(request(helm={"valueFiles": ["a"]}))
    assert not raised.value.is_broken


@pytest.mark.parametrize("url", ["s3://bucket/a.yaml", "secrets://vals!a.yaml", "secrets:///etc/a.yaml"])
def test_values_url_of_another_plugin_can_read_any_file(open_repository, url):
    inputs = open_repository(chart("app")).find_inputs(request(helm={"valueFiles": [url]}))
    assert "does not resolve" in inputs.error.reason
    assert inputs.paths == set(chart("app"))


def test_suggested_mapping_renders_the_source_of_a_plugin(tools, open_repository):
    files = {
        "app/kustomization.yaml": "resources: [../base]",
        "base/kustomization.yaml": "helmCharts: [{name: web, releaseName: a}]",
        **chart("base/charts/web"),
    }
    source = request(plugin={"name": "build"})
    unmapped = open_repository(files, plugins=[PluginSettings(name="other", renderer="kustomize")])
    with pytest.raises(UnmappedPluginError) as raised:
        unmapped.render(source)
    assert unmapped.find_inputs(source).error

    mapped = open_repository({}, plugins=[raised.value.suggestion])
    assert [each.manifest["metadata"]["name"] for each in mapped.render(source).objects] == ["a-web"]
    assert mapped.find_inputs(source).paths == set(files)


def test_arguments_of_a_mapped_plugin_and_the_files_that_they_name_are_unread(tools, open_repository):
    plugin = PluginSettings(renderer="helm", value_files=("common.yaml",))
    files = {**chart("app"), "app/common.yaml": "replicas: 5", "prod.yaml": "a: 1"}
    repository = open_repository(files, plugins=[plugin])
    source = request(plugin={"env": [{"name": "ARGS", "value": "-f ../prod.yaml"}]})
    rendering = repository.render(source)
    assert rendering.objects[0].manifest["data"]["values"] == '{"replicas":5}'
    assert {unread.path for unread in rendering.unread} == {"", "prod.yaml"}
    assert "prod.yaml" in repository.find_inputs(source).paths


def test_files_of_a_source_choose_between_the_mappings_of_one_name(open_repository):
    plugins = [PluginSettings(renderer="helm"), PluginSettings(renderer="kustomize")]
    files = {**chart("app"), "overlay/kustomization.yaml": "", "plain/a.yaml": ""}
    repository = open_repository(files, plugins=plugins)
    types = [repository.detect(request(path=path, plugin={})).type for path in ("app", "overlay", "plain")]
    assert types == ["helm", "kustomize", "plugin"]
