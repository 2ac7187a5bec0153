"""Tell the files that NovaCron generated from the user's files. No I/O.

The header alone does not prove that a file is generated, because a user's copy has it too. A generated file
therefore also states where it belongs: a manifest is named after its object, and the header of a file in
`argocd/` has the file's path. Records such as `emptied.txt` are known by their names.
"""

from __future__ import annotations

import os
from typing import Final

from charts_py.contract.repository import (
    ARGOCD,
    EMPTIED_FILE,
    FORGOTTEN_FILE,
    GRANTS_FILE,
    SOURCE_MAP_FILE,
    is_moved_copy,
)
from charts_py.inputs.documents import parse_objects
from charts_py.output.file_names import identity_of_file

GENERATED_MARKER: Final = b"Made by novacron"
"""Appears in the first line of every generated file, and has since the first release."""


def has_header(content: bytes | None) -> bool:
    return GENERATED_MARKER in _first_line(content)


def is_generated(content: bytes | None) -> bool:
    """Return whether the file at a generated path is still generated, rather than replaced by a user's file.

    An empty file counts as generated, because a power failure can leave one behind.
    """
    return not content or GENERATED_MARKER in content


def with_own_path(header: str, path: str) -> str:
    """Return the header for the file at `path`, which is relative to the repository."""
    return f"{header} File: {path}"


def identifies_itself(path: str, content: bytes | None) -> bool:
    """Return whether the content shows that NovaCron generated it for `path` in the repository."""
    if not has_header(content):
        return False
    if _first_line(content).endswith(os.fsencode(with_own_path("", path))):
        return True

    if path.startswith(f"{ARGOCD}/"):
        return path == f"{ARGOCD}/{FORGOTTEN_FILE}"
    if is_moved_copy(path) or path.rpartition("/")[2] in (EMPTIED_FILE, GRANTS_FILE, SOURCE_MAP_FILE):
        return True
    return list(parse_objects(content) or ()) == [identity_of_file(path)]


def _first_line(content: bytes | None) -> bytes:
    return (content or b"").partition(b"\n")[0].rstrip()
