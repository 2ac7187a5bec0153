import pytest

from charts_py.contract.settings.delivery import ArgoCd, LayerSettings
from charts_py.resources.argocd.overrides import held_regions


@pytest.mark.parametrize(
    ("overridden", "settings", "expected"),
    [
        ("b", {}, {"c": ("b",), "d": ("b",)}),
        ("ac", {}, {"b": ("a",), "d": ("a", "c")}),
        ("b", {"wave_sizes": (1, 2)}, {"d": ("b",)}),
        ("a", {"lost_regions": ("a",)}, {}),
        ("d", {"lost_regions": ("a",)}, {"a": ("d",)}),
        ("a", {"region_by_region": False}, {}),
    ],
)
def test_override_holds_only_the_later_waves_of_its_layer(overridden, settings, expected):
    layers = {"core": LayerSettings(overrides=dict.fromkeys(overridden, "1" * 40))}
    argocd = ArgoCd(mode="hub", layers=layers, **settings)
    assert held_regions(argocd, "core", list("abcd")) == expected
    assert held_regions(argocd, "dwcp", list("abcd")) == {}
