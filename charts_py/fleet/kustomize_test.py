import json

import pytest

from charts_py.fleet import kustomize, rendering
from charts_py.renderers.conftest import tools
from tests.fakes.source_repositories import commit

__all__ = ["tools"]


def test_fleet_never_gets_the_empty_secrets_that_stand_in_for_ksops(tools, tmp_path):
    files = {
        "kustomization.yaml": "generators: [decrypt.yaml]",
        "decrypt.yaml": "{apiVersion: viaduct.ai/v1, kind: ksops, files: [login.yaml]}",
        "login.yaml": "{kind: Secret, metadata: {name: login}}",
    }
    commit(tmp_path, files)
    with pytest.raises(kustomize.BuildError, match="needs KSOPS"):
        kustomize.build(tmp_path / "kustomization.yaml", "--enable-helm")


def test_base_is_found_through_an_absolute_link_outside_the_repository(tools, tmp_path, monkeypatch):
    files = {
        "repository/shop/kustomization.yaml": "resources: [../linked]",
        "shared/overlay/kustomization.yaml": "{namePrefix: a-, resources: [../base]}",
        "shared/base/kustomization.yaml": "configMapGenerator: [{name: b, envs: [values]}]",
        "shared/base/values": "size=1",
    }
    for name, content in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(content)
    (tmp_path / "repository/linked").symlink_to(tmp_path / "shared/overlay")
    monkeypatch.chdir(tmp_path / "repository")
    kustomization = tmp_path / "repository/shop/kustomization.yaml"

    assert json.loads(kustomize.build(kustomization))["data"] == {"size": "1"}
    with rendering.untrusted(fetch=False), pytest.raises(rendering.NotBuiltError, match="outside the repo"):
        kustomize.build(kustomization)


def test_build_without_options_has_the_limits_of_the_renderer(tools, tmp_path, monkeypatch):
    monkeypatch.setattr("charts_py.renderers.sandbox.TIMEOUT_SECONDS", 0)
    (tmp_path / "kustomization.yaml").write_text("configMapGenerator: [{name: a}]")
    with pytest.raises(kustomize.BuildError, match="did not finish within 0 seconds"):
        kustomize.build(tmp_path / "kustomization.yaml")


def test_base_with_a_file_url_is_refused_with_the_remedy(tools, tmp_path):
    commit(tmp_path, {"kustomization.yaml": "resources: ['file:///srv/shared//base']"})
    with pytest.raises(kustomize.BuildError, match=r"file:///srv/shared//base is not .* a relative path"):
        kustomize.build(tmp_path / "kustomization.yaml")
