"""`novacron diff`: show how a change to the generated manifests affects the clusters."""

from __future__ import annotations

import argparse
import datetime
import json
import os
import re
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from charts_py.commands import ROOT, exit_codes
from charts_py.contract.program import terminal
from charts_py.contract.repository import APP
from charts_py.synth.streams import answer

if TYPE_CHECKING:
    from charts_py.review.model import Report

HELP = "show the diff of generated/ and argocd/ against a commit, with its effects, risks and causes"
EXAMPLE = "novacron diff main"

_SEVERITIES = ("notice", "warning", "danger")
_REGENERATE: Final = "Run novacron synth and commit the result"
_CHECK_FAILED: Final = (
    f"novacron synth --check failed, so this diff may not reflect your edits. {_REGENERATE}; "
    "if the sources have errors, that command lists them"
)
_REMARKS: Final = {"success": "", "failure": _CHECK_FAILED}


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "base",
        nargs="?",
        metavar="BASE",
        help="the commit to compare the working tree with (default: the merge base with the main branch)",
    )
    parser.add_argument(
        "--fail-on",
        choices=(*_SEVERITIES, "never"),
        default="never",
        help="exit with status 1 if a risk has at least this severity, or if the API server would reject an "
        "update (default: never)",
    )
    form = parser.add_mutually_exclusive_group()
    form.add_argument("--markdown", action="store_true", help="print Markdown that fits in a GitHub comment")
    form.add_argument(
        "--html", action="store_true", help="print a self-contained HTML page with search and filters"
    )
    form.add_argument("--json", action="store_true", help="print the report as JSON")
    parser.add_argument(
        "--full",
        action="store_true",
        help="also print the built-in objects that are created or left behind, and do not shorten lists. "
        "With --markdown, allow the 1 MiB of a GitHub job summary",
    )
    parser.add_argument(
        "--report-url",
        type=_url,
        default="",
        metavar="URL",
        help="with --markdown, link to the full report at this address",
    )
    parser.add_argument(
        "--synth-check",
        choices=("success", "failure"),
        help="the outcome of novacron synth --check, if CI has already run it. After a failure, the report "
        "starts with a warning and the command to run",
    )
    parser.add_argument("--root", **ROOT)


def _url(text: str) -> str:
    if text and not re.fullmatch(r"https?://[\w.~:/?#@!$&*+,;=%-]{1,2000}", text, re.ASCII):
        raise argparse.ArgumentTypeError(f"{text!r} is not a valid http or https URL")
    return text


def run(arguments: argparse.Namespace) -> int:
    report = _report(arguments.root, arguments.base, checked=arguments.synth_check)
    from charts_py.review import report_formats
    from charts_py.review.model import Effect

    if arguments.json:
        answer(json.dumps(report_formats.data(report), indent=2))
    elif arguments.html:
        answer(report_formats.page(report))
    elif arguments.markdown:
        from charts_py.review.github_comment import markdown

        answer(markdown(report, full=arguments.full, url=arguments.report_url))
    else:
        from charts_py.review.console import lines

        _print(lines(report, full=arguments.full))
    if arguments.fail_on == "never":
        return exit_codes.OK
    least = _SEVERITIES.index(arguments.fail_on) + 1
    bad = any(verdict.severity >= least or verdict.effect is Effect.REFUSED for verdict in report.verdicts)
    return exit_codes.DIFFERENT if bad else exit_codes.OK


def _report(root: Path, named: str | None, *, checked: str | None) -> Report:
    from charts_py.review.git_tree import Comparison, base_of, beside, file_at, read

    base = base_of(root, named)
    comparison = Comparison(root, base)
    # These take about as long to load as Git needs.
    from charts_py.commands.diff_causes import Sources
    from charts_py.commands.diff_waivers import accepted
    from charts_py.review.destination_files import read_landing, with_moved
    from charts_py.review.model import Report
    from charts_py.review.review import other_files, verdicts

    files = comparison.files()
    landing = read_landing(
        root,
        files,
        lambda name: file_at(root, base, f"fleet/{name}"),
        lambda name: read(root / "fleet" / name),
    )
    found = verdicts(with_moved(root, files, landing), beside(root), landing)
    sources = Sources(root, base, comparison.paths)
    environments = {cluster.partition("/")[0] for verdict in found for cluster in verdict.clusters}
    waivers = {name: file.waivers for name in environments if (file := sources.written(name)) is not None}
    return Report(
        verdicts=accepted(sources.with_causes(found), waivers, _today()),
        other_files=other_files(files, found),
        remark=_REMARKS[checked] if checked else _outdated(root, comparison.paths, regenerated=bool(files)),
        base=base,
    )


def _print(lines: Iterable[tuple[str, str]]) -> None:
    """Use color on a terminal, following the NO_COLOR and FORCE_COLOR conventions."""
    is_terminal = sys.stdout.isatty() and os.environ.get("TERM") != "dumb"
    if os.environ.get("NO_COLOR") or not (is_terminal or os.environ.get("FORCE_COLOR")):
        answer("\n".join(text for _, text in lines))
        return
    for style, text in lines:
        terminal.steer(sys.stdout, f"\x1b[0;{style}m" if style else "\x1b[0m")
        answer(text)
    terminal.steer(sys.stdout, "\x1b[0m")


def _today() -> datetime.date:
    return datetime.datetime.now(tz=datetime.UTC).date()


def _outdated(root: Path, paths: Sequence[str], *, regenerated: bool) -> str:
    """A warning if the generated manifests do not match their sources; otherwise ""."""
    from charts_py.synth.cache import is_remembered
    from charts_py.synth.outdated import outdated

    # If no generated file differs, someone may have restored them since the last run of synth.
    if not paths or (regenerated and is_remembered(root)):
        return ""
    if os.path.lexists(root / APP):
        # Reviewers run this command on other people's branches, so it must never execute the app.
        return (
            f"generated/ may be out of date, because novacron diff never runs {APP}. "
            "If you trust this branch, verify it with novacron synth --check"
        )
    if not any(path.startswith("fleet/") for path in paths):
        return ""
    return outdated(root)
