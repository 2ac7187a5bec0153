import errno
from pathlib import Path

import pytest

from charts_py.contract import path_checks

each_check = pytest.mark.parametrize(
    "check", ["exists", "is_dir", "is_file", "is_block_device", "is_symlink"]
)


@each_check
def test_result_equals_that_of_pathlib(tmp_path, check):
    (tmp_path / "file").touch()
    for link, target in {"to-file": "file", "to-directory": ".", "broken": "missing", "loop": "loop"}.items():
        (tmp_path / link).symlink_to(target)
    absent = [tmp_path / name for name in ("missing", "file/below", "null\0")]
    for path in (tmp_path, *tmp_path.iterdir(), *absent, *Path("/dev").glob("*da")):
        assert getattr(path_checks, check)(path) is getattr(path, check)(), path


@each_check
def test_other_error_is_not_mistaken_for_a_missing_file(tmp_path, check):
    # Unlike a missing permission, this error also occurs for root.
    with pytest.raises(OSError) as raised:
        getattr(path_checks, check)(tmp_path / ("x" * 300))
    assert raised.value.errno == errno.ENAMETOOLONG


@pytest.mark.parametrize("pattern", ["*", "[!.]*.yaml", "*/*", "*/*/", "a/*/c.yaml", "*/b/**/*.yaml", "no/*"])
def test_matches_equal_those_of_pathlib(tmp_path, pattern):
    for name in ("top.yaml", ".hidden.yaml", "a/one.yaml", "a/b/c.yaml", "a/b/d/e.yaml"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / "link").symlink_to("a")
    (tmp_path / "broken").symlink_to("missing")
    assert sorted(path_checks.glob(tmp_path, pattern)) == sorted(tmp_path.glob(pattern))
    if "/" not in pattern:
        assert sorted(path_checks.rglob(tmp_path, pattern)) == sorted(tmp_path.rglob(pattern))


def test_paths_with_extension_are_relative_to_the_root(tmp_path):
    for path in ("tree/a/b.yaml", "tree/c.yaml", "tree/LICENSE", "other/d.yaml"):
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).touch()
    assert sorted(path_checks.paths_with_extension(tmp_path, "tree")) == ["tree/a/b.yaml", "tree/c.yaml"]
    assert path_checks.paths_with_extension(tmp_path, "missing") == []


@pytest.mark.parametrize("find", [path_checks.glob, path_checks.rglob])
def test_directory_that_cannot_be_listed_is_not_mistaken_for_an_empty_one(tmp_path, find):
    assert list(find(tmp_path / "missing", "*")) == []
    (tmp_path / "loop").symlink_to("loop")
    with pytest.raises(OSError, match="loop'"):
        list(find(tmp_path / "loop", "*"))
