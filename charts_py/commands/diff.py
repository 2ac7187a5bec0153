"""`novacron diff`: show how a change to the generated manifests affects the clusters."""

from __future__ import annotations

import argparse
import datetime
import gc
import json
import os
import re
import sys
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Final

from charts_py.commands import ROOT_OPTION, cluster_option, exit_codes
from charts_py.contract.program import terminal
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import APP
from charts_py.synth.streams import print_output

if TYPE_CHECKING:
    from charts_py.review.model import Report

HELP = "show the diff of the manifests against a commit, with its effects, risks and causes"
EXAMPLE = "novacron diff main"
EXIT_CODES = (
    exit_codes.failed_if(
        "with --fail-on: a risk has that severity, the API server would reject an update, or a change was "
        "not evaluated"
    ),
)

_SEVERITIES = ("notice", "warning", "danger")
_REGENERATE: Final = "Run novacron synth and commit the result"
_CHECK_FAILED: Final = (
    f"novacron synth --check failed, so this diff may not reflect your edits. {_REGENERATE}; "
    "if the sources have errors, that command lists them"
)
_SYNTH_CHECK_WARNINGS: Final = {"success": "", "failure": _CHECK_FAILED}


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
        help="compare this directory of rendered manifests from any tool, instead of generated/ and argocd/",
    )
    cluster_option.add_argument(parser)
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
        help="the outcome of novacron synth --check, if CI has already run it. After a failure, the report "
        "starts with a warning and the command to run",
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
    if arguments.directory is not None:
        report = _build_directory_report(arguments)
    elif arguments.cluster:
        raise UserError(
            "--cluster needs --directory; in a fleet repository, the fleet file names the clusters"
        )
    else:
        report = _build_report(arguments.root, arguments.base, synth_check=arguments.synth_check)
    from charts_py.contract.risks import Severity
    from charts_py.review.report import formats

    if arguments.json:
        print_output(json.dumps(formats.to_json(report), indent=2))
    elif arguments.html:
        print_output(formats.to_html(report))
    elif arguments.markdown:
        from charts_py.review.report.github_comment import markdown

        print_output(markdown(report, full=arguments.full, url=arguments.report_url))
    else:
        from charts_py.review.report.console import console_lines

        _print_styled(console_lines(report, full=arguments.full))
    if arguments.fail_on == "never":
        return exit_codes.OK
    failed = report.fails(Severity[arguments.fail_on.upper()])
    return exit_codes.CHECK_FAILED if failed else exit_codes.OK


def _build_directory_report(arguments: argparse.Namespace) -> Report:
    from charts_py.inputs.git import resolve_base
    from charts_py.rendered.compare import compare_directory
    from charts_py.rendered.snapshot import Snapshot

    if arguments.synth_check:
        raise UserError("--synth-check applies only to a fleet repository; remove it or --directory")
    directory = arguments.root / arguments.directory
    if directory.is_file():
        raise UserError(f"{directory} is not a directory; pass the directory of the manifests to --directory")
    snapshot = Snapshot.of_working_tree(directory)
    base = resolve_base(snapshot.root, arguments.base)
    clusters = cluster_option.clusters_by_path(
        arguments.cluster, arguments.root, replace(snapshot, commit=base), snapshot
    )
    report = compare_directory(
        snapshot, base, clusters, full=arguments.full or arguments.json or arguments.html
    )
    return replace(report, directories=(os.path.relpath(directory),))


def _build_report(root: Path, base_ref: str | None, *, synth_check: str | None) -> Report:
    from charts_py.generated_files.git_tree import GitComparison, working_tree
    from charts_py.inputs.git import file_at, read_file, resolve_base

    base = resolve_base(root, base_ref)
    comparison = GitComparison(root, base)
    # Import these while Git runs: loading them takes about as long as the comparison.
    from charts_py.causes.verdicts import Sources
    from charts_py.commands.diff_waivers import apply_waivers
    from charts_py.generated_files.destination_files import read_destinations, with_moved_files
    from charts_py.review.fleet.files import other_files, review_files
    from charts_py.review.fleet.renamed_regions import overlap_warning
    from charts_py.review.fleet.unchanged_images import unchanged_image_notes
    from charts_py.review.model import Report

    files = comparison.files()
    destinations = read_destinations(
        root,
        files,
        lambda name: file_at(root, base, f"fleet/{name}"),
        lambda name: read_file(root / "fleet" / name),
    )
    verdicts = review_files(with_moved_files(root, files, destinations), working_tree(root), destinations)
    sources = Sources(root, base, comparison.paths)
    waivers = sources.waivers() if any(verdict.risks for verdict in verdicts) else {}
    if synth_check:
        staleness = _SYNTH_CHECK_WARNINGS[synth_check]
    else:
        staleness = _staleness_warning(root, comparison.paths, regenerated=bool(files))
    overlap = overlap_warning(destinations.before.deployed, destinations.after.deployed)
    return Report(
        verdicts=apply_waivers(sources.with_causes(verdicts), waivers, _today()),
        other_files=other_files(files, verdicts),
        warning=". ".join(filter(None, (staleness, overlap))),
        base=base,
        notes=unchanged_image_notes(verdicts, working_tree(root)),
    )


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


def _today() -> datetime.date:
    return datetime.datetime.now(tz=datetime.UTC).date()


def _staleness_warning(root: Path, paths: Sequence[str], *, regenerated: bool) -> str:
    """Return a warning if the generated manifests may not match their sources, otherwise an empty string."""
    from charts_py.synth.cache import is_up_to_date
    from charts_py.synth.outdated import outdated_warning

    # If no generated file differs, someone may have restored them since the last run of synth.
    if not paths or (regenerated and is_up_to_date(root)):
        return ""
    if os.path.lexists(root / APP):
        # Reviewers run this command on other people's branches, so it must never execute the app.
        return (
            f"generated/ may be out of date, because novacron diff never runs {APP}. "
            "If you trust this branch, verify it with novacron synth --check"
        )
    if not any(path.startswith("fleet/") for path in paths):
        return ""
    return outdated_warning(root)
