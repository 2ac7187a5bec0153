"""Read and write `.novacron-index`, which marks a directory that NovaCron writes to. No I/O.

In `schemas/`, and in the output of releases up to 3.3, the index lists the generated files. Git cannot merge
two branches that add adjacent lines to such a list, so the index of an output directory is now constant, and
`ownership.py` recognizes the files.

The lists of releases 3.0 to 3.3 are read, and dropped by the next run.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from charts_py.contract.program.user_error import UserError

INDEX_NAME: Final = ".novacron-index"
"""The name does not end in `.yaml`, so kubectl and Argo CD do not read the file as a manifest."""

OUTPUT_DIR_INDEX: Final = b"# Made by novacron to mark a directory of generated files. Do not edit.\n"

_HEADER = "# The files in this folder that novacron made and may delete. Made by novacron: do not edit.\n"
_CONFLICT_MARKER = re.compile(r"<{7}( |$)|={7}$|>{7}( |$)|\|{7}( |$)")
_PART = r"[A-Za-z0-9%_-][A-Za-z0-9%_.:@+-]*"
_PATH = re.compile(rf"{_PART}(/{_PART})*")


def format_index(paths: Iterable[str]) -> bytes:
    """Return the content of an index that lists `paths` (relative, with `/` separators) in sorted order."""
    lines = sorted(set(paths))
    for line in lines:
        if not is_valid_path(line):
            raise ValueError(f"{line!r} is not a valid relative path for a generated file")
    return (_HEADER + "".join(f"{line}\n" for line in lines)).encode()


def parse_index(content: bytes, file_name: str) -> frozenset[str]:
    """Return the paths in an index. `file_name` is used in error messages.

    Order and duplicates do not matter, so a union merge produces a valid index.

    Raises:
        UserError: A line is not a valid path for a generated file. Listed files may be deleted, so the parser
            never guesses.
    """
    paths = set()
    for number, raw in enumerate(content.split(b"\n"), start=1):
        line = raw.removesuffix(b"\r").decode("utf-8", "backslashreplace")
        if not line or line.startswith("#"):
            continue
        if _CONFLICT_MARKER.match(line):
            raise UserError(
                f"{file_name}:{number}: the index contains a merge conflict. Keep the lines of both sides, "
                "remove the three conflict markers, and run the command again."
            )
        if not is_valid_path(line):
            raise UserError(
                f"{file_name}:{number}: {line!r} is not a valid path for a generated file: it must be "
                "relative, inside this directory and not hidden. Restore the index with `git checkout -- "
                f"{file_name}`."
            )
        paths.add(line)
    return frozenset(paths)


def is_valid_path(path: str) -> bool:
    """Return whether `path` is relative, stays inside the output directory and has no hidden component."""
    return _PATH.fullmatch(path) is not None


def is_index(path: str) -> bool:
    return path.rpartition("/")[2] == INDEX_NAME
