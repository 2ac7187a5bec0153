import os

import pytest

from charts_py.inputs.kustomizations import find_references, read_regular_file


def references(files, directory="app"):
    return find_references(directory, lambda path: files[path].encode() if path in files else None)


@pytest.mark.parametrize(
    "settings",
    [
        "resources: [x.yaml]",
        "Resources: [./x.yaml]",
        "patches: [{path: x.yaml}]",
        "patchesStrategicMerge: [x.yaml]",
        "replacements: [{path: x.yaml}]",
        "openapi: {path: x.yaml}",
        "configMapGenerator: [{files: [key=x.yaml]}]",
        "secretGenerator: [{envs: [x.yaml]}]",
        "helmCharts: [{additionalValuesFiles: [x.yaml]}]",
        'transformers: ["kind: PatchTransformer\\npath: x.yaml"]',
    ],
)
def test_a_file_is_found_in_each_field_that_can_name_one(settings):
    found = references({"app/kustomization.yaml": settings})
    assert found.files == {"app/x.yaml"}


def test_bases_are_followed_once_even_in_a_cycle():
    found = references(
        {
            "app/kustomization.yaml": "resources: [../base]",
            "base/kustomization.yml": "resources: [web.yaml, ../app]",
        }
    )
    assert set(found.kustomizations) == {"app/kustomization.yaml", "base/kustomization.yml"}
    assert found.files == {"base/web.yaml"}


def test_the_files_of_a_transformer_are_relative_to_the_kustomization_that_runs_it():
    found = references(
        {
            "app/kustomization.yaml": "transformers: [../shared]",
            "shared/kustomization.yaml": "resources: [patch.yaml]",
            "shared/patch.yaml": "kind: PatchTransformer\npath: replicas.yaml",
        }
    )
    assert found.files == {"shared/patch.yaml", "app/replicas.yaml"}


@pytest.mark.parametrize(
    "url",
    ["https://example.com/a.git//b?ref=v1", "github.com/acme/base?ref=v1", "git@example.com:acme/base.git"],
)
def test_a_remote_base_is_listed_with_or_without_a_scheme(url):
    assert references({"app/kustomization.yaml": f"resources: ['{url}']"}).remotes == {url}


@pytest.mark.parametrize(
    ("path", "is_included"),
    [
        ("kustomization.yaml", True),
        ("Kustomization", True),
        ("missing/kustomization.yaml", True),
        ("charts/web/values.yaml", True),
        ("charts-old/web/values.yaml", False),
        ("unlisted.yaml", False),
    ],
)
def test_only_the_files_that_a_build_can_read_are_included(path, is_included):
    found = references({"kustomization.yaml": "resources: [missing]\nhelmCharts: [{name: web}]"}, ".")
    assert found.include(path) is is_included


def test_a_base_is_resolved_from_the_target_of_a_symbolic_link(tmp_path):
    root = tmp_path.resolve()
    (root / "real/overlay").mkdir(parents=True)
    (root / "real/overlay/kustomization.yaml").write_text("resources: [../web.yaml]")
    (root / "link").symlink_to("real/overlay")
    found = find_references(f"{root}/link", read_regular_file, os.path.realpath)
    assert found.files == {f"{root}/link", f"{root}/real/web.yaml"}
