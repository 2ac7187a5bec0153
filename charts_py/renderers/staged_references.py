"""Refuse a kustomization unless each of its references names a file or a directory that was staged.

The check reads the staged copy, as kustomize will. It does not predict whether kustomize takes an entry for
a path, a URL or inline YAML: an entry must be harmless in each of these readings.
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from charts_py.contract.accessors import text
from charts_py.inputs.kustomizations import Entry, find_references, is_remote, read_regular_file
from charts_py.renderers.errors import BrokenSourceError, NotRenderedError
from charts_py.renderers.helm import check_name_template

_CSV_SYNTAX: Final = re.compile(r'[,"\r\n]')
"""Helm parses the argument of `--values` as a line of CSV."""
_REMEDY: Final = "Refer only to files in the repository."


def require_staged(target: Path, staging: Path) -> None:
    """Check the kustomization in the directory `target`, whose files were staged below `staging`."""

    def read(path: str) -> bytes | None:
        return read_regular_file(path) if _is_inside(path, staging) else None

    references = find_references(str(target), read, os.path.realpath)
    if references.opaque:
        raise unknown_inputs(_original_path(min(references.opaque), staging))
    for entry in references.entries:
        _check_entry(entry, staging)
    for directory, chart in references.charts:
        _check_chart(directory, chart, staging)


def unknown_inputs(file: str) -> NotRenderedError:
    return NotRenderedError(
        f"NovaCron cannot determine which files {file} makes kustomize read.",
        "Set each field once, use helmCharts, and configure transformers in plain local files.",
    )


def needs_plugin(file: str) -> NotRenderedError:
    return NotRenderedError(
        f"{file} configures a kustomize plugin, and NovaCron runs no plugins.", "Review this source manually."
    )


def missing_entry(entry: Entry, file: str) -> BrokenSourceError:
    # Misplaced inline YAML is a path to kustomize. It can have secrets, so the message omits it.
    name = "a path" if re.search(r"[\n:{]", entry.text) else entry.text
    return BrokenSourceError(
        f"The entry {entry.field} of {file} names {name}, but there is no such file or kustomization.",
        "Fix the source.",
    )


def _check_entry(entry: Entry, staging: Path) -> None:
    subject = f"The entry {entry.field} of {_original_path(entry.file, staging)}"
    if not _is_inside(entry.path, staging):
        raise NotRenderedError(f"{subject} is outside the repository.", _REMEDY)

    path = Path(entry.path)
    if entry.is_inline:
        if is_remote(entry.text) or os.path.lexists(path):
            raise NotRenderedError(f"{subject} can be inline YAML or an address.", "Move it to a file.")
        return

    if "://" in entry.text:
        raise NotRenderedError(f"{subject} has an unsupported URL.", _REMEDY)
    if not os.path.lexists(path):
        raise missing_entry(entry, _original_path(entry.file, staging))
    if "additionalvaluesfiles" in entry.field and _CSV_SYNTAX.search(os.path.relpath(path, staging)):
        raise NotRenderedError(
            f"{subject} has a comma, a quote or a line break in its path, at which Helm would split it.",
            "Rename the file.",
        )


def _check_chart(directory: str, chart: Mapping[str, Any], staging: Path) -> None:
    # Kustomize uses the name in the path of a temporary values file.
    name = text(chart, "name")
    if not name or ".." in name or _CSV_SYNTAX.search(name):
        raise NotRenderedError(
            f"The chart name {name!r} is not a plain name.", "Set its directory in helmGlobals.chartHome."
        )
    if text(chart, "releasename").startswith("-"):  # Kustomize would pass it to Helm as a flag.
        raise BrokenSourceError("A chart's releaseName starts with a hyphen.", "Rename the release.")
    check_name_template(text(chart, "nametemplate"))

    # Kustomize converts a number to text, and would then download the chart into another directory.
    if not isinstance(chart.get("version"), str | None):
        raise NotRenderedError(f"The version of the chart {name} is not a string.", "Quote the version.")
    if not _is_inside(directory, staging) or not Path(directory).is_dir():
        raise BrokenSourceError(
            f"The chart {_original_path(directory, staging)} does not exist.", "Add it, or set its repo."
        )


def _is_inside(path: str, staging: Path) -> bool:
    return os.path.realpath(path).startswith(f"{staging}/")


def _original_path(path: str, staging: Path) -> str:
    """Return the path of a staged file in the repository from which it was copied."""
    return path.removeprefix(f"{staging}/").partition("/")[2]
