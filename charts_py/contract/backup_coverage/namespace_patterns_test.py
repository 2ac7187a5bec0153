from fnmatch import fnmatchcase

import pytest

from charts_py.contract.backup_coverage.namespace_patterns import to_name, to_pattern


@pytest.mark.parametrize(("name", "pattern"), [("shop", "sho[p]"), ("a", "[a]"), ("team-1", "team-[1]")])
def test_pattern_matches_only_its_namespace(name, pattern):
    assert (to_pattern(name), to_name(pattern)) == (pattern, name)
    candidates = [name, f"{name}s", f"my-{name}", name[:-1], f"{name[:-1]}x"]
    assert [each for each in candidates if fnmatchcase(each, pattern)] == [name]


@pytest.mark.parametrize("entry", ["*", "team-*", "team-[12]", "", "n" * 62])
def test_other_patterns_and_names_without_room_for_brackets_are_unchanged(entry):
    assert to_pattern(entry) == to_name(entry) == entry
