"""A cluster Secret in Git is no evidence that Argo CD has no other clusters."""

import pytest

from charts_py.argocd_repository.settings import FILE as SETTINGS
from tests.argocd_repository.manifests import (
    SHOP,
    application,
    application_set,
    cluster_secret,
    dangers,
    deployment,
    not_evaluated,
    states,
    volume,
)

BEFORE = {**SHOP, "out/lite/web.yaml": deployment(), "apps/hub.yaml": cluster_secret("hub", role="hub")}
ALL = {"clusters": {}}
HUBS = {"clusters": {"selector": {"matchLabels": {"role": "hub"}}}}
SHOPS = {"clusters": {"selector": {"matchLabels": {"role": "shop"}}}}
FILTERED = {**ALL, "selector": {"matchLabels": {"name": "east"}}}
MERGED = {"merge": {"mergeKeys": ["name"], "generators": [ALL, {"list": {"elements": [{"name": "east"}]}}]}}


def shops(generator, path="out/shop"):
    template = application(path, name="shop-{{.name}}", cluster="{{.name}}")
    return {"apps/all.yaml": application_set(generator, template, goTemplate=True)}


@pytest.mark.parametrize(
    ("old", "new"),
    [
        pytest.param(shops(SHOPS), shops(SHOPS, "out/lite"), id="unmatched selector"),
        pytest.param(shops(FILTERED), shops(FILTERED, "out/lite"), id="unmatched post selector"),
        pytest.param(shops(MERGED), shops(MERGED, "out/lite"), id="unmatched merge entry"),
        pytest.param(shops(SHOPS), {"apps/all.yaml": None}, id="deleted"),
        pytest.param(shops(ALL), shops(HUBS), id="narrower selector"),
        pytest.param(
            shops(ALL), shops(ALL, 'out/{{if eq .name "east"}}lite{{else}}shop{{end}}'), id="condition"
        ),
    ],
)
def test_edited_set_is_not_evaluated_if_an_unknown_cluster_can_be_affected_differently(repository, old, new):
    report = repository.diff({**BEFORE, **old}, new)
    assert not_evaluated(report) == {("apps/all.yaml", "all")}
    assert "clusters:" in report["suggested_settings"]


def test_known_cluster_stands_for_the_others_if_all_get_the_same_source(repository):
    report = repository.diff({**BEFORE, **shops(HUBS)}, shops(HUBS, "out/lite"))
    assert (dangers(report), not_evaluated(report)) == ({"data-deleted"}, set())


def test_listed_clusters_count_as_complete_only_after_the_merge(repository):
    listed = {SETTINGS: {"clusters": [{"name": "hub", "server": "https://hub.example.com"}]}}
    assert not_evaluated(repository.diff({**BEFORE, **shops(SHOPS)}, {**listed, **shops(SHOPS, "out/lite")}))
    assert not not_evaluated(repository.diff({}, shops(SHOPS)))


def test_known_reader_of_a_file_does_not_hide_the_unknown_clusters(repository):
    before = {**BEFORE, **shops(SHOPS), "apps/demo.yaml": application(policy={})}
    assert not_evaluated(repository.diff(before, {"out/shop/data.yaml": None})) == {
        ("out/shop/data.yaml", "all")
    }


def test_directory_that_no_cluster_can_read_is_not_deployed(repository):
    expected = {
        "out/sites/hub/data.yaml": "evaluated",
        "out/sites/east/data.yaml": "not evaluated",
        "out/drafts/data.yaml": "not deployed",
    }
    before = {"apps/hub.yaml": BEFORE["apps/hub.yaml"], **shops(HUBS, "out/sites/{{.name}}")}
    before |= dict.fromkeys(expected, volume())
    assert states(repository.diff(before, dict.fromkeys(expected, volume("Prune=false")))) == expected


def encrypted_secret(**labels):
    secret = cluster_secret("east", **labels)
    return {"apps/east.yaml": {**secret, "stringData": {"name": "ENC[AES256_GCM,data:a]"}}}


def test_unreadable_cluster_secret_is_a_further_cluster_of_the_sets_that_select_it(repository):
    before = {**BEFORE, **encrypted_secret(role="hub"), **shops(HUBS)}
    assert not_evaluated(repository.diff(before, shops(HUBS, "out/lite"))) == {("apps/all.yaml", "all")}
    assert not_evaluated(repository.diff({}, encrypted_secret(role="shop"))) == {("apps/east.yaml", "all")}
    assert not not_evaluated(repository.diff({}, shops(HUBS)))
