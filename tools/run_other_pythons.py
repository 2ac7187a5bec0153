"""Run tests on Python versions other than the one in `.venv`, which `make test` uses.

The quick tests run on the oldest and newest supported versions that are installed. The runtime's tests run on
the version in the container images, because production uses that version. Each version gets its own virtual
environment from the same lock file.
"""

from __future__ import annotations

import argparse
import os
import re
import shlex
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Collection, Iterator
from pathlib import Path

from images.architecture import PYTHON
from tests import skips

CHECKOUT = Path(__file__).resolve().parent.parent
ENVIRONMENTS = CHECKOUT / ".novacron" / "pythons"
MAX_MINOR_VERSION = 40
"""An upper bound for the search, far above any existing `python3.N`."""

Version = tuple[int, int]

COMMON_OPTIONS = ("-n", "3", "-q", "--hypothesis-profile=brief")
"""A few Hypothesis examples are enough to reveal differences between Python versions."""

QUICK_TESTS = ("-m", "not (slow or validator or long or tools)", "charts_py", "dwcp_runtime")
RUNTIME_TESTS = ("-m", "not (slow or validator or long)", "dwcp_runtime")


def oldest_allowed(pyproject: str) -> Version:
    match = re.fullmatch(r">=(\d+\.\d+)", tomllib.loads(pyproject)["project"]["requires-python"])
    assert match, "requires-python is not of the form >=3.N"
    return parse_version(match[1])


def candidates(min_version: Version) -> Iterator[Path]:
    """Yield the `python3.N` executables on PATH and in pyenv's versions, whose shims may be inactive."""
    names = [f"python{min_version[0]}.{minor}" for minor in range(min_version[1], MAX_MINOR_VERSION)]
    for name in names:
        if executable := shutil.which(name):
            yield Path(executable)
    if pyenv := shutil.which("pyenv"):
        root = subprocess.run([pyenv, "root"], capture_output=True, text=True, check=False).stdout.strip()
        for name in names:
            yield from sorted(Path(root).glob(f"versions/*/bin/{name}"))


def version_of(python: Path) -> Version | None:
    """Return the interpreter's version, or None if it does not run."""
    script = "import sys, venv; print(*sys.version_info[:2])"
    result = subprocess.run([python, "-c", script], capture_output=True, text=True, check=False)
    if result.returncode != 0:
        return None
    major, minor = result.stdout.split()
    return int(major), int(minor)


def plan_runs(
    installed: Collection[Version], current: Version, image_version: Version
) -> dict[Version, tuple[str, ...]]:
    """Return the pytest arguments for each version, except `current`, which `make test` already covers."""
    plan = dict.fromkeys((min(installed), max(installed)), QUICK_TESTS)
    if image_version in installed:
        plan[image_version] = ("charts_py", *RUNTIME_TESTS) if image_version in plan else RUNTIME_TESTS
    return {version: plan[version] for version in sorted(plan.keys() - {current})}


def create_environment(python: Path, version: Version) -> Path:
    directory = ENVIRONMENTS / format_version(version)
    uv = str(Path(sys.executable).with_name("uv"))
    install = [uv, "pip", "install", "--quiet", "--python", str(directory / "bin" / "python")]
    for command in (
        [uv, "venv", "--quiet", "--clear", "--python", str(python), str(directory)],
        [*install, "--require-hashes", "--requirements", "requirements.lock"],
        [*install, "--no-deps", "--no-build-isolation", "--editable", "."],
    ):
        subprocess.run(command, cwd=CHECKOUT, check=True)
    return directory / "bin" / "python"


def parse_version(text: str) -> Version:
    major, minor = text.split(".")
    return int(major), int(minor)


def format_version(version: Version) -> str:
    return ".".join(map(str, version))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("only", nargs="?", choices=("images", "others"), help="test only these versions")
    only = parser.parse_args().only
    current = sys.version_info[:2]
    installed = {current: Path(sys.executable)}
    for python in candidates(oldest_allowed((CHECKOUT / "pyproject.toml").read_text())):
        if version := version_of(python):
            installed.setdefault(version, python)
    print(f"Installed Python versions: {', '.join(map(format_version, sorted(installed)))}", flush=True)
    image_version = parse_version(PYTHON)
    if image_version not in installed:
        print(
            f"SKIPPED: runtime tests on Python {PYTHON}, which the images use, because it is not installed",
            flush=True,
        )
        if only != "others":
            skips.append(skips.current_log(), {f"runtime tests on Python {PYTHON}": "it is not installed"})
    plan = plan_runs(installed, current, image_version)
    if only:
        plan = {
            version: plan[version] for version in plan if (version == image_version) == (only == "images")
        }
    if not plan:
        print(
            f"Nothing to run besides Python {format_version(current)}, which `make test` covers", flush=True
        )
    failed = 0
    for version, arguments in plan.items():
        print(
            f"Python {format_version(version)}, {installed[version]}: pytest {shlex.join(arguments)}",
            flush=True,
        )
        environment = {name: text for name, text in os.environ.items() if name != "VIRTUAL_ENV"}
        command = [
            create_environment(installed[version], version),
            "-m",
            "pytest",
            *COMMON_OPTIONS,
            *arguments,
        ]
        result = subprocess.run(command, cwd=CHECKOUT, env=environment, check=False)
        failed += result.returncode != 0
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
