"""The runtime, its locked dependencies and their bytecode as files of an image."""

from __future__ import annotations

import io
import subprocess
import sys
import tempfile
import zipfile
from configparser import ConfigParser
from pathlib import Path
from typing import Final

from charts_py.contract.program.user_error import UserError
from images import file_tree, lock_file
from images.architecture import PYTHON, Architecture
from images.command import check_output
from images.file_tree import Entry, Tree

PACKAGES_DIR: Final = f"usr/local/lib/python{PYTHON}/dist-packages"
"""Where Debian's Python looks for what Debian doesn't ship."""

PROGRAMS_DIR: Final = "usr/local/bin"

_INSTALLER_FILES: Final = ("INSTALLER", "RECORD", "REQUESTED", "direct_url.json")
"""Notes for an installer: they list files that an image leaves out, and folders of this machine."""


def dependencies(checkout: Path, architecture: Architecture) -> dict[str, Entry]:
    """What the runtime imports, as `requirements.lock` pins it by hashes."""
    with tempfile.TemporaryDirectory(prefix="novacron-image-") as directory:
        requirements_file, site = Path(directory, "requirements.txt"), Path(directory, "site")
        requirements_file.write_text(lock_file.requirements(checkout))
        check_output(
            *(sys.executable, "-m", "uv", "pip", "install", "--quiet", "--no-deps", "--require-hashes"),
            *("--only-binary", ":all:", "--link-mode", "copy", "--python", sys.executable),
            *("--python-version", PYTHON, "--python-platform", architecture.wheel_platform),
            *("--target", site, "--requirements", requirements_file),
            cwd=checkout,
        )
        return {
            f"{PACKAGES_DIR}/{path}": entry
            for path, entry in _read_tree(site).items()
            if not path.startswith("bin/")
        }


def runtime(checkout: Path) -> dict[str, Entry]:
    with tempfile.TemporaryDirectory(prefix="novacron-image-") as directory:
        # -P: the folder has a package `operator`, which would take the place of the standard library's.
        hatch = (sys.executable, "-P", "-m", "hatchling", "build", "--target", "wheel")
        check_output(*hatch, "--directory", directory, cwd=checkout / "dwcp_runtime")
        (wheel,) = Path(directory).glob("*.whl")
        return unpack_wheel(wheel.read_bytes())


def unpack_wheel(wheel: bytes) -> dict[str, Entry]:
    """The files of a wheel that has only modules, and a program for each of its commands."""
    files = {}
    with zipfile.ZipFile(io.BytesIO(wheel)) as archive:
        for name in archive.namelist():
            if not name.endswith(_INSTALLER_FILES):
                files[f"{PACKAGES_DIR}/{name}"] = file_tree.file(archive.read(name))
            if name.endswith(".dist-info/entry_points.txt"):
                for command, entry_point in _console_scripts(archive.read(name).decode()).items():
                    files[f"{PROGRAMS_DIR}/{command}"] = console_script(entry_point)
    return files


def console_script(entry_point: str) -> Entry:
    """A program that calls a function, given as `module:function`."""
    module, _, function = entry_point.partition(":")
    text = (
        f"#!/usr/bin/python3 -sP\nimport sys\n\nfrom {module} import {function}\n\nsys.exit({function}())\n"
    )
    return file_tree.file(text.encode(), mode=0o755)


def _console_scripts(entry_points: str) -> dict[str, str]:
    parser = ConfigParser(delimiters=("=",))
    parser.optionxform = str  # type: ignore[assignment,method-assign]
    parser.read_string(entry_points)
    return dict(parser["console_scripts"])


def _read_tree(directory: Path) -> dict[str, Entry]:
    files = {}
    for path in sorted(directory.rglob("*")):
        if path.is_file() and path.name not in _INSTALLER_FILES:
            mode = 0o755 if path.stat().st_mode & 0o100 else 0o644
            files[path.relative_to(directory).as_posix()] = file_tree.file(path.read_bytes(), mode=mode)
    return files


STDLIB_DIR: Final = f"usr/lib/python{PYTHON}"


def compile_bytecode(modules: Tree, interpreter: Tree, architecture: Architecture) -> dict[str, Entry]:
    """The bytecode of the Python files in `modules`.

    A process can't write any where its files are read-only, and without it each start compiles thousands of
    modules. It tells no times or folders of this machine, so that two builds make the same.

    interpreter: files that have a Python for `architecture`, which is this machine's. Bytecode is the same
    for every processor.
    """
    sources = {path: entry for path, entry in modules.items() if path.endswith(".py")}
    with tempfile.TemporaryDirectory(prefix="novacron-image-") as name:
        directory = Path(name)
        _write_tree(
            {path: entry for path, entry in interpreter.items() if path.startswith("usr/")},
            directory / "python",
        )
        _write_tree(sources, directory / "sources")
        arguments = ("-m", "compileall", "-q", "--invalidation-mode", "unchecked-hash")
        path_arguments = ("-s", directory / "sources", "-p", "/", directory / "sources")
        result = _run_image_python(directory / "python", architecture, *arguments, *path_arguments)
        if result.returncode != 0:
            raise UserError(
                f"Python in the image failed to compile the modules:\n{result.stdout}{result.stderr}"
            )
        return {
            path.relative_to(directory / "sources").as_posix(): file_tree.file(path.read_bytes())
            for path in sorted((directory / "sources").rglob("*.pyc"))
        }


IMPORT_ALL_SCRIPT: Final = """
import importlib, pkgutil, charts_py.contract, dwcp_runtime
for package in (charts_py.contract, dwcp_runtime):
    for module in pkgutil.walk_packages(package.__path__, package.__name__ + "."):
        importlib.import_module(module.name)
        print(module.name)
"""


def check_imports(image: Tree, architecture: Architecture) -> None:
    """UserError if a module of the runtime doesn't find what it imports, asked by the image's own Python."""
    with tempfile.TemporaryDirectory(prefix="novacron-image-") as name:
        _write_tree({path: entry for path, entry in image.items() if path.startswith("usr/")}, Path(name))
        result = _run_image_python(
            Path(name), architecture, "-P", "-c", IMPORT_ALL_SCRIPT, PYTHONPATH=str(Path(name, PACKAGES_DIR))
        )
        if result.returncode != 0:
            raise UserError(f"the image's programs failed to start:\n{result.stderr}")


def _run_image_python(
    root: Path, architecture: Architecture, *arguments: str | Path, **variables: str
) -> subprocess.CompletedProcess[str]:
    """The Python that lies below `root`, for this machine's processors, with its own libraries."""
    loader = (root / architecture.loader, "--library-path", root / architecture.library_dir)
    return subprocess.run(
        [str(argument) for argument in (*loader, root / f"usr/bin/python{PYTHON}", *arguments)],
        env={
            "PYTHONHOME": str(root / "usr"),
            "PYTHONDONTWRITEBYTECODE": "1",
            "PYTHONHASHSEED": "0",
            **variables,
        },
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )


def _write_tree(tree: Tree, directory: Path) -> None:
    for path, entry in file_tree.with_parent_directories(tree).items():
        destination = directory / path
        if entry.kind == "directory":
            destination.mkdir(parents=True, exist_ok=True)
        elif entry.kind == "link":
            destination.symlink_to(entry.target)
        else:
            destination.write_bytes(entry.data)
            destination.chmod(entry.mode | 0o600)
