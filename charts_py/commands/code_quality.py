"""`novacron code-quality`: convert the JSON output of another command to a GitLab Code Quality report."""

from __future__ import annotations

import argparse
import hashlib
import json
import posixpath
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from charts_py.commands import exit_codes
from charts_py.contract.finding import SYNTH_WARNING
from charts_py.contract.program.user_error import UserError
from charts_py.fleet.problem import INVALID_FLEET
from charts_py.inputs.git import path_in_git_repository
from charts_py.review.model import Effect
from charts_py.synth.streams import print_json
from charts_py.synth.warning_entries import read_entries

HELP = "convert the --json output of synth or diff on standard input to a GitLab Code Quality report"
EXAMPLE = "novacron diff --json | novacron code-quality > code-quality.json"

_SEVERITIES: Final = {"notice": "info", "warning": "major", "danger": "critical", "error": "blocker"}
_FLEET: Final = {"file": "fleet"}
"""The location of an issue that has no known source line. GitLab requires a path and a line."""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--json", action="store_true", help="print errors as JSON; the report is always JSON")


def run(arguments: argparse.Namespace) -> int:
    directory = path_in_git_repository(Path())
    try:
        output = json.loads(b"" if sys.stdin.isatty() else sys.stdin.buffer.read())
        issues = {issue["fingerprint"]: issue for issue in _issues(output, directory)}
    except (ValueError, KeyError, TypeError, RecursionError) as error:
        raise UserError(
            f"standard input is not the --json output of novacron synth or novacron diff; for example, run: "
            f"{EXAMPLE}"
        ) from error
    print_json(list(issues.values()))
    return exit_codes.OK


def _issues(output: Mapping[str, Any], directory: str) -> Iterator[dict[str, Any]]:
    for rule, severity, description, location in _entries(output):
        path = posixpath.normpath(posixpath.join(directory, location["file"]))
        # Without the line, an issue keeps its fingerprint when other lines of its file move.
        fingerprint = hashlib.sha256(json.dumps([rule, description, path]).encode()).hexdigest()
        yield {
            "check_name": rule,
            "description": description,
            "severity": _SEVERITIES[severity],
            "fingerprint": fingerprint,
            "location": {"path": path, "lines": {"begin": int(location.get("line", 1))}},
        }


def _entries(output: Mapping[str, Any]) -> Iterator[tuple[str, str, str, Mapping[str, Any]]]:
    """Yield the rule, severity, description and location of everything that the output reports."""
    if "error" in output:
        yield "failed", "error", output["error"], _FLEET
    elif "verdicts" in output:
        for verdict in output["verdicts"]:
            yield from _risks(verdict)
        for risk in output.get("risks", ()):
            yield risk["rule"], risk["severity"], f"{risk['consequence']}; {risk['fix']}", _FLEET
        for entry in output.get("not_evaluated", ()):
            yield "not-evaluated", "danger", f"{entry['reason']}; {entry['remedy']}", entry
    else:
        for problem in output["problems"] if "problems" in output else output["unusable"]:
            yield INVALID_FLEET, "error", problem["message"], problem
        for finding in output.get("findings", ()):
            description = f"{finding['object']}: {finding['message']}"
            yield finding["rule"], finding["severity"], description, finding["cause"] or _FLEET
        for warning in read_entries(output):
            file, line = warning.annotated_line()
            yield SYNTH_WARNING, "warning", warning.description, {"file": file, "line": line}
        if output.get("differences"):
            description = "The generated manifests are out of date. Run: novacron synth"
            yield "out-of-date", "error", description, _FLEET


def _risks(verdict: Mapping[str, Any]) -> Iterator[tuple[str, str, str, Mapping[str, Any]]]:
    location = next(iter(verdict["cause_lines"]), _FLEET)
    subject = f"{verdict['object']} in {', '.join(verdict['clusters'])}"
    if verdict["effect"] == Effect.REFUSED:
        yield "update-refused", "error", f"{subject}: {verdict['effect']}: {verdict['words']}", location
    for risk in verdict["risks"]:
        yield risk["rule"], risk["severity"], f"{subject}: {risk['consequence']}; {risk['fix']}", location
