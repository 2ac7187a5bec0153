"""Decide the severity of a finding in a repository without a fleet file. No I/O.

An error is something that Argo CD or the API server refuses, or a credential in Git. All else is a warning.
"""

from __future__ import annotations

import base64
from collections.abc import Iterable
from typing import Final

from charts_py.argocd_repository.step5_objects.placement import PlacedManifest
from charts_py.contract.finding import Finding, Severity
from charts_py.validation.checks.refusals import has_no_candidates, is_refusal
from charts_py.validation.checks.rules import credentials

_MIN_SEARCHED_LENGTH: Final = 6
"""A shorter value of a rendered Secret can occur in its source files by chance."""


def level_of(finding: Finding, placed: PlacedManifest, source_files: Iterable[bytes]) -> Severity:
    """Return the severity. `source_files` are the files that the object is rendered from."""
    if finding.rule == credentials.secret_in_plain_text.id:
        return secret_level(finding.field, placed, source_files)
    if finding.rule in ("service-target-port-missing", "route-listener-missing") and has_no_candidates(
        finding
    ):
        return Severity.IGNORE
    is_refused = is_refusal(finding, client_side_apply=placed.is_applied_client_side)
    return Severity.ERROR if is_refused else Severity.WARNING


def secret_level(field: str, placed: PlacedManifest, source_files: Iterable[bytes]) -> Severity:
    """Return the severity of the values in a Secret's `data` or `stringData`."""
    values = credentials.plain_values(placed.manifest, field)
    if placed.document.written is None:
        # A chart can generate a value or compose it from settings, and then it is not in Git.
        sources = b"\n".join(source_files)
        values = {key: value for key, value in values.items() if _occurs_in(value, sources)}
    return credentials.level_of_values(values.items())


def _occurs_in(value: str, sources: bytes) -> bool:
    """Return whether the sources have the value in base64, or each of its lines with any indentation."""
    encoded = value.encode(errors="replace")
    if len(encoded) < _MIN_SEARCHED_LENGTH:
        return False
    return base64.b64encode(encoded) in sources or all(
        line.strip() in sources for line in encoded.splitlines()
    )
