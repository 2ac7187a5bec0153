"""Render the result of `novacron validate` as text, JSON, GitHub annotations and SARIF."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final
from urllib.parse import quote

from charts_py.argocd_repository.validation.diagnostics import Diagnostic, Validation
from charts_py.contract.program.terminal import escape_line
from charts_py.contract.program.wording import join_truncated, pluralize
from charts_py.contract.version import VERSION
from charts_py.validation.checks.registry import RULE_DOCS

_SARIF_SCHEMA: Final = (
    "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json"
)
_MAX_CLUSTERS: Final = 3


def summary(validation: Validation) -> str:
    errors = sum(diagnostic.severity == "error" for diagnostic in validation.diagnostics)
    warnings = len(validation.diagnostics) - errors
    scope = f"{pluralize(validation.objects, 'object')} in {pluralize(len(validation.clusters), 'cluster')}"
    return f"Validated {scope}: {pluralize(errors, 'error')}, {pluralize(warnings, 'warning')}."


def text_lines(validation: Validation) -> Iterator[str]:
    """Yield the lines for a terminal. Errors come last, so that they stay on the screen."""
    for diagnostic in sorted(validation.diagnostics, key=lambda diagnostic: diagnostic.severity == "error"):
        cause = diagnostic.cause
        location = f"{cause.file}:{cause.line}:{cause.column}"
        yield escape_line(
            f"{location}: {diagnostic.severity}: {diagnostic.rule}: {_describe(diagnostic, validation)}"
        )
    yield from (escape_line(f"note: {note}") for note in validation.notes)
    yield summary(validation)


def github_lines(validation: Validation) -> Iterator[str]:
    """Yield the workflow commands that GitHub Actions shows as annotations, errors first."""
    for diagnostic in sorted(validation.diagnostics, key=lambda diagnostic: diagnostic.severity != "error"):
        cause = diagnostic.cause
        file = _escape_command(cause.file).replace(":", "%3A").replace(",", "%2C")
        properties = f"file={file},line={cause.line},col={cause.column},title={diagnostic.rule}"
        yield f"::{diagnostic.severity} {properties}::{_escape_command(_describe(diagnostic, validation))}"
    yield from (f"::notice::{_escape_command(note)}" for note in validation.notes)
    yield summary(validation)


def _escape_command(text: str) -> str:
    return escape_line(text).replace("%", "%25")


def to_json(validation: Validation) -> dict[str, Any]:
    findings = [
        {
            "file": diagnostic.cause.file,
            "line": diagnostic.cause.line,
            "column": diagnostic.cause.column,
            "severity": diagnostic.severity,
            "rule": diagnostic.rule,
            "object": diagnostic.object,
            "other_objects": list(diagnostic.other_objects),
            "field": diagnostic.cause.path,
            "message": diagnostic.message,
            "clusters": list(diagnostic.clusters),
        }
        for diagnostic in validation.diagnostics
    ]
    return {
        "summary": summary(validation),
        "objects": validation.objects,
        "clusters": list(validation.clusters),
        "findings": findings,
        "notes": list(validation.notes),
    }


def to_sarif(validation: Validation) -> dict[str, Any]:
    """Return a SARIF 2.1.0 log. Its paths are relative to the repository's root."""
    rule_ids = sorted({diagnostic.rule for diagnostic in validation.diagnostics})
    rules = [{"id": rule, "shortDescription": {"text": RULE_DOCS[rule]}} for rule in rule_ids]
    results = []
    for diagnostic in validation.diagnostics:
        cause = diagnostic.cause
        location = {
            "artifactLocation": {
                "uri": quote(cause.file, errors="surrogateescape"),
                "uriBaseId": "%SRCROOT%",
            },
            "region": {"startLine": cause.line, "startColumn": cause.column},
        }
        results.append(
            {
                "ruleId": diagnostic.rule,
                "ruleIndex": rule_ids.index(diagnostic.rule),
                "level": diagnostic.severity,
                "message": {"text": _escape_sarif(_describe(diagnostic, validation))},
                "locations": [{"physicalLocation": location}],
            }
        )
    notifications = [{"level": "note", "message": {"text": _escape_sarif(note)}} for note in validation.notes]
    run = {
        "tool": {"driver": {"name": "NovaCron", "version": VERSION, "rules": rules}},
        "invocations": [{"executionSuccessful": True, "toolExecutionNotifications": notifications}],
        "columnKind": "unicodeCodePoints",
        "results": results,
    }
    return {"$schema": _SARIF_SCHEMA, "version": "2.1.0", "runs": [run]}


def _escape_sarif(text: str) -> str:
    """Keep text from being read as a link, which a SARIF message writes as `[text](target)`."""
    return text.replace("](", "] (")


def _describe(diagnostic: Diagnostic, validation: Validation) -> str:
    field = f" at {diagnostic.cause.path}" if diagnostic.cause.path else ""
    subject = f"{diagnostic.object}{field}: " if diagnostic.object else ""
    names_clusters = diagnostic.clusters and len(validation.clusters) > 1
    clusters = f" ({join_truncated(diagnostic.clusters, _MAX_CLUSTERS)})" if names_clusters else ""
    return f"{subject}{diagnostic.message}{clusters}"
