"""Find the values files that Argo CD skips because of `ignoreMissingValueFiles`."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from charts_py.contract.finding import Finding
from charts_py.contract.risks import RiskRule
from charts_py.review.unused_inputs.model import SourceChange, SourceVersion, Suspect


def missing_values_files(change: SourceChange) -> Iterator[Suspect]:
    if not change.new.source.options.get("ignoreMissingValueFiles"):
        return
    files = _existence(change.new)
    old_files = _existence(change.old) if change.old else {}
    # Templates list optional files for each cluster or environment, most of which never exist.
    loses_file = any(exists and not files.get(path) for path, exists in old_files.items())
    if change.is_generated and any(files.values()) and not loses_file:
        return
    for path, exists in files.items():
        if not exists and old_files.get(path) is not False:
            risk = Finding(
                RiskRule.VALUES_FILE_MISSING,
                f"the values file {path} does not exist, and Argo CD renders the chart without it",
                "add the file or correct its path, unless it is optional",
            )
            yield Suspect(file=change.file, subject=path, risk=risk, is_independent=True)


def _existence(version: SourceVersion) -> dict[str, bool]:
    """Return whether each values file of a source exists. A glob without matches counts as one file."""
    strict = replace(
        version.source, settings=version.with_options(ignoreMissingValueFiles=False).request.settings
    )
    files = version.repository.value_files(strict)
    return {file.path: file.tree is None or file.tree.is_file(file.path) for file in files}
