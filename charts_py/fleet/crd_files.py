"""Read the CRDs in `schemas/`. They supply the schema and scope of a kind, and are not deployed."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.argocd.objects import is_crd
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.contract.text_encoding import decode
from charts_py.fleet.manifest_file import SUFFIXES, read_documents
from charts_py.fleet.problem import FleetError, file_problem
from charts_py.inputs.text import MAX_FILE_BYTES, read_limited

CRD: Final = "CustomResourceDefinition"


def read_crds(schemas: Path) -> Iterator[tuple[Path, Manifest]]:
    """Yield every CRD in the directory or one level below it, with its file.

    Other documents are skipped, so that a project's whole install file can be used.

    Raises:
        FleetError: A file cannot be read or parsed.
    """
    for file in sorted([*path_checks.glob(schemas, "*"), *path_checks.glob(schemas, "*/*")]):
        if file.suffix.lower() not in SUFFIXES or file.name.startswith(".") or not path_checks.is_file(file):
            continue
        try:
            data = read_limited(file)
        except OSError as error:
            raise FleetError([file_problem(file, f"cannot read the file: {error.strerror}")]) from error
        if len(data) <= MAX_FILE_BYTES and CRD not in decode(data, "replace"):
            continue
        problems: list[Finding] = []
        documents = read_documents(data, file.as_posix(), problems)
        if problems:
            raise FleetError(problems)
        yield from ((file, each) for _, each in documents if is_crd(each))
