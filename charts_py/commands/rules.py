"""`novacron rules`: list the validation rules of `novacron synth` and the risks of `novacron diff`."""

from __future__ import annotations

import argparse

from charts_py.commands import exit_codes
from charts_py.contract.program.wording import align_columns
from charts_py.contract.risks import RISK_DOCS
from charts_py.synth.streams import print_json, print_output
from charts_py.validation.checks.registry import RULE_DOCS
from charts_py.validation.checks.severity import default_level

HELP = "list the validation rules and the change risks"
EXAMPLE = "novacron rules --json"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--json", action="store_true", help="print the rules as JSON")


def run(arguments: argparse.Namespace) -> int:
    if arguments.json:
        print_json({**RULE_DOCS, **RISK_DOCS})
    else:
        lines = ["Rules, with the default severity for your own objects (see `checks` in the fleet file):"]
        lines += align_columns([(rule, default_level(rule), doc) for rule, doc in sorted(RULE_DOCS.items())])
        lines += ["", "Risks that novacron diff reports:"]
        lines += align_columns(list(RISK_DOCS.items()))
        print_output("\n".join(lines))
    return exit_codes.OK
