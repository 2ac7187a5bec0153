"""`novacron explain`: show the effective value of a setting and where it is set."""

from __future__ import annotations

import argparse

from charts_py.causes.explain import explain, render_rows
from charts_py.commands import ROOT_OPTION, exit_codes
from charts_py.contract import path_checks
from charts_py.contract.repository import APP
from charts_py.fleet.read import read_sources
from charts_py.synth.streams import print_json, print_output
lazy from charts_py.causes.app_overrides import with_app_overrides

HELP = "show the effective value of a setting and the file and line that set it"
EXAMPLE = "novacron explain production.regions.us-east-1.api.minReplicas"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "path", metavar="PATH", nargs="+", help="environment, region and setting, separated by dots or spaces"
    )
    parser.add_argument(
        "--json",
        action="store_true",
        help="print the values as JSON. `origin.detail` (also as `origin.words`) describes a default",
    )
    parser.add_argument("--root", **ROOT_OPTION)


def run(arguments: argparse.Namespace) -> int:
    sources = read_sources(arguments.root / "fleet")
    rows = explain(sources, " ".join(arguments.path))
    if path_checks.is_file(arguments.root / APP):
        regions = [region for source in sources for region in source.environment.regions]
        rows = tuple(with_app_overrides(rows, regions, arguments.root))
    if arguments.json:
        print_json([row.to_json() for row in rows])
    else:
        print_output(render_rows(rows))
    return exit_codes.OK
