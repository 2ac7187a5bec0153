import sys
from pathlib import Path

import pytest
import yaml

from tools import run_other_pythons

HERE = Path(__file__).resolve().parent


def plan_by_minor(*minors, current, image_minor):
    """Return the pytest arguments for each minor version of Python 3."""
    plan = run_other_pythons.plan_runs([(3, minor) for minor in minors], (3, current), (3, image_minor))
    return {minor: arguments for (_, minor), arguments in plan.items()}


@pytest.mark.parametrize(
    ("minors", "current", "expected"),
    [((11,), 11, ()), ((11, 12, 14), 11, (14,)), ((11, 12, 14), 12, (11, 14)), ((11, 12), 12, (11,))],
)
def test_quick_tests_run_on_the_oldest_and_newest_python_except_the_current_one(minors, current, expected):
    assert plan_by_minor(*minors, current=current, image_minor=13) == dict.fromkeys(
        expected, run_other_pythons.QUICK_TESTS
    )


def test_runtime_tests_run_on_the_python_of_the_images():
    assert plan_by_minor(11, 12, 13, 14, current=11, image_minor=13) == {
        13: run_other_pythons.RUNTIME_TESTS,
        14: run_other_pythons.QUICK_TESTS,
    }
    assert plan_by_minor(11, 13, current=11, image_minor=13) == {
        13: ("charts_py", *run_other_pythons.RUNTIME_TESTS)
    }
    assert plan_by_minor(11, 13, current=13, image_minor=13) == {11: run_other_pythons.QUICK_TESTS}


def test_oldest_python_is_read_from_pyproject():
    assert run_other_pythons.oldest_allowed((HERE.parent / "pyproject.toml").read_text()) == (3, 11)


def test_python_on_path_is_found_by_name(tmp_path, monkeypatch):
    link = tmp_path / "python3.12"
    link.symlink_to(sys.executable)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert list(run_other_pythons.candidates((3, 11))) == [link]


def test_broken_python_shim_has_no_version(tmp_path):
    shim = tmp_path / "python3.13"
    shim.write_text("#!/bin/sh\nexit 127\n")
    shim.chmod(0o755)
    assert run_other_pythons.version_of(shim) is None
    assert run_other_pythons.version_of(Path(sys.executable)) == sys.version_info[:2]


def test_ci_installs_the_python_of_the_images():
    ci = yaml.safe_load((HERE.parent / ".github" / "workflows" / "ci.yaml").read_text())
    (setup,) = (step for step in ci["jobs"]["ci"]["steps"] if "python-version" in step.get("with", {}))
    assert run_other_pythons.PYTHON in setup["with"]["python-version"].split()
