"""What `novacron synth` remembers in `.novacron/cache/`. All of it is optional.

A digest of the fleet files lets other commands tell cheaply that `generated/` is up to date. The list of
written files lets the next run repair a file whose header an edit has removed. The history of the
warnings lets it print only the new ones.

`warning-history.json` is an object whose keys are the warnings' digests. `written-files.json` has a list of
paths for each output directory. Without it, synth asks the user to delete a file that has lost its header.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.accessors import mapping, texts
from charts_py.contract.repository import APP, STATE
from charts_py.inputs.kustomizations import FILE_NAMES
from charts_py.output.atomic_write import replace_file


def write_cache_file(path: Path, content: bytes) -> None:
    """Replace `path` atomically, creating its parent directories if needed.

    Write errors are ignored, because a missing cache file only slows down the next run.
    """
    with contextlib.suppress(OSError):
        replace_file(path, content)


_DIGEST_FILE: Final = f"{STATE}/cache/published-fleet"
_WRITTEN_FILE: Final = f"{STATE}/cache/written-files.json"
_WARNINGS_FILE: Final = f"{STATE}/cache/warning-history.json"


def warning_history(root: Path) -> frozenset[str]:
    """Return the digests of the last run's warnings."""
    try:
        return frozenset(mapping(json.loads((root / _WARNINGS_FILE).read_bytes())))
    except OSError, ValueError:
        return frozenset()


def record_warning_history(root: Path, digests: Collection[str]) -> None:
    write_cache_file(root / _WARNINGS_FILE, json.dumps(dict.fromkeys(sorted(digests), 1)).encode())


def written_files(root: Path) -> dict[str, list[str]]:
    """Return the files that earlier runs wrote in this working tree, by output directory."""
    try:
        data = json.loads((root / _WRITTEN_FILE).read_bytes())
    except OSError, ValueError:
        return {}
    return {unit: list(texts(data, unit)) for unit in mapping(data)}


def record_written_files(root: Path, units: Mapping[str, Collection[str]]) -> None:
    """Replace the lists of these output directories."""
    lists = written_files(root) | {unit: list(paths) for unit, paths in units.items()}
    write_cache_file(root / _WRITTEN_FILE, json.dumps(lists).encode())


def record_up_to_date(root: Path) -> None:
    """Record that the generated manifests match the current fleet files."""
    write_cache_file(root / _DIGEST_FILE, _fleet_digest(root))


def is_up_to_date(root: Path) -> bool:
    """Return whether the fleet files are unchanged since `record_up_to_date`.

    Return False if that is unknown.
    """
    file = root / _DIGEST_FILE
    return (
        path_checks.is_file(file)
        and not _has_external_inputs(root)
        and file.read_bytes() == _fleet_digest(root)
    )


def has_edited_app(root: Path) -> bool:
    """Estimate whether a file of the app is newer than `record_up_to_date`. If unknown, return False."""
    with contextlib.suppress(OSError):
        recorded_ns = (root / _DIGEST_FILE).stat().st_mtime_ns
        entries = path_checks.rglob((root / APP).parent, "*")
        # Python also writes bytecode for tests and other commands.
        files = (each for each in entries if "__pycache__" not in each.parts and path_checks.is_file(each))
        return any(file.stat().st_mtime_ns > recorded_ns for file in files)
    return False


def _has_external_inputs(root: Path) -> bool:
    """Return whether the fleet can depend on files that the digest does not cover."""
    if path_checks.is_file(root / APP):
        return True  # An app can import or read anything.
    entries = (root / "fleet").rglob("*")
    return any(
        each.name in FILE_NAMES or (path_checks.is_symlink(each) and path_checks.is_dir(each))
        for each in entries
    )


def _fleet_digest(root: Path) -> bytes:
    fleet = root / "fleet"
    digest = hashlib.sha256()
    for file in sorted(fleet.rglob("*")):
        if path_checks.is_file(file):
            content = hashlib.sha256(file.read_bytes()).hexdigest()
            digest.update(f"{file.relative_to(fleet).as_posix()} {content}\n".encode())
    return digest.hexdigest().encode()
