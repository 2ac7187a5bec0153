from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from charts_py.contract.region import FleetSettings
from charts_py.contract.schema.load import load
from charts_py.fleet.merge import build_environment, deep_merge, merged_settings

TREES = st.recursive(
    st.integers() | st.text(max_size=2) | st.lists(st.integers(), max_size=2),
    lambda below: st.dictionaries(st.sampled_from("abc"), below, max_size=3),
    max_leaves=8,
)
MAPPINGS = st.dictionaries(st.sampled_from("abc"), TREES, max_size=3)


@pytest.mark.slow
@given(MAPPINGS, MAPPINGS)
def test_merge_applies_override_and_does_not_mutate_inputs(
    base: dict[str, Any], over: dict[str, Any]
) -> None:
    def contains(expected: Any, result: Any) -> bool:
        if isinstance(expected, dict):
            return isinstance(result, dict) and all(
                contains(value, result[key]) for key, value in expected.items()
            )
        return bool(expected == result)

    before = repr((base, over))
    assert contains(over, deep_merge(base, over))
    assert deep_merge(base, {}) == base == deep_merge({}, base)
    deep_merge(deep_merge(base, over), base)
    assert repr((base, over)) == before


FILE = {
    "environment": "lab",
    "version": "3.0.0",
    "home": "b",
    "regions": [
        {"name": "a", "network": {"dwcpEndpoint": "a.example:8888", "dwcpCIDRs": ["10.1.0.0/16"]}},
        {"name": "b"},
        {"name": "c", "network": {"dwcpEndpoint": "c.example:8888"}, "dwcp": {"enabled": False}},
    ],
}  # fmt: skip


def lab() -> Any:
    settings = [load(FleetSettings, merged_settings(region)) for region in FILE["regions"]]  # type: ignore[arg-type]  # FILE is plain data
    return build_environment(FILE, settings)


def test_peers_are_other_regions_with_dwcp_enabled_and_an_endpoint() -> None:
    peers = {region.name: [(p.region, p.endpoint, p.cidrs) for p in region.peers] for region in lab().regions}
    assert peers == {"a": [], "b": [("a", "a.example:8888", ("10.1.0.0/16",))], "c": []}


def test_only_home_region_lists_members() -> None:
    members = {region.name: [member.name for member in region.members] for region in lab().regions}
    assert members == {"a": [], "b": ["a", "b", "c"], "c": []}
