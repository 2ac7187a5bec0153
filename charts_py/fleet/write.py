"""Validate and write the fleet files that a command has edited."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

from charts_py.contract import path_checks
from charts_py.fleet.check import FleetSource, check_document
from charts_py.fleet.problem import FleetError
from charts_py.fleet.read import read_shared
from charts_py.fleet.yaml_reader import read_yaml


def check_edited(path: Path, data: bytes) -> FleetSource:
    """Return the fleet file that `path` would be with this content, or raise FleetError if it is invalid."""
    checked = check_document(read_yaml(data, path.as_posix()), path.stem, read_shared(path.parent))
    if not isinstance(checked, FleetSource):
        raise FleetError(checked)
    return checked


def write_files(edited: dict[Path, bytes]) -> None:
    """Write all files to temporary names, then replace each one atomically.

    Symlinks and file modes are preserved.
    """
    staged = []
    try:
        for path, data in edited.items():
            target = path.resolve()
            temporary = target.with_name(f".{target.name}.{os.getpid()}")
            staged.append((temporary, target))
            target.parent.mkdir(exist_ok=True)
            temporary.write_bytes(data)
            if path_checks.exists(target):
                shutil.copymode(target, temporary)
        for temporary, target in staged:
            temporary.replace(target)
    finally:
        for temporary, _ in staged:
            temporary.unlink(missing_ok=True)
