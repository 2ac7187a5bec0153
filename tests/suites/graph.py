"""Resolve the references of modules and guides to the files of a checkout, and follow them."""

from collections.abc import Iterable
from pathlib import Path
from posixpath import basename, dirname

from tests.suites.references import References, in_guide, in_module

_CATALOGS = ("tests/suites", "tools/build.py")
"""These name every suite and every tool without using them."""

_EXAMPLE_FINDER = "tests/docs/guide_examples.py"

_LAUNCHERS = (_EXAMPLE_FINDER, "charts_py/cli.py", "tests/harness/processes.py")
"""These serve many commands. The strings of their callers decide which commands a suite runs."""

_LAZY_PACKAGE = "charts_py/__init__.py"
"""It imports the public API on first use, so importing one of its modules does not load the others."""


def is_below(path: str, parents: Iterable[str]) -> bool:
    return any(parent in (".", path) or path.startswith(f"{parent}/") for parent in parents)


def is_test_code(path: str) -> bool:
    if path.endswith(("_test.py", "conftest.py")):
        return True
    return path.endswith(".py") and path.startswith(("tests/", "bench/"))


class Graph:
    """The dependencies between `files`, which can include deleted files."""

    def __init__(self, root: Path, files: set[str]) -> None:
        self._root = root
        self._files = files
        self._references: dict[str, References] = {}
        self._edges: dict[str, set[str]] = {}
        self._data: dict[str, set[str]] = {}
        self._pages: dict[str, set[str]] = {}
        for path in files:
            if path.startswith("docs/") and path.endswith(".md"):
                for name in (path, path.removeprefix("docs/"), basename(path)):
                    self._pages.setdefault(name, set()).add(path)
            elif owner := self._owner_of_data(path):
                self._data.setdefault(owner, set()).add(path)

    def reachable(self, starts: Iterable[str]) -> set[str]:
        """Return `starts`, and the files that they import, run or contain, directly or indirectly."""
        pending = set(starts)
        followed = set()
        while pending:
            path = pending.pop()
            followed.add(path)
            if path not in self._edges:
                self._edges[path] = self._find_edges(path)
            pending |= self._edges[path] - followed
        return followed | {_LAZY_PACKAGE}

    def references(self, path: str) -> References:
        if path not in self._references:
            self._references[path] = self._read(path)
        return self._references[path]

    def _read(self, path: str) -> References:
        file = self._root / path
        if file.suffix not in (".py", ".md") or is_below(path, _CATALOGS) or not file.is_file():
            return References()
        text = file.read_text("utf-8", errors="replace")
        return in_module(text) if file.suffix == ".py" else in_guide(text)

    def _find_edges(self, path: str) -> set[str]:
        references = self.references(path)
        edges = self._loaded_with(path) if path.endswith(".py") else set()
        for name in references.imports:
            edges |= self._module(name) or self._module(name.rpartition(".")[0])
        if path in _LAUNCHERS:
            return edges

        for name in references.named_modules():
            edges |= self._module(name) | self._module(f"{name}.__main__")
        if references.computes_imports:
            edges |= self._modules_below(dirname(path))
        if is_test_code(path) or path.startswith("docs/"):
            for name in references.programs():
                edges |= self._module(name)
            edges |= self._named_pages(references)
        if _EXAMPLE_FINDER in edges:
            for substring in self._example_substrings(references):
                edges |= self._guides_with(substring)
        # A script or a data file beside the module.
        edges |= {f"{dirname(path)}/{text}" for text in references.strings} & self._files
        return edges

    def _module(self, name: str) -> set[str]:
        stem = name.replace(".", "/")
        return {f"{stem}.py", f"{stem}/__init__.py"} & self._files

    def _modules_below(self, directory: str) -> set[str]:
        modules = {path for path in self._files if path.startswith(f"{directory}/") and path.endswith(".py")}
        return {path for path in modules if not path.endswith(("_test.py", "conftest.py"))}

    def _loaded_with(self, module: str) -> set[str]:
        """Return the module's parent packages, the data files of its package, and a test's fixtures."""
        paths = set()
        for parent in Path(module).parents:
            paths.add(str(parent / "__init__.py"))
            if module.endswith("_test.py"):
                paths.add(str(parent / "conftest.py"))
        if basename(module) != "__init__.py":
            paths |= self._data.get(dirname(module), set())
        return (paths & self._files) - {_LAZY_PACKAGE}

    def _owner_of_data(self, path: str) -> str | None:
        """Return the nearest package of a data file or template, or None for a module or a test's README."""
        directory = dirname(path)
        if path.startswith("tests/") and path.endswith(".md"):
            return None
        if path.endswith(".py") and self._is_package(directory):
            return None
        while directory and not self._is_package(directory):
            directory = dirname(directory)
        return directory or None

    def _is_package(self, directory: str) -> bool:
        return f"{directory}/__init__.py" in self._files or dirname(directory) == "tests"

    def _named_pages(self, references: References) -> set[str]:
        # A bare word such as "secrets" names a page only in a module that reads guides.
        reads_guides = any("guides" in text for text in references.imports | references.strings)
        pages = set()
        for text in references.strings:
            pages |= self._pages.get(text, set())
            if reads_guides:
                pages |= self._pages.get(f"{text}.md", set())
        return pages

    def _example_substrings(self, references: References) -> set[str]:
        """Replace a computed substring with those of the module's strings that the finder's table lists."""
        listed = references.strings & self.references(_EXAMPLE_FINDER).strings
        if "" in references.examples and listed - {""}:
            return (references.examples | listed) - {""}
        return references.examples

    def _guides_with(self, substring: str) -> set[str]:
        """Return the guides in which `example(substring)` finds its command."""
        searched = self._named_pages(self.references(_EXAMPLE_FINDER))
        matches = {page for page in searched if substring in "".join(self.references(page).strings)}
        # Without a match, an edit may have removed the command from any of them.
        return matches or searched
