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
from images.command import output
from images.file_tree import Entry, Tree

PACKAGES: Final = f"usr/local/lib/python{PYTHON}/dist-packages"
"""Where Debian's Python looks for what Debian doesn't ship."""

PROGRAMS: Final = "usr/local/bin"

_OF_THE_INSTALLER: Final = ("INSTALLER", "RECORD", "REQUESTED", "direct_url.json")
"""Notes for an installer: they list files that an image leaves out, and folders of this machine."""


def dependencies(checkout: Path, architecture: Architecture) -> dict[str, Entry]:
    """What the runtime imports, as `requirements.lock` pins it by hashes."""
    with tempfile.TemporaryDirectory(prefix="novacron-image-") as folder:
        wanted, site = Path(folder, "requirements.txt"), Path(folder, "site")
        wanted.write_text(lock_file.requirements(checkout))
        output(
            *(sys.executable, "-m", "uv", "pip", "install", "--quiet", "--no-deps", "--require-hashes"),
            *("--only-binary", ":all:", "--link-mode", "copy", "--python", sys.executable),
            *("--python-version", PYTHON, "--python-platform", architecture.wheels),
            *("--target", site, "--requirements", wanted),
            cwd=checkout,
        )
        return {
            f"{PACKAGES}/{path}": entry for path, entry in _read(site).items() if not path.startswith("bin/")
        }


def runtime(checkout: Path) -> dict[str, Entry]:
    with tempfile.TemporaryDirectory(prefix="novacron-image-") as folder:
        # -P: the folder has a package `operator`, which would take the place of the standard library's.
        hatch = (sys.executable, "-P", "-m", "hatchling", "build", "--target", "wheel")
        output(*hatch, "--directory", folder, cwd=checkout / "dwcp_runtime")
        (wheel,) = Path(folder).glob("*.whl")
        return unpacked(wheel.read_bytes())


def unpacked(wheel: bytes) -> dict[str, Entry]:
    """The files of a wheel that has only modules, and a program for each of its commands."""
    found = {}
    with zipfile.ZipFile(io.BytesIO(wheel)) as archive:
        for name in archive.namelist():
            if not name.endswith(_OF_THE_INSTALLER):
                found[f"{PACKAGES}/{name}"] = file_tree.file(archive.read(name))
            if name.endswith(".dist-info/entry_points.txt"):
                for command, place in _commands(archive.read(name).decode()).items():
                    found[f"{PROGRAMS}/{command}"] = program(place)
    return found


def program(place: str) -> Entry:
    """A program that calls a function, given as `module:function`."""
    module, _, function = place.partition(":")
    text = (
        f"#!/usr/bin/python3 -sP\nimport sys\n\nfrom {module} import {function}\n\nsys.exit({function}())\n"
    )
    return file_tree.file(text.encode(), mode=0o755)


def _commands(entry_points: str) -> dict[str, str]:
    parser = ConfigParser(delimiters=("=",))
    parser.optionxform = str  # type: ignore[assignment,method-assign]
    parser.read_string(entry_points)
    return dict(parser["console_scripts"])


def _read(folder: Path) -> dict[str, Entry]:
    found = {}
    for path in sorted(folder.rglob("*")):
        if path.is_file() and path.name not in _OF_THE_INSTALLER:
            mode = 0o755 if path.stat().st_mode & 0o100 else 0o644
            found[path.relative_to(folder).as_posix()] = file_tree.file(path.read_bytes(), mode=mode)
    return found


STANDARD_LIBRARY: Final = f"usr/lib/python{PYTHON}"


def compiled(modules: Tree, interpreter: Tree, architecture: Architecture) -> dict[str, Entry]:
    """The bytecode of the Python files in `modules`.

    A process can't write any where its files are read-only, and without it each start compiles thousands of
    modules. It tells no times or folders of this machine, so that two builds make the same.

    interpreter: files that have a Python for `architecture`, which is this machine's. Bytecode is the same
    for every processor.
    """
    sources = {path: entry for path, entry in modules.items() if path.endswith(".py")}
    with tempfile.TemporaryDirectory(prefix="novacron-image-") as name:
        folder = Path(name)
        _write(
            {path: entry for path, entry in interpreter.items() if path.startswith("usr/")}, folder / "python"
        )
        _write(sources, folder / "sources")
        words = ("-m", "compileall", "-q", "--invalidation-mode", "unchecked-hash")
        places = ("-s", folder / "sources", "-p", "/", folder / "sources")
        done = _run(folder / "python", architecture, *words, *places)
        if done.returncode != 0:
            raise UserError(f"Python in the image failed to compile the modules:\n{done.stdout}{done.stderr}")
        return {
            path.relative_to(folder / "sources").as_posix(): file_tree.file(path.read_bytes())
            for path in sorted((folder / "sources").rglob("*.pyc"))
        }


IMPORT_ALL: Final = """
import importlib, pkgutil, charts_py.contract, dwcp_runtime
for package in (charts_py.contract, dwcp_runtime):
    for module in pkgutil.walk_packages(package.__path__, package.__name__ + "."):
        importlib.import_module(module.name)
        print(module.name)
"""


def check_imports(image: Tree, architecture: Architecture) -> None:
    """UserError if a module of the runtime doesn't find what it imports, asked by the image's own Python."""
    with tempfile.TemporaryDirectory(prefix="novacron-image-") as name:
        _write({path: entry for path, entry in image.items() if path.startswith("usr/")}, Path(name))
        done = _run(Path(name), architecture, "-P", "-c", IMPORT_ALL, PYTHONPATH=str(Path(name, PACKAGES)))
        if done.returncode != 0:
            raise UserError(f"the image's programs failed to start:\n{done.stderr}")


def _run(
    root: Path, architecture: Architecture, *words: str | Path, **variables: str
) -> subprocess.CompletedProcess[str]:
    """The Python that lies below `root`, for this machine's processors, with its own libraries."""
    start = (root / architecture.loader, "--library-path", root / architecture.libraries)
    return subprocess.run(
        [str(word) for word in (*start, root / f"usr/bin/python{PYTHON}", *words)],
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


def _write(tree: Tree, folder: Path) -> None:
    for path, entry in file_tree.with_folders(tree).items():
        place = folder / path
        if entry.kind == "folder":
            place.mkdir(parents=True, exist_ok=True)
        elif entry.kind == "link":
            place.symlink_to(entry.target)
        else:
            place.write_bytes(entry.data)
            place.chmod(entry.mode | 0o600)
