"""`novacron diff`: show how a change to the generated manifests affects the clusters."""

from __future__ import annotations

import argparse
import gc
import os
import re
import sys
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from charts_py.commands import ROOT_OPTION, cluster_option, exit_codes, fetch_option
from charts_py.contract import path_checks
from charts_py.contract.program import terminal
from charts_py.contract.program.user_error import UserError
from charts_py.synth.streams import print_json, print_output
lazy from charts_py.argocd_repository.compare import compare_directory
lazy from charts_py.argocd_repository.step1_git_tree.snapshot import Snapshot
lazy from charts_py.commands.diff_waivers import with_waivers
lazy from charts_py.commands.fleet_diff import build_report
lazy from charts_py.contract.finding import Severity
lazy from charts_py.fleet import rendering
lazy from charts_py.inputs.git import resolve_base
lazy from charts_py.review.model import Report
lazy from charts_py.review.report import formats
lazy from charts_py.review.report.console import console_lines
lazy from charts_py.review.report.github_comment import markdown

HELP = "show the diff of the manifests against a commit, with its effects, risks and causes"
EXAMPLE = "novacron diff main"
EXIT_CODES = (
    exit_codes.failed_if(
        "with --fail-on: a risk has that severity, the API server would reject an update, or a change was "
        "not evaluated"
    ),
)

_SEVERITIES = ("notice", "warning", "danger")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "base",
        nargs="?",
        metavar="BASE",
        help="the commit to compare the working tree with (default: the merge base with the main branch)",
    )
    parser.add_argument(
        "--directory",
        type=Path,
        metavar="DIR",
        help="compare this directory of manifests, kustomizations and charts instead of a fleet",
    )
    cluster_option.add_argument(parser)
    fetch_option.add_argument(parser)
    parser.add_argument(
        "--fail-on",
        choices=(*_SEVERITIES, "never"),
        default="never",
        help="exit with status 1 if a risk has at least this severity, if the API server would reject an "
        "update, or if a change was not evaluated (default: never)",
    )
    output_format = parser.add_mutually_exclusive_group()
    output_format.add_argument(
        "--markdown", action="store_true", help="print Markdown that fits in a GitHub comment"
    )
    output_format.add_argument(
        "--html", action="store_true", help="print a self-contained HTML page with search and filters"
    )
    output_format.add_argument("--json", action="store_true", help="print the report as JSON")
    parser.add_argument(
        "--full",
        action="store_true",
        help="also print the built-in objects that are created or left behind, and do not shorten lists. "
        "With --markdown, allow the 1 MiB of a GitHub job summary",
    )
    parser.add_argument(
        "--report-url",
        type=_parse_url,
        default="",
        metavar="URL",
        help="with --markdown, link to the full report at this address",
    )
    parser.add_argument(
        "--synth-check",
        choices=("success", "failure"),
        help="the outcome of novacron synth --check, if CI has already run it. A failure is a danger. "
        "Without this option, a fleet's app counts as not evaluated if a file has changed since synth ran",
    )
    parser.add_argument("--root", **ROOT_OPTION)


def _parse_url(text: str) -> str:
    if text and not re.fullmatch(r"https?://[\w.~:/?#@!$&*+,;=%-]{1,2000}", text, re.ASCII):
        raise argparse.ArgumentTypeError(f"{text!r} is not a valid http or https URL")
    return text


def run(arguments: argparse.Namespace) -> int:
    # Almost all objects live until the report is printed, so searching them for garbage only takes time.
    # `freeze` also prevents a collection at exit.
    gc.disable()
    try:
        return _run(arguments)
    finally:
        gc.freeze()
        gc.enable()


def _run(arguments: argparse.Namespace) -> int:
    full = arguments.full or arguments.json or arguments.html
    if arguments.directory is not None:
        report = _build_directory_report(arguments, full=full)
    elif arguments.cluster:
        raise UserError(
            "--cluster needs --directory; in a fleet repository, the fleet file names the clusters"
        )
    else:
        with rendering.untrusted(fetch=arguments.fetch):
            report = build_report(
                arguments.root,
                arguments.base,
                synth_check=arguments.synth_check,
                fetch=arguments.fetch,
                full=full,
            )
    if report.risks or any(verdict.risks for verdict in report.verdicts):
        threshold = Severity.WARNING if arguments.fail_on in ("notice", "warning") else Severity.DANGER
        report = with_waivers(report, arguments.root / (arguments.directory or ""), threshold)

    if arguments.json:
        print_json(formats.to_json(report))
    elif arguments.html:
        print_output(formats.to_html(report))
    elif arguments.markdown:
        print_output(markdown(report, full=arguments.full, url=arguments.report_url))
    else:
        _print_styled(console_lines(report, full=arguments.full))
    if arguments.fail_on == "never":
        return exit_codes.OK
    failed = report.fails(Severity[arguments.fail_on.upper()])
    return exit_codes.CHECK_FAILED if failed else exit_codes.OK


def _build_directory_report(arguments: argparse.Namespace, *, full: bool) -> Report:
    if arguments.synth_check:
        raise UserError("--synth-check applies only to a fleet repository; remove it or --directory")
    directory = arguments.root / arguments.directory
    if path_checks.is_file(directory):
        raise UserError(f"{directory} is not a directory; pass the directory of the manifests to --directory")
    snapshot = Snapshot.of_working_tree(directory)
    base = resolve_base(snapshot.root, arguments.base)
    clusters = cluster_option.clusters_by_path(
        arguments.cluster, arguments.root, replace(snapshot, commit=base), snapshot
    )
    cache = fetch_option.cache(fetch=arguments.fetch)
    report = compare_directory(snapshot, base, clusters, cache=cache, full=full)
    return replace(report, directories=(os.path.relpath(directory),))


def _print_styled(lines: Iterable[tuple[str, str]]) -> None:
    """Print lines, in color on a terminal. Follows the NO_COLOR and FORCE_COLOR conventions."""
    is_terminal = sys.stdout.isatty() and os.environ.get("TERM") != "dumb"
    if os.environ.get("NO_COLOR") or not (is_terminal or os.environ.get("FORCE_COLOR")):
        print_output("\n".join(text for _, text in lines))
        return
    for style, text in lines:
        terminal.write_control_codes(sys.stdout, f"\x1b[0;{style}m" if style else "\x1b[0m")
        print_output(text)
    terminal.write_control_codes(sys.stdout, "\x1b[0m")
