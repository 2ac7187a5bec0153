"""Find the suites that a change affects, and the files whose change invalidates a suite's pass.

Selection takes the files that a suite is seen to use. A release must not rely on that analysis of the
product, so a fingerprint takes the whole tree, except the tests, pages and tools that the suite never names.
"""

import hashlib
import os
import subprocess
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path

from tests.suites.graph import Graph, is_below, is_test_code
from tests.suites.suite import Suite
from tools.build import TOOLS_BY_NAME, wanted

DEPENDENCIES = ("requirements.lock", "pyproject.toml")
"""The versions of Python packages and of Go, and the entry points, which can affect any suite."""

_IMAGE_PROGRAMS = ("images/__main__.py", "dwcp_runtime/cli/runtime.py", "dwcp_runtime/cli/dwcp.py")
_GO_MODULES = "tools/go"


@dataclass(kw_only=True)
class Usage:
    """What a suite uses, according to its source."""

    files: set[str]
    directories: set[str]
    tools: set[str]
    strings: set[str]
    """The string literals of its test code."""


class Checkout:
    """A working tree, including its uncommitted files."""

    def __init__(self, root: Path) -> None:
        self.root = root
        listed = self._git("ls-files", "--cached", "--others", "--exclude-standard")
        self.files = {path for path in listed if (root / path).is_file()}
        self._graph = Graph(root, self.files)

    def changed_since(self, base: str) -> list[str]:
        """Return the paths that changed since the branch left `base`. A renamed file has both paths."""
        changed = self._git("diff", "--name-only", "--no-renames", "--merge-base", base, "--")
        # A deleted file affects the suites that still refer to it.
        self._graph = Graph(self.root, self.files | set(changed))
        return changed + self._git("ls-files", "--others", "--exclude-standard")

    def inputs(self, suite: Suite, paths: Iterable[str]) -> list[str]:
        """Return those of `paths` that the suite imports, runs or reads."""
        usage = self._usage(suite)
        return [path for path in sorted(paths) if _is_input(path, suite, usage)]

    def fingerprinted(self, suite: Suite) -> list[str]:
        """Return the files whose change invalidates the suite's pass."""
        usage = self._usage(suite)
        named_modules = _go_modules(usage.strings & TOOLS_BY_NAME.keys())
        # A test can complete such a prefix with a computed name.
        page_prefixes = tuple(text for text in usage.strings if text.startswith("docs/"))

        def may_matter(path: str) -> bool:
            if is_below(path, [_GO_MODULES]):
                return is_below(path, named_modules)
            if _is_documentation(path):
                return path.startswith(page_prefixes)
            return not is_test_code(path)

        return [path for path in sorted(self.files) if may_matter(path) or _is_input(path, suite, usage)]

    def fingerprint(self, suite: Suite) -> str:
        digest = hashlib.sha256(repr(replace(suite, seconds=0)).encode())
        for path in self.fingerprinted(suite):
            file = self.root / path
            if file.is_file():  # It can be deleted while an earlier suite runs.
                digest.update(os.fsencode(f"{path} {os.access(file, os.X_OK)}"))
                digest.update(hashlib.sha256(file.read_bytes()).digest())
        return digest.hexdigest()

    def _usage(self, suite: Suite) -> Usage:
        reached = self._graph.reachable(self._entry_points(suite))
        usage = Usage(
            files={*reached, *DEPENDENCIES}, directories=set(), tools=set(suite.tools), strings=set()
        )
        for path in filter(is_test_code, reached):
            references = self._graph.references(path)
            usage.strings |= references.strings
            usage.directories |= references.root_paths
            usage.tools |= references.tool_sources & TOOLS_BY_NAME.keys()

        usage.files |= usage.directories
        # Messages and tables mention test helpers that they do not run.
        usage.files |= {text for text in usage.strings if text.endswith("_test.py") or not is_test_code(text)}
        # The harness looks up any tool in these directories.
        usage.directories -= {"tools", _GO_MODULES}

        if suite.uses_images:
            usage.tools.add("etcd")
        if usage.tools:
            usage.files |= {"tools/build.py", "tools/download_binaries.py"}
        if suite.command.startswith("make "):
            usage.files.add("Makefile")
        usage.directories |= _go_modules(usage.tools)
        return usage

    def _entry_points(self, suite: Suite) -> set[str]:
        paths = set(_IMAGE_PROGRAMS) if suite.uses_images else set()
        for path in self.files:
            if not is_named_by(suite, path) or path.endswith("conftest.py"):
                continue
            # Of the pytest modules in its directories, a suite runs only those that have long tests.
            if not path.endswith("_test.py") or self._has_long_tests(path):
                paths.add(path)
        return paths

    def _has_long_tests(self, path: str) -> bool:
        file = self.root / path
        return file.is_file() and b"mark.long" in file.read_bytes()

    def _git(self, command: str, *arguments: str) -> list[str]:
        output = subprocess.check_output(["git", command, "-z", *arguments], cwd=self.root)
        return os.fsdecode(output).split("\0")[:-1]


def is_named_by(suite: Suite, path: str) -> bool:
    """Return whether the suite's entry in the registry lists the path as its subject or its own file."""
    if is_below(path, suite.tests):
        # A suite neither reads its README nor the results that it writes.
        return "." in suite.tests or not (path.startswith("tests/") and path.endswith(".md"))
    return is_below(path, suite.covers) and not path.endswith("_test.py")


def _is_input(path: str, suite: Suite, usage: Usage) -> bool:
    if path in usage.files or is_named_by(suite, path):
        return True
    return not path.endswith("_test.py") and is_below(path, usage.directories)


def _is_documentation(path: str) -> bool:
    if path.endswith(".md") and ("/" not in path or path.startswith(("tests/", "bench/"))):
        return True
    return path.startswith("docs/")


def _go_modules(tools: Iterable[str]) -> set[str]:
    return {f"{_GO_MODULES}/{tool.module}" for tool in wanted(tools)}
