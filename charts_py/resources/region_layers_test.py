from charts_py.resources.region_layers import manifests
from tests.lab import lab


def test_a_region_has_nothing_of_what_its_fleet_file_does_not_ask_for() -> None:
    always = {"namespaces", "priority-classes", "network-policies", "operator", "api", "consensus"}
    assert {part: set(held) for part, held in manifests(lab()).items()} == {"core": always, "dwcp": {"dwcp"}}
