"""Fail if the runtime uses `Path.exists` or a related method. `make lint` runs this check.

Since Python 3.14, these methods return False after any error. Ruff cannot ban a method, so this check goes
by the method's name. The methods of `os.DirEntry` have the same names and do raise errors. Mark a line that
uses one with the comment `# os.DirEntry`.
"""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[1]

_METHODS: Final = re.compile(r"\b(exists|is_(dir|file|symlink|block_device|char_device|fifo|socket))\b")
_DIR_ENTRY_COMMENT: Final = "# os.DirEntry"
_TAKE_FUNCTIONS: Final = ("to_thread", "run_in_executor", "submit", "partial", "filter", "map")
"""These functions call their argument. Elsewhere, `is_file` without a call is a property of a file entry."""


def violations(source: str) -> Iterator[ast.Attribute]:
    """Yield each use of one of the methods in a module."""
    if not _METHODS.search(source):
        return
    lines = source.split("\n")
    for node in ast.walk(ast.parse(source)):
        for function in _called_functions(node) if isinstance(node, ast.Call) else ():
            if (
                isinstance(function, ast.Attribute)
                and _METHODS.fullmatch(function.attr)
                and _last_name(function.value) != "path_checks"
                and _DIR_ENTRY_COMMENT not in lines[function.lineno - 1]
            ):
                yield function


def _called_functions(call: ast.Call) -> list[ast.expr]:
    if _last_name(call.func) in _TAKE_FUNCTIONS:
        return call.args
    return [call.func]


def _last_name(node: ast.expr) -> str:
    if isinstance(node, ast.Attribute):
        return node.attr
    return node.id if isinstance(node, ast.Name) else ""


def main(root: Path = ROOT) -> int:
    exit_code = 0
    for file in sorted((root / "dwcp_runtime").rglob("*.py")):
        if file.name.endswith("_test.py") or file.name == "conftest.py":
            continue
        for use in violations(file.read_text(encoding="utf-8")):
            print(
                f"{file.relative_to(root)}:{use.lineno}: Path.{use.attr} returns False after any error since "
                f"Python 3.14. Use {use.attr}(path) from charts_py.contract.path_checks. If the object is an "
                f"os.DirEntry, add the comment `{_DIR_ENTRY_COMMENT}`."
            )
            exit_code = 1
    return exit_code


if __name__ == "__main__":
    sys.exit(main())
