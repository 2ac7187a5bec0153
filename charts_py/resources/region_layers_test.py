from charts_py.resources.region_layers import manifests
from tests.lab import lab


def test_default_region_has_no_optional_components() -> None:
    always = {"namespaces", "priority-classes", "network-policies", "operator", "api", "consensus"}
    assert {layer: set(components) for layer, components in manifests(lab()).items()} == {
        "core": always,
        "dwcp": {"dwcp"},
    }
