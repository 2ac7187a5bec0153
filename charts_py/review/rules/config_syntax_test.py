"""The diff warns if a file in a ConfigMap stops parsing."""

import pytest

from tests.fakes.reviewed_change import manifest, ratings

WARNING = "warning config-unparsable"


def config(key, content, name="web"):
    return [manifest("ConfigMap", name, {"data": {key: content}})]


@pytest.mark.parametrize(
    ("key", "old", "new", "is_reported"),
    [
        ("app.yaml", "a: 1", "a: 1\n b: 2", True),
        ("app.yml", "a: 1", "a: \0", True),
        ("app.json", "[1]", "[1,]", True),
        pytest.param("app.json", "[1]", "[" * 5000, True, id="deep"),
        ("app.yaml", "a: 1", "a: !secret name\n---\nb: 2", False),
        ("app.yaml", "{% if a %}", "{% if b %}", False),
        ("app.txt", "[1]", "[1", False),
    ],
)
def test_only_a_file_that_stops_parsing_is_reported(key, old, new, is_reported):
    assert (WARNING in ratings(config(key, old), config(key, new))) == is_reported


def test_generated_config_map_is_compared_with_its_predecessor():
    old = config("app.json", "[1]", "web-5g7h9k2m4t")
    assert WARNING in ratings(old, config("app.json", "[1", "web-b2c4d6f8g9"))
    assert WARNING not in ratings(old, config("app.json", "[1", "api-b2c4d6f8g9"))
