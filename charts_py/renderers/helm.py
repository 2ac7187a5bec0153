"""Translate the Helm options of a source into the arguments of `helm template`."""

from __future__ import annotations

import json
import posixpath
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final

from charts_py.contract.accessors import mappings, text, texts
from charts_py.renderers.cache import Cache
from charts_py.renderers.error_output import Input
from charts_py.renderers.errors import BrokenSourceError, NotRenderedError
from charts_py.renderers.source import Source
from charts_py.renderers.tree import Tree

_SWITCHES: Final = {"skipSchemaValidation": "--skip-schema-validation", "skipTests": "--skip-tests"}
_GLOB_TOKEN: Final = re.compile(r"(?<![^/])\*\*(?:/|$)|\[[^\]]+\]|\\.|.")
_GLOB_SYMBOLS: Final = {"**/": "(?:.*/)?", "**": ".*", "*": "[^/]*", "?": "[^/]"}


@dataclass(frozen=True)
class ValueFile:
    """A file in a tree, or a URL if `tree` is None."""

    tree: Tree | None
    path: str

    def read(self, cache: Cache) -> bytes:
        if self.tree is None:
            return cache.file(self.path)
        content = self.tree.read(self.tree.require_inside(self.path))
        if content is None:
            raise BrokenSourceError(
                f"The values file {self.path} does not exist.", "Add it, or fix its path."
            )
        return content


TreeOfRef = Callable[[str], Tree | None]
"""Returns the files of the source that a name such as `$values` refers to, or None if there is none."""


def locate(source: Source, written: str, tree_of_ref: TreeOfRef) -> ValueFile:
    """Return the file or the glob pattern that an entry of `valueFiles` or `fileParameters` names."""
    ref, _, path_in_ref = written.partition("/")
    if ref.startswith("$") and (tree := tree_of_ref(ref)):
        return ValueFile(tree, posixpath.normpath(source.request.expand(path_in_ref).lstrip("/")))
    path = source.request.expand(written)
    if re.match(r"[a-zA-Z][\w+.-]*:", path):
        return ValueFile(None, path)
    # An absolute path starts at the root of the repository.
    return ValueFile(source.tree, posixpath.normpath(posixpath.join(source.path, path).lstrip("/")))


def value_files(source: Source, tree_of_ref: TreeOfRef) -> list[ValueFile]:
    """Return the values files in Helm's order. A file that is named explicitly keeps that position."""
    entries = [locate(source, written, tree_of_ref) for written in texts(source.options, "valueFiles")]
    is_optional = source.options.get("ignoreMissingValueFiles")
    files = []
    for entry in entries:
        if entry.tree is None:
            files.append(entry)
        elif matches := _glob(entry.tree, entry.path):
            files += [match for match in matches if match not in entries]
        elif not is_optional or entry.tree.is_file(entry.tree.require_inside(entry.path)):
            files.append(entry)
    return list(dict.fromkeys(files))


def _glob(tree: Tree, pattern: str) -> list[ValueFile]:
    wildcard = re.search(r"[*?\[]", pattern)
    if not wildcard:
        return []
    directory = posixpath.dirname(pattern[: wildcard.start()].partition("{")[0]) or "."
    try:
        expression = re.compile("".join(_glob_expression(pattern)))
    except re.error as error:
        raise BrokenSourceError(f"{pattern} is not a valid glob pattern.", "Fix the pattern.") from error
    matches = [path for path in tree.walk(directory) if expression.fullmatch(path)]
    # Argo CD lists the files of a directory before those of its subdirectories.
    matches.sort(key=lambda path: (path.split("/")[:-1], path))
    return [ValueFile(tree, path) for path in matches]


def _glob_expression(pattern: str) -> Iterator[str]:
    open_braces = 0
    for token in _GLOB_TOKEN.findall(pattern):
        if token == "{" or (open_braces and token in ",}"):
            open_braces += {"{": 1, ",": 0, "}": -1}[token]
            yield {"{": "(?:", ",": "|", "}": ")"}[token]
        elif token.startswith("[") and len(token) > 1:
            yield token.replace("[!", "[^", 1)
        else:
            yield _GLOB_SYMBOLS.get(token) or re.escape(token[-1])


def file_parameters(source: Source, tree_of_ref: TreeOfRef) -> dict[str, ValueFile]:
    parameters = mappings(source.options, "fileParameters")
    return {text(each, "name"): locate(source, text(each, "path"), tree_of_ref) for each in parameters}


def file_flags(source: Source, tree_of_ref: TreeOfRef, cache: Cache) -> Iterator[tuple[str, str, bytes]]:
    """Yield each flag that ends with a path, and the name and the content of that file."""
    for file in value_files(source, tree_of_ref):
        yield "--values=", file.path, file.read(cache)
    values = text(source.options, "values")
    if source.options.get("valuesObject") is not None:
        values = json.dumps(source.options["valuesObject"], ensure_ascii=False)
    if values:
        yield "--values=", "inline-values", values.encode()
    for name, file in file_parameters(source, tree_of_ref).items():
        if "," in name or "=" in name:  # Helm would read the rest of the name as another path.
            raise BrokenSourceError(f"{name} is not a valid name of a file parameter.", "Rename it.")
        yield f"--set-file={name}=", file.path, file.read(cache)


def inputs(source: Source, tree_of_ref: TreeOfRef, cache: Cache) -> Iterator[Input]:
    """Yield the values that Helm receives, including the chart's defaults."""
    yield from mappings(source.options, "parameters")
    for path in source.tree.walk(source.path):
        if posixpath.basename(path) == "values.yaml":
            yield source.tree.read(path) or b""
    for flag, _, content in file_flags(source, tree_of_ref, cache):
        yield content if flag == "--values=" else {flag.rstrip("="): content.decode(errors="replace")}


def check_name_template(template: str) -> None:
    """Refuse a DNS lookup. Helm disables the function in a chart, but not in a release name."""
    if "getHostByName" in template:
        raise NotRenderedError("The release name needs a DNS lookup.", "Use a fixed release name.")


def template_flags(source: Source) -> list[str]:
    """Return the flags that name no file."""
    options, request = source.options, source.request
    release = text(options, "releaseName") or request.application.split("_", 1)[-1]
    check_name_template(release)
    flags = [f"--name-template={release}", *source.cluster_flags("--")]
    if namespace := text(options, "namespace") or request.namespace:
        flags.append(f"--namespace={namespace}")
    for parameter in mappings(options, "parameters"):
        flag = "--set-string" if parameter.get("forceString") else "--set"
        value = request.expand(text(parameter, "value"))
        if not (value.startswith("{") and value.endswith("}")):  # Helm reads `{a,b}` as a list.
            value = re.sub(r"(?<!\\),", r"\\,", value)
        flags.append(f"{flag}={text(parameter, 'name')}={value}")
    if not options.get("skipCrds"):
        flags.append("--include-crds")
    return flags + [flag for option, flag in _SWITCHES.items() if options.get(option)]
