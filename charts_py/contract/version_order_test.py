from itertools import combinations

import pytest

from charts_py.contract.version_order import is_older, version_numbers


@pytest.mark.parametrize(
    "ascending",
    [
        "4.1.0-alpha 4.1.0-alpha.3 4.1.0-alpha.x 4.1.0-beta 4.1.0-beta.9 4.1.0-beta.10 4.1.0-rc.1 4.1.0",
        "v1.9.3-alpine 1.10.0-rc9-alpine 1.10.0-RC10-alpine 1.10.0-alpine 1.10.1+k3s1 2",
        "2025.3.0 2026.9.4 2026.10.1",
        "17 18beta1 18rc1 18",
    ],
)
def test_versions_are_ordered_by_numbers_and_then_by_prerelease(ascending):
    for older, newer in combinations(ascending.split(), 2):
        assert is_older(older, newer)
        assert not is_older(newer, older)


@pytest.mark.parametrize(
    "unordered",
    [
        "17 17.2 17.2.1-rc.1",
        "1.2.3 v1.2.3 1.2.3-alpine 1.2.3-devel 1.2.3+rc.1 1.2.3+9",
        "1.0.0-rc.1 latest 1b2c3d4 1234567 9812345",
        "1.0.4af3b2c 1.0.9c0ffee",
    ],
)
def test_floating_tags_variants_and_commits_have_no_order(unordered):
    for one, other in combinations(unordered.split(), 2):
        assert not is_older(one, other)
        assert not is_older(other, one)


def test_numbers_exclude_the_prefix_and_the_suffix():
    assert version_numbers("v1.33.2-gke.100") == (1, 33, 2)
    assert version_numbers("1.21.x") == (1, 21)
    assert version_numbers("1.x") == version_numbers("") == version_numbers("1." + "9" * 5000) == ()
