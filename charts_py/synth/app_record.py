"""Prove that no file has changed since `novacron synth` ran the app, without running the app again.

An app can read any file, so the record covers the whole Git working tree. It is a digest of the files' inodes
and change times. A branch cannot choose those, so it cannot forge the record by committing one.

Without the record, `novacron diff` reports the app as not evaluated.
"""

from __future__ import annotations

import hashlib
import os
import stat
from pathlib import Path
from typing import Final

from charts_py.contract.repository import ARGOCD, GENERATED, STATE, WAIVERS
from charts_py.contract.version import VERSION
from charts_py.inputs.git import read_file, run_git
from charts_py.synth.cache import write_cache_file

_FILE: Final = f"{STATE}/cache/synthesized-files"
_WRITTEN_BY_SYNTH: Final = (f"{GENERATED}/", f"{ARGOCD}/")

_Files = dict[str, os.stat_result]


def record_app_run(root: Path, started_ns: int) -> None:
    """Record that the manifests match the files, unless an input has changed since the run started."""
    files = _files(root)
    inputs = (status for path, status in files.items() if not path.startswith(_WRITTEN_BY_SYNTH))
    if files and all(status.st_ctime_ns < started_ns for status in inputs):
        write_cache_file(root / _FILE, _digest(files))


def is_unchanged_since_app_run(root: Path) -> bool:
    recorded = read_file(root / _FILE)
    return recorded is not None and bool(files := _files(root)) and recorded == _digest(files)


def _files(root: Path) -> _Files:
    """Return the files of Git, and the ignored ones in `fleet/`. Return none if they cannot all be listed."""
    listings = (
        run_git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", ":/"),
        run_git(root, "ls-files", "-z", "--others", "--exclude=__pycache__", "--exclude=.*_cache", "fleet"),
    )
    if any(listing.returncode for listing in listings):
        return {}

    files = {}
    for path in sorted({path for listing in listings for path in os.fsdecode(listing.stdout).split("\0")}):
        if not path or path.startswith(f"{STATE}/") or WAIVERS in path.split("/"):
            continue
        try:
            files[path] = (root / path).stat()
        except FileNotFoundError:
            continue
        except OSError:
            return {}
        if stat.S_ISDIR(files[path].st_mode):
            return {}  # Git does not list the files of a submodule or of a linked directory.
    return files


def _digest(files: _Files) -> bytes:
    facts = [(path, each.st_ino, each.st_size, each.st_ctime_ns) for path, each in files.items()]
    return hashlib.sha256(ascii((VERSION, facts)).encode()).hexdigest().encode()
