from pathlib import Path

import pytest

from charts_py.causes.setting_changes import ABSENT, diff_settings, transplant_setting
from charts_py.fleet.merge import setting_path
from charts_py.fleet.read import read_sources
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.inputs.positions import Mark

OLD = """\
version: 3.0.0
defaults:
  traces: {endpoint: "http://a"}
regions:
- name: one
  api: {minReplicas: 3}
- name: two
"""


def changes_between(old: str, new: str) -> list[tuple[object, ...]]:
    before, after = (read_yaml(text.encode(), "lab.yaml").root for text in (old, new))
    assert before is not None
    assert after is not None
    return [(each.path, each.mark.line, each.old, each.new) for each in diff_settings(before.value, after)]


def test_changed_value_is_reported_with_its_line() -> None:
    new = OLD.replace("http://a", "http://b").replace("3}", "4}")
    assert changes_between(OLD, new) == [
        (("defaults", "traces", "endpoint"), 3, "http://a", "http://b"),
        (("regions", 0, "api", "minReplicas"), 6, 3, 4),
    ]


def test_regions_are_compared_by_name() -> None:
    new = OLD.replace("- name: one", "- name: zero\n- name: one")
    assert changes_between(OLD, new) == [(("regions", 0), 5, ABSENT, {"name": "zero"})]
    assert changes_between(new, OLD) == [(("regions", "zero"), 5, {"name": "zero"}, ABSENT)]


def test_added_nested_mapping_is_reported_at_innermost_setting() -> None:
    new = OLD.replace("defaults:\n", "defaults:\n  dns: {shared: {host: x}}\n")
    assert changes_between(OLD, new) == [(("defaults", "dns", "shared", "host"), 3, ABSENT, "x")]


def test_null_value_and_region_order_count_as_changes() -> None:
    assert changes_between(OLD, f"{OLD}  traces: null\n") == [(("regions", 1, "traces"), 8, ABSENT, None)]
    swapped = OLD.replace("- name: two\n", "").replace("- name: one", "- name: two\n- name: one")
    assert changes_between(OLD, swapped) == [(("regions",), 5, ["one", "two"], ["two", "one"])]


def test_reverting_every_change_restores_old_file() -> None:
    new = OLD.replace("3.0.0", "3.1.0").replace("  api: {minReplicas: 3}", "  dns: {shared: {host: x}}")
    before, after = (read_yaml(text.encode(), "lab.yaml").root for text in (OLD, f"{new}- name: three\n"))
    assert before is not None
    assert after is not None
    data = after.value
    for edit in diff_settings(before.value, after):
        assert data != before.value
        data = transplant_setting(data, before.value, edit.stable_path)
    assert data == before.value


def test_added_comment_is_not_a_change() -> None:
    assert changes_between(OLD, f"# ours\n{OLD}") == []


FLEET = """\
environment: lab
version: 3.0.0
defaults:
  api: {maxReplicas: 9}
regions:
  - name: one
    api:
      minReplicas: 4
  - name: two
"""


@pytest.mark.parametrize(
    ("region", "setting", "path", "mark"),
    [
        (0, ("api", "minReplicas"), ("regions", 0, "api", "minReplicas"), (8, 20)),
        (1, ("api", "maxReplicas"), ("defaults", "api", "maxReplicas"), (4, 22)),
        (0, ("api", "host"), ("regions", 0, "api", "host"), (7, 5)),
        (1, ("dwcp", "acp", "nodes"), ("regions", 1, "dwcp", "acp", "nodes"), (9, 5)),
        (1, (), ("regions", 1), (9, 5)),
    ],
)
def test_setting_path_returns_where_it_is_written_or_would_be(
    tmp_path: Path, region: int, setting: tuple[str, ...], path: tuple[str | int, ...], mark: tuple[int, int]
) -> None:
    (tmp_path / "lab.yaml").write_text(FLEET)
    (file,) = read_sources(tmp_path)

    assert setting_path(file.root, region, setting) == path
    assert file.root.mark_of(path) == Mark(*mark)
