import errno
from pathlib import Path

import pytest

from charts_py.contract import path_checks

pytestmark = pytest.mark.parametrize(
    "check", ["exists", "is_dir", "is_file", "is_block_device", "is_symlink"]
)


def test_result_equals_that_of_pathlib(tmp_path, check):
    (tmp_path / "file").touch()
    for link, target in {"to-file": "file", "to-directory": ".", "broken": "missing", "loop": "loop"}.items():
        (tmp_path / link).symlink_to(target)
    absent = [tmp_path / name for name in ("missing", "file/below", "null\0")]
    for path in (tmp_path, *tmp_path.iterdir(), *absent, *Path("/dev").glob("*da")):
        assert getattr(path_checks, check)(path) is getattr(path, check)(), path


def test_other_error_is_not_mistaken_for_a_missing_file(tmp_path, check):
    # Unlike a missing permission, this error also occurs for root.
    with pytest.raises(OSError) as raised:
        getattr(path_checks, check)(tmp_path / ("x" * 300))
    assert raised.value.errno == errno.ENAMETOOLONG
