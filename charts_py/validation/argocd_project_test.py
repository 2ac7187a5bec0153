"""The project matcher decides as Argo CD does."""

import pytest
import yaml

from charts_py.validation.argocd_project import Destinations, allows_application_namespace, allows_source


@pytest.mark.parametrize(
    ("patterns", "is_allowed"),
    [
        (["*"], True),
        (["https://Example.com/team/deploy"], True),
        (["https://example.com/team/*"], True),
        (["https://example.com/*"], False),
        (["https://example.com/**"], True),
        (["!https://example.com/other/*"], True),
        (["*", "!https://example.com/team/dep[a-z]oy.git"], False),
        (["https://example.com/" + "*e" * 200], False),
        ([], False),
    ],
)
def test_source_needs_one_match_and_no_denial(patterns, is_allowed):
    assert allows_source({"sourceRepos": patterns}, "https://example.com/team/deploy.git") is is_allowed


@pytest.mark.parametrize(
    ("entries", "is_allowed"),
    [
        ("{name: eu, namespace: '!kube-system'}", True),
        ("{name: eu, namespace: '{blog,shop}'}", True),
        ("{name: eu, namespace: shop}, {name: '*', namespace: '!sh*'}", False),
        ("{name: eu, namespace: shop}, {server: '*', namespace: '!shop'}", False),
        ("{name: eu, namespace: shop}, {name: us, namespace: '!shop'}", True),
        ("{name: eu, namespace: shop}, {server: 'https://a', namespace: '!shop'}", True),
        ("{name: '!eu', server: '*', namespace: '*'}", False),
        ("{name: '!eu', namespace: blog}, {name: '*', namespace: '*'}", True),
        ("{name: '!us', namespace: '*'}", True),
        ("{name: us, server: '*', namespace: shop}", True),
        ("{name: us, server: 'https://a', namespace: shop}", False),
        ("{server: 'https://a', namespace: shop}", True),
        ("{namespace: shop}", False),
    ],
)
def test_destination_is_refused_only_if_no_server_of_the_cluster_would_help(entries, is_allowed):
    destinations = Destinations(yaml.safe_load(f"destinations: [{entries}]"))
    assert destinations.allow("name", "eu", "shop") is is_allowed


@pytest.mark.parametrize(
    ("pattern", "is_allowed"),
    [
        ("team-*", True),
        ("/^team-a+$/", True),
        ("/^(?!team)/", False),
        ("/(/", False),
        ("/(a+)+b/", False),
        ("!other", False),
    ],
)
def test_source_namespace_is_a_glob_or_a_regular_expression(pattern, is_allowed):
    assert allows_application_namespace({"sourceNamespaces": [pattern]}, "team-" + "a" * 50) is is_allowed
