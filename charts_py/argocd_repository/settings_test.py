import pytest

from charts_py.argocd_repository.settings import parse_settings, schema_version, settings_for_change
from charts_py.argocd_repository.step6_accounting import suggestions
from charts_py.contract.third_party import KUBERNETES_VERSIONS
from charts_py.fleet.problem import FleetError

PLUGIN = b"plugins: [{name: builder, renderer: helm}]"


@pytest.mark.parametrize("content", [PLUGIN, b"exclude: [shop]", b"rootCharts: [{path: boot}]"])
def test_setting_that_can_hide_a_change_applies_only_after_the_merge(content):
    empty, settings = parse_settings(None), parse_settings(content)
    assert settings_for_change(empty, settings) == empty
    assert settings_for_change(settings, settings) == settings


def test_edited_plugin_mapping_applies_in_neither_version():
    edited = parse_settings(PLUGIN.replace(b"helm", b"kustomize"))
    assert settings_for_change(parse_settings(PLUGIN), edited).plugins == ()


@pytest.mark.parametrize(
    ("filled", "remaining"), [("YOUR_CLUSTER", "YOUR_API_SERVER"), ("YOUR_API_SERVER", "YOUR_CLUSTER")]
)
def test_printed_cluster_is_refused_until_both_placeholders_are_replaced(filled, remaining):
    text = suggestions.settings_text([suggestions.cluster([])]).replace(filled, "eu")
    with pytest.raises(FleetError, match=f"{remaining} is a placeholder"):
        parse_settings(text.encode())
    assert parse_settings(text.replace(remaining, "eu").encode()).clusters


@pytest.mark.parametrize(
    ("written", "expected"),
    [("v1.34.2-eks", "1.34"), ("1.29", KUBERNETES_VERSIONS[0]), ("1.99", KUBERNETES_VERSIONS[-1])],
)
def test_cluster_gets_the_nearest_schemas(written, expected):
    assert schema_version(written) == expected
