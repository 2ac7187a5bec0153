"""Read a manifest file, and report its mistakes as problems. No I/O."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, Final

from charts_py.contract.finding import Finding
from charts_py.fleet.problem import SourceFile, file_problem, printable
from charts_py.inputs.yaml_errors import YamlError
from charts_py.inputs.yaml_loader import Document, load_manifests

SUFFIXES: Final = (".yaml", ".yml", ".json")
"""The file suffixes of manifests. They are matched case-insensitively."""


def read_documents(
    data: bytes, file: str, problems: list[Finding], *, refuse_ambiguities: bool = False
) -> list[tuple[int, Any]]:
    """Return the readable documents of a file, each with its first line. A `List` is replaced by its items.

    This function does not raise. It appends errors to `problems`, with `file` as the file's name. Pass
    `refuse_ambiguities` for a file that NovaCron deploys, so that no release changes its meaning silently.
    """
    documents = load_manifests(data)
    for document in documents:
        if document.error is not None:
            problems.append(syntax_problem(document, document.error, file))
        remarks = (*document.duplicate_keys, *(document.ambiguities if refuse_ambiguities else ()))
        problems += (_problem(remark, file) for remark in remarks)
    return [(document.line, document.value) for document in documents if document.error is None]


def syntax_problem(document: Document, error: YamlError, file: str) -> Finding:
    """Return the problem of an unreadable document, without the source line, which can contain a secret."""
    if error.mark is None:
        return _problem(error, file)
    source = SourceFile(file=file, lines=tuple(document.text.split("\n")))
    problem = source.problem(
        error.mark._replace(line=error.mark.line - document.lines_before), (), error.message
    )
    return replace(problem, cause=replace(problem.location, line=error.mark.line), excerpt=None)


def _problem(error: YamlError, file: str) -> Finding:
    line, column = error.mark[:2] if error.mark else (0, 0)
    return file_problem(file, printable(error.message), line=line, column=column)
