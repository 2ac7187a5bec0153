from charts_py.contract.region import FleetSettings
from tools.docgen.settings import settings, without_repeated_keys


def test_default_comes_from_the_enclosing_key_or_from_its_explanation():
    keys = {each.path: each for each in settings(FleetSettings)}
    assert keys["api.resources.requests.memory"].default == "`512Mi`"
    assert keys["consensus.resources.requests.memory"].default == "`1Gi`"
    assert keys["store.hosts[].name"].default == "**required**"
    assert keys["drill.day"][1:3] == ("integer, 1 to 28", "`1`")
    assert keys["consensus.rights"].default not in ("not set", "`[]`")


def test_repeated_object_refers_to_the_first_one_and_keeps_its_own_defaults():
    rows = {each.path: each.description for each in without_repeated_keys(list(settings(FleetSettings)))}
    assert "api.resources.requests.cpu" in rows
    assert "store.resources.requests.cpu" not in rows
    assert rows["store.resources"].endswith(
        "Same keys as `api.resources`, with its own defaults "
        "(`requests.cpu`: `250m`, `requests.memory`: `512Mi`, `limits.memory`: `2304Mi`)."
    )
    assert rows["store.volume"].endswith("Same keys as `consensus.volume`.")
    assert "postgresql.volume.size" in rows, "keys with another description are not repetitions"
