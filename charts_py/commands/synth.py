"""`novacron synth`: generate and validate the manifests from the fleet files, and print the result.

The work itself is done in `charts_py.synth`.
"""

from __future__ import annotations

import argparse
import gc
from collections.abc import Sequence
from pathlib import Path

from charts_py.commands import ROOT_OPTION, exit_codes, synth_output
from charts_py.synth.model import Request
from charts_py.synth.progress import stderr_progress
from charts_py.synth.run import run as run_synth
from charts_py.synth.streams import print_json, print_output
lazy from charts_py.argocd_repository.synth_warnings import synth_warnings
lazy from charts_py.charts.manifests import HelmCall
lazy from charts_py.commands import synth_watch
lazy from charts_py.contract.finding import Finding
lazy from charts_py.contract.settings.waiver import Waiver
lazy from charts_py.output.write_plan import WritePlan
lazy from charts_py.review.fleet.app_charts import helm_warnings

HELP = "generate and validate the manifests in generated/ and argocd/ from fleet/"
EXAMPLE = "novacron synth --check"
EXIT_CODES = (
    exit_codes.failed_if(
        "validation failed, or --check found that the generated manifests are out of date or ignored by Git"
    ),
)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--check",
        action="store_true",
        help="write nothing; list the generated files that are out of date, and exit with status 1 if "
        "there are any",
    )
    parser.add_argument(
        "--watch",
        action="store_true",
        help="keep running until Ctrl-C, generate the manifests again whenever an input changes, and print "
        "one line for each run. With --json, each line is a JSON object",
    )
    parser.add_argument(
        "--environment",
        metavar="NAME",
        help="write only this environment. All environments are still validated, and a problem in another "
        "one gives exit status 1 or 2",
    )
    parser.add_argument(
        "--forget-removed",
        action="store_true",
        help="narrow the AppProjects, and delete the emptied Applications, that let Argo CD prune what "
        "earlier commits removed, and revoke the access that teams no longer declare. "
        "Use it after every region has synced those commits",
    )
    parser.add_argument(
        "--ignore-pin",
        action="store_true",
        help="delete manifests even if requirements.txt pins another NovaCron commit than the installed one",
    )
    parser.add_argument(
        "--all-warnings",
        action="store_true",
        help="list every warning and how to silence it, instead of only the new ones; --json implies it",
    )
    parser.add_argument("--json", action="store_true", help="print the result as JSON")
    parser.add_argument("--root", **ROOT_OPTION)


def run(arguments: argparse.Namespace) -> int:
    request = Request(
        root=arguments.root,
        all_warnings=arguments.all_warnings,
        check_only=arguments.check,
        environment=arguments.environment,
        forget_removed=arguments.forget_removed,
        ignore_pin=arguments.ignore_pin,
    )
    if arguments.watch:
        return synth_watch.run(request, as_json=arguments.json)
    # The garbage collector only frees reference cycles, and a run creates few of them: collecting takes a
    # tenth of the run time and frees 3 MB of 500. `freeze` also prevents a collection at exit.
    gc.disable()
    try:
        return synth(request, as_json=arguments.json)
    finally:
        gc.freeze()
        gc.enable()


def synth(request: Request, *, as_json: bool) -> int:
    with stderr_progress(as_json=as_json) as progress:
        outcome = run_synth(request, progress, reviewer=_change_warnings, helm_reviewer=_helm_warnings)
    if as_json:
        print_json(synth_output.to_json(outcome))
    else:
        print_output(synth_output.format_text(outcome, request))
    return synth_output.exit_code(outcome)


def _change_warnings(root: Path, plans: Sequence[WritePlan]) -> list[Finding]:
    """Passing the lazy name itself would import it, and delay the start of Node.js."""
    return synth_warnings(root, plans)


def _helm_warnings(root: Path, calls: Sequence[HelmCall], waivers: Sequence[Waiver]) -> list[Finding]:
    return helm_warnings(root, calls, waivers)
