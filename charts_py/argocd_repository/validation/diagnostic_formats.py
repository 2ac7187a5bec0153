"""Render the result of `novacron validate` as text, JSON, GitHub annotations and SARIF."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final
from urllib.parse import quote

from charts_py.argocd_repository.validation.diagnostics import Repeated, Validation
from charts_py.contract.program.terminal import escape_line
from charts_py.contract.program.wording import join_truncated, pluralize
from charts_py.contract.version import VERSION
from charts_py.validation.checks.registry import RULE_DOCS

_SARIF_SCHEMA: Final = (
    "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json"
)
_MAX_CLUSTERS: Final = 3


def summary(validation: Validation) -> str:
    errors = sum(each.finding.severity == "error" for each in validation.merged)
    warnings = len(validation.merged) - errors
    scope = f"{pluralize(validation.objects, 'object')} in {pluralize(len(validation.clusters), 'cluster')}"
    return f"Validated {scope}: {pluralize(errors, 'error')}, {pluralize(warnings, 'warning')}."


def text_lines(validation: Validation) -> Iterator[str]:
    """Yield the lines for a terminal. Errors come last, so that they stay on the screen."""
    for each in sorted(validation.merged, key=lambda each: each.finding.severity == "error"):
        cause = each.finding.location
        location = f"{cause.file}:{cause.line}:{cause.column}"
        yield escape_line(
            f"{location}: {each.finding.severity}: {each.finding.rule}: {_describe(each, validation)}"
        )
    yield from (escape_line(f"note: {note}") for note in validation.notes)
    yield summary(validation)


def github_lines(validation: Validation) -> Iterator[str]:
    """Yield the workflow commands that GitHub Actions shows as annotations, errors first."""
    for each in sorted(validation.merged, key=lambda each: each.finding.severity != "error"):
        cause = each.finding.location
        file = _escape_command(cause.file).replace(":", "%3A").replace(",", "%2C")
        properties = f"file={file},line={cause.line},col={cause.column},title={each.finding.rule}"
        yield f"::{each.finding.severity} {properties}::{_escape_command(_describe(each, validation))}"
    yield from (f"::notice::{_escape_command(note)}" for note in validation.notes)
    yield summary(validation)


def _escape_command(text: str) -> str:
    return escape_line(text).replace("%", "%25")


def to_json(validation: Validation) -> dict[str, Any]:
    findings = [
        {
            "file": each.finding.location.file,
            "line": each.finding.location.line,
            "column": each.finding.location.column,
            "severity": each.finding.severity,
            "rule": each.finding.rule,
            "object": each.finding.subject,
            "other_objects": each.other_objects,
            "field": each.finding.location.path,
            "message": _message(each),
            "clusters": each.clusters,
        }
        for each in validation.merged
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
    rule_ids = sorted({each.finding.rule for each in validation.merged})
    rules = [{"id": rule, "shortDescription": {"text": RULE_DOCS[rule]}} for rule in rule_ids]
    results = []
    for each in validation.merged:
        cause = each.finding.location
        location = {
            "artifactLocation": {
                "uri": quote(cause.file, errors="surrogateescape"),
                "uriBaseId": "%SRCROOT%",
            },
            "region": {"startLine": cause.line, "startColumn": cause.column},
        }
        results.append(
            {
                "ruleId": each.finding.rule,
                "ruleIndex": rule_ids.index(each.finding.rule),
                "level": each.finding.severity,
                "message": {"text": _escape_sarif(_describe(each, validation))},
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


def _describe(each: Repeated, validation: Validation) -> str:
    field = f" at {each.finding.location.path}" if each.finding.location.path else ""
    subject = f"{each.finding.subject}{field}: " if each.finding.subject else ""
    names_clusters = each.clusters and len(validation.clusters) > 1
    clusters = f" ({join_truncated(each.clusters, _MAX_CLUSTERS)})" if names_clusters else ""
    return f"{subject}{_message(each)}{clusters}"


def _message(each: Repeated) -> str:
    others = len(each.other_objects)
    remark = f"This also applies to {pluralize(others, 'other object')}." if others else ""
    return each.finding.with_remark(remark).message
