"""`novacron synth --watch`: print one line for each run. The work itself is done in `charts_py.watch`."""

from __future__ import annotations

import contextlib
import json
import os
import sys
import time
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from charts_py.commands import exit_codes, synth_output
from charts_py.contract.program.failure import Failure
from charts_py.contract.program.user_error import UserError
from charts_py.fleet.problem import headline, printable
from charts_py.synth.model import Request, SynthResult
from charts_py.synth.progress import Progress, stderr_progress
from charts_py.synth.run import require_fleet
from charts_py.synth.streams import print_diagnostic, print_output
from charts_py.watch.snapshot import is_temporary
from charts_py.watch.supervisor import Report, watch


class _MessagesOnly(Progress):
    """Omits the phases, which would add two lines to a log for each run."""

    def phase(self, name: str, total: int, scope: str) -> None:
        pass


def run(request: Request, *, as_json: bool) -> int:
    """Watch until Ctrl-C or SIGTERM, and return the exit code of that signal."""
    if request.forget_removed:
        raise UserError(
            "--forget-removed cannot be combined with --watch, because it would also forget what later "
            "commits remove. Run novacron synth --forget-removed once, and then novacron synth --watch."
        )
    require_fleet(request.root)
    progress = stderr_progress(as_json=False) if sys.stderr.isatty() else _MessagesOnly(sys.stderr)
    previous: SynthResult | Failure | None = None
    warnings: Sequence[str] = ()
    try:
        with contextlib.closing(watch(request, progress)) as reports:
            for report in reports:
                if _is_noise(report, previous):
                    continue
                previous = report.outcome
                if as_json:
                    print_output(json.dumps(_to_json(report, request.root)))
                else:
                    warnings = _print_text(report, request, warnings)
    except KeyboardInterrupt as interrupt:
        progress.finish()
        return int(getattr(interrupt, "code", exit_codes.INTERRUPTED))
    raise AssertionError("watching never ends")


def _is_noise(report: Report, previous: SynthResult | Failure | None) -> bool:
    """Return whether only an editor's temporary files changed, without any effect."""
    if not report.changed or not all(map(is_temporary, report.changed)):
        return False
    outcome = report.outcome
    if isinstance(outcome, Failure) or not isinstance(previous, SynthResult):
        return outcome == previous
    unchanged = replace(previous, created=[], updated=[], deleted=[])
    return replace(outcome, built=previous.built, warnings=previous.warnings) == unchanged


def _to_json(report: Report, root: Path) -> dict[str, Any]:
    outcome = report.outcome
    if isinstance(outcome, Failure):
        result, code = outcome.to_json(), outcome.code
    else:
        result, code = synth_output.to_json(outcome), synth_output.exit_code(outcome)
    changed = _changed_paths(report, root)
    return {"exit_code": code, "changed": changed, "seconds": round(report.seconds, 3), **result}


def _print_text(report: Report, request: Request, known_warnings: Sequence[str]) -> Sequence[str]:
    """Print the run's line, preceded by the warnings that are new. Return the warnings that are now known."""
    outcome = report.outcome
    if isinstance(outcome, Failure):
        if outcome.traceback:
            print_diagnostic(outcome.traceback)
        summary = f"error: {_failure_line(outcome)}"
    else:
        warnings = synth_output.warning_lines(outcome, request)
        for warning in warnings:
            if warning not in known_warnings:
                print_diagnostic(f"warning: {warning}")
        known_warnings = known_warnings if outcome.blocked else warnings
        summary = _result_line(outcome, request, _changed_paths(report, request.root))
        summary += f" [{report.seconds:.2f} s]"
    print_output(f"{time.strftime('%H:%M:%S')} {printable(' '.join(summary.split()))}")
    return known_warnings


def _failure_line(failure: Failure) -> str:
    count = failure.to_json().get("count")
    if count is None:
        return failure.message
    # Keep all lines of the first message, such as those of Helm, but not the excerpt of the file.
    first, *others = failure.message.splitlines()
    message = failure.to_json()["problems"][0]["message"]
    continuation = others[: message.count("\n")]
    return _with_count(" ".join([first, *continuation]), count)


def _result_line(outcome: SynthResult, request: Request, changed: Sequence[str]) -> str:
    problems = synth_output.finding_lines(outcome.findings)
    problems += [headline(problem) for problem in outcome.unusable]
    if outcome.blocked:
        return f"error: {_with_count(problems[0], len(problems))}"
    line = synth_output.summary(outcome, request)
    if changed:
        others = f" and {len(changed) - 1} more" if len(changed) > 1 else ""
        line = f"{changed[0]}{others} changed. {line}"
    return f"{line} error: {_with_count(problems[0], len(problems))}" if problems else line


def _with_count(first: str, count: int) -> str:
    return first if count == 1 else f"{first} (and {count - 1} more; run novacron synth to list them)"


def _changed_paths(report: Report, root: Path) -> list[str]:
    """Return the paths relative to `root`. The user's own files come before those of editors and Git."""
    resolved = root.resolve()
    paths = [os.path.relpath(path, resolved) for path in report.changed]
    return sorted(paths, key=lambda path: (is_temporary(path), ".git/" in path, path))
