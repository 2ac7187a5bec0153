import os
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from charts_py.contract.distributions import WRITE_LOCK
from charts_py.inputs.requirements import locked_versions
from charts_py.starter import lock
from tests.repository import ROOT

MINOR, PATCH = sys.version_info[1:3]


def write_wheel(directory, name, version, python):
    path = directory / f"{name}-{version}-py3-none-any.whl"
    files = {
        "METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\nRequires-Python: {python}\n",
        "WHEEL": "Wheel-Version: 1.0\n",
    }
    with zipfile.ZipFile(path, "w") as wheel:
        for file, text in files.items():
            wheel.writestr(f"{name}-{version}.dist-info/{file}", text)
    return path


@pytest.mark.slow
@pytest.mark.parametrize("writer", ["init", "renewal"])
def test_pip_installs_a_lock_that_a_newer_python_wrote(tmp_path, monkeypatch, writer):
    pythons = {"minor": f"<4, >=3.{MINOR + 1}", "patch": f"~=3.{MINOR}.{PATCH + 1}", "same": f">=3.{MINOR}"}
    site = tmp_path / "site"
    for name, python in pythons.items():
        write_wheel(tmp_path, name, "1.0", ">=3.9")
        write_wheel(tmp_path, name, "3.0", python)
        with zipfile.ZipFile(write_wheel(tmp_path, name, "2.0", python)) as wheel:
            wheel.extractall(site)

    if writer == "init":
        monkeypatch.syspath_prepend(site)
        (tmp_path / "constraints.txt").write_text(lock.constraints(pythons))
    else:
        monkeypatch.setenv("PYTHONPATH", str(site), prepend=os.pathsep)
        monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
        subprocess.run(["sh", "-c", WRITE_LOCK], cwd=tmp_path, check=True)
    assert locked_versions(tmp_path)["minor"] == "2.0"
    assert not locked_versions(tmp_path).keys() & {"novacron", "pip"}

    options = ["--dry-run", "--ignore-installed", "--no-index", "--find-links=.", "-c", "constraints.txt"]
    command = [sys.executable, "-m", "pip", "install", *options, *pythons]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert "Would install minor-1.0 patch-1.0 same-2.0" in result.stdout, result.stderr


def test_manual_renews_the_lock_as_renovate_does():
    assert WRITE_LOCK in (ROOT / "docs/getting-started/installation.md").read_text()
